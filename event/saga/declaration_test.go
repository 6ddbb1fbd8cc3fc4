package saga

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/sagadef"
)

func TestDeclaredVariablesAreThoseOfTheStore(t *testing.T) {
	require.Equal(t,
		[]string{progressVariable, dataVariable, stuckVariable, tenantProgressVariable, tenantDataVariable, tenantStuckVariable},
		[]string{
			sagadef.ProgressVariable, sagadef.DataVariable, sagadef.StuckVariable,
			sagadef.TenantProgressVariable, sagadef.TenantDataVariable, sagadef.TenantStuckVariable,
		})
}
