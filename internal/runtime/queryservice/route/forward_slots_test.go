package route

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/query"
)

func TestForwardedQueryWaitsForClientsSlot(t *testing.T) {
	var received atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		received.Add(1)
		Refuse(w, ErrBusy)
	}))
	defer server.Close()
	peers, slots := newPeerClient("shop", nil), make(chan struct{}, 1)
	defer peers.close()
	forward := func(ctx context.Context) error {
		_, err := peers.query(WithForwardSlots(ctx, slots), Member{"i1", server.Listener.Addr().String()}, 0, query.Request{})
		return err
	}
	require.ErrorIs(t, forward(t.Context()), ErrBusy)
	require.Empty(t, slots)

	slots <- struct{}{}
	require.ErrorIs(t, forward(within(t, 50*time.Millisecond)), context.DeadlineExceeded)
	require.EqualValues(t, 1, received.Load())
}
