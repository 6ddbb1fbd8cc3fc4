package deployments

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/stateedit"
)

func TestEditMayHave1MB(t *testing.T) {
	const framing = 300 // of the edit and its batch; they take over 250 bytes
	simulate(t, func(t *testing.T, w *world) {
		w.start(editableBalances)
		key, value := strings.Repeat("k", 1_000_000-framing), "7"
		o := stateedit.Options{Store: "balances", Row: &stateedit.RowEdit{Key: key + key[:50], Value: &value}, Execute: true}
		require.ErrorContains(t, stateedit.Edit(t.Context(), w.job(editableBalances), o), "more than the limit of 1000000")
		w.insert(editableBalances, key, value)
		w.hasRows("out", key+"=7")
	})
}
