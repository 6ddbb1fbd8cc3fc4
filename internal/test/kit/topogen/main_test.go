package topogen_test

import (
	"testing"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.CollectRarely()
	m.Run()
}
