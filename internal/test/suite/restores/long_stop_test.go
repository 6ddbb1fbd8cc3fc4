package restores

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/apptest"
)

const expiryWarning = "tombstones of a compacted source may have expired unread"

// restart is requireRows, and returns the warnings about tombstones.
func (m *members) restart(rows ...string) []string {
	m.t.Helper()
	log := &apptest.Log{}
	m.log = log.Logger()
	m.requireRows(rows...)
	return log.Lines("level=WARN", expiryWarning)
}

func TestRestartStopsIfAStoredRowHasLostItsTombstone(t *testing.T) {
	for name, read := range map[string]memberReader{"table": asTable, "repartition": behindRepartition} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := embeddedMembers(t, read, expireAtOnce)
			m.deleteBob()
			err := m.build(m.release, nil).RunUntilEnd(t.Context())
			for _, text := range []string{"offset 3 of partition 0", "lacks 1 of the store's keys", "write a tombstone"} {
				require.ErrorContains(t, err, text)
			}
			require.NotContains(t, err.Error(), "bob")
			m.write("bob")
			require.Empty(t, m.restart("ann", "cy", "dan"))
		})
	}
}

func TestRestartWarnsOfAnExpiredTombstoneIfItCannotCompareKeys(t *testing.T) {
	t.Parallel()
	m := embeddedMembers(t, inProcessor, expireAtOnce)
	m.deleteBob()
	warnings := m.restart("ann", "bob", "cy", "dan")
	require.Len(t, warnings, 1)
	for _, text := range []string{"stores=[" + m.topic + "]", "offset 3 of partition 0", "write their tombstones again"} {
		require.Contains(t, warnings[0], text)
	}
	m.write("bob")
	require.Empty(t, m.restart("ann", "cy", "dan"))
}

func TestRestartIsSilentUnlessATombstoneMayHaveExpired(t *testing.T) {
	t.Run("short stop", func(t *testing.T) {
		t.Parallel()
		m := embeddedMembers(t, asTable, expireInADay)
		m.updateCy()
		require.Empty(t, m.restart("ann", "bob", "cy", "dan"))
	})
	t.Run("only updates compacted", func(t *testing.T) {
		t.Parallel()
		m := embeddedMembers(t, asTable, expireAtOnce)
		m.updateCy()
		require.Empty(t, m.restart("ann", "bob", "cy", "dan"))
	})
	t.Run("nothing compacted", func(t *testing.T) {
		t.Parallel()
		m := newMembers(t, embedded(t), asTable, "compact", expireInADay, time.Now().Add(-48*time.Hour))
		m.write("bob", "dan=1")
		require.Empty(t, m.restart("ann", "cy", "dan"))
	})
	t.Run("no reader of tombstones", func(t *testing.T) {
		t.Parallel()
		m := embeddedMembers(t, counted, expireAtOnce)
		m.deleteBob()
		require.Empty(t, m.restart("ann", "bob", "cy", "dan"))
	})
}
