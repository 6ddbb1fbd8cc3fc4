package streamtest

import "testing"

// RunVariant runs test as Variants runs one subtest.
func RunVariant(t testing.TB, test func(t testing.TB, vary Option)) {
	var s observer
	test(t, s.attach)
	s.check(t)
}
