package deployments

import (
	"testing"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.CollectRarely()
	tier.IntegrationPackage()
	m.Run()
}
