package saga_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// startFor starts a saga for key "a" whose item, correlation ID and trace are the tenant's name.
func (s *shop) startFor(tenant, eventID string) {
	headers := event.Meta{ID: eventID, Tenant: tenant, Correlation: tenant}.Headers().With("traceparent", []byte(tenant))
	s.SendRecord(orders, stream.Record[string, Order]{Key: "a", Value: Order{Item: tenant}, Time: noon, Headers: headers})
}

func (s *shop) commandsByTenant(topic string) map[string]saga.Command {
	byTenant := map[string]saga.Command{}
	for _, c := range s.commands(topic) {
		require.NotContains(s.t, byTenant, c.Tenant)
		require.Equal(s.t, c.Tenant, c.Correlation)
		byTenant[c.Tenant] = c
	}
	return byTenant
}

func (s *shop) phasesByTenant() map[string]saga.Phase {
	phases := map[string]saga.Phase{}
	for _, r := range s.Received(statuses) {
		meta, err := event.Read(r.Headers)
		require.NoError(s.t, err)
		require.Equal(s.t, []string{"a", meta.Tenant}, []string{r.Key, r.Value.Data.Item})
		phases[meta.Tenant] = r.Value.Phase
	}
	return phases
}

func TestTenantsWithOneKeyHaveSeparateSagas(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		s := newShop(t, topologyOf(newCheckout()), vary)
		for _, tenant := range []string{"acme", "globex", "initech", "globex"} {
			s.startFor(tenant, "e1")
		}
		reserve := s.commandsByTenant("reserves")
		require.Len(t, reserve, 3)
		s.Restore(topologyOf(newCheckout()), streamtest.Partitions(5))
		s.reply(reserve["acme"], errDeclined)
		s.reply(reserve["globex"], nil)
		s.reply(s.command("charges"), nil)
		s.reply(s.command("shipments"), nil)
		require.Equal(t, map[string]saga.Phase{"acme": saga.Compensated, "globex": saga.Completed, "initech": saga.Running}, s.phasesByTenant())
		require.Equal(t, 1, s.rows(".tenant-data"))
	})
}

func TestTenantsKeepTheirDeadlinesAndTraces(t *testing.T) {
	checkout := withAttempts(2)
	checkout.Retain = time.Hour
	s := newShop(t, topologyOf(checkout))
	for i := range 3 {
		s.startFor(fmt.Sprint("tenant", i), "e1")
		s.Sleep(5 * time.Second)
	}
	s.ReceivedBytes("reserves")
	s.Sleep(25 * time.Second)
	s.Sleep(time.Second)
	timeouts, again := s.ReceivedBytes(replies.Name), s.ReceivedBytes("reserves")
	require.Len(t, again, 3)
	for i, r := range again {
		due := noon.Add(time.Duration(30+5*i) * time.Second)
		require.WithinRange(t, timeouts[i].Time, due, due.Add(time.Second))
		require.Equal(t, fmt.Sprint("tenant", i), string(r.Headers.Get("traceparent")))
	}

	s.Sleep(time.Hour)
	require.Equal(t, []int{1, 2}, []int{s.rows(".stuck-sagas"), s.rows(".tenant-stuck")})
	undos := s.commands("releases")
	for i, tenant := range []string{"tenant0", "tenant1", "tenant2"} {
		require.Equal(t, 1, s.rows(".stuck-sagas"), "the key counts as stuck while one of its sagas is")
		require.Equal(t, tenant, undos[i].Tenant)
		s.reply(undos[i], nil)
	}
	require.Zero(t, s.rows(".stuck-sagas"))
	s.Sleep(time.Hour)
	require.Zero(t, s.rows(""))
}

func TestStartIsDuplicateAfterFirstTenantHasExpired(t *testing.T) {
	checkout := newCheckout()
	checkout.Retain = time.Second
	s := newShop(t, topologyOf(checkout))
	s.startFor("acme", "e1")
	s.reply(s.command("reserves"), errDeclined)
	s.startFor("globex", "e1")
	s.command("reserves")
	s.Sleep(time.Second)
	s.startFor("globex", "e1")
	s.startFor("globex", "e2")
	require.Empty(t, s.commands("reserves"))
	s.request("a", "cancel")
	require.Equal(t, "globex", s.command("releases").Tenant)
}

func TestStartWithoutTenantSharesKeyWithAnyTenant(t *testing.T) {
	for _, order := range [][]string{{"", "acme"}, {"acme", ""}} {
		s := newShop(t, topologyOf(newCheckout()))
		s.startFor(order[0], "e1")
		s.startFor(order[1], "e1")
		require.Equal(t, order[0], s.command("reserves").Tenant)
	}
}

func TestRequestSelectsItsTenant(t *testing.T) {
	top := stream.New("shop")
	newCheckout().Run(top, top.Stream(orders, stream.OnError(stream.DeadLetter("dead")))).To(statuses)
	s := newShop(t, top)
	s.startFor("acme", "e1")
	s.Send(replies, "a", []byte(`{"action":"cancel","tenant":"initech"}`), noon)
	s.startFor("globex", "e1")
	s.request("a", "cancel")
	require.Empty(t, s.commands("releases"))
	require.Len(t, s.ReceivedBytes("dead"), 1, "a request without a tenant is ambiguous")

	s.SendRecord(replies, stream.Record[string, []byte]{
		Key: "a", Value: []byte(`{"action":"cancel"}`), Time: noon, Headers: event.Meta{Tenant: "globex"}.Headers(),
	})
	s.startFor("initech", "e1")
	require.Equal(t, map[string]saga.Phase{"acme": saga.Running, "globex": saga.Compensating, "initech": saga.Compensating},
		s.phasesByTenant())
}
