package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/suite/upgrade/prices"
)

// A version that does not know corrections would restore the handover without them.
func TestEarlierVersionReadsOnlyHandoversWithoutCorrections(t *testing.T) {
	tier.Integration(t, "builds a program with an earlier version")
	old := build(t, "c6150998", "prices/instance")
	planFrom := func(h *savepoint.Handover) string {
		m := &savepoint.Manifest{ID: savepoint.NewID(time.Now()), App: prices.App, Inventory: &inventory.Inventory{}, Handover: h}
		for _, name := range []string{"prices", "revenue", "sales"} {
			m.Topics = append(m.Topics, savepoint.Topic{Name: name, Ends: []int64{0}})
		}
		saved, err := savepoint.CreateHandover(t.TempDir(), m.ID)
		require.NoError(t, err)
		require.NoError(t, saved.Commit(t.Context(), m))
		cmd := exec.Command(old)
		cmd.Env = append(os.Environ(), fmt.Sprintf(`%s={"name":"plan","args":{"from":%q}}`, command.Variable, saved.Location), "WEIR_BROKERS=")
		output, _ := cmd.CombinedOutput() // the verdict is a status other than 0 too
		return string(output)
	}
	require.Contains(t, planFrom(&savepoint.Handover{}), "Verdict: needs restore")
	corrected := &savepoint.Handover{Corrections: []savepoint.File{{Topic: "revenue"}}}
	require.Contains(t, planFrom(corrected), "format 3; this version reads up to 2")
}
