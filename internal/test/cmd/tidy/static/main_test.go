// Package static has the checks of make check that need type information or the import graph. They execute no code of Weir.
//
//weir:integration
package static

import (
	"testing"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}
