package standby

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/kafka/assignor"
)

func TestReplicaThatCannotStartCountsAsNotReady(t *testing.T) {
	s := newFixture(t)
	s.write(0, 10)
	part, err := s.cfg.DB.Lease(*s.cfg.Plan.Subs[0].Stores[0].Store, 0)
	require.NoError(t, err)
	s.Follow("w", []assignor.Task{first}, nil)
	s.Follow("other", []assignor.Task{first}, nil)
	require.Equal(t, 1, s.NotReady())
	part.Release()
	s.awaitReady(first)
	require.Zero(t, s.NotReady())
}
