package sagas

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/cmd/streamrun/internal/get"
)

func TestShowPrintsParallelSteps(t *testing.T) {
	s, err := Definition{Name: "booking"}.decode("ann", get.VariableRow{Value: []byte(`{"id":"1","phase":"running","step":"flight",` +
		`"branches":[{"step":"hotel","attempt":1},{"step":"car","attempt":5,"stuck":true,"error":"step car timed out"}]}`)})
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, shownSaga{State: s}.print(&out))
	require.Contains(t, out.String(), "In parallel:  hotel, attempt 1; car, attempt 5, stuck: step car timed out\n")
}
