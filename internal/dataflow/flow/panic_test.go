package flow

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func divide(a, b int) int { return a / b }

// raise returns what became of a panic in f, below frames of Weir's.
func raise(t *testing.T, f func()) string {
	t.Helper()
	err := guard(func() error { f(); return nil })
	var p *PanicError
	require.True(t, errors.As(err, &p))
	return string(p.Stack)
}

// Of a panic's stack the user sees what is his.
func TestStackOfAPanicIsTheUsers(t *testing.T) {
	for name, f := range map[string]func(){
		"by hand":        func() { panic("mine") },
		"of the runtime": func() { _ = divide(1, divide(0, 1)) },
	} {
		stack := raise(t, f)
		require.NotContains(t, stack, "flow.guard", name)
		require.NotContains(t, stack, "runtime.", name)
		require.Contains(t, strings.SplitN(stack, "\n", 3)[1], "panic_test.go:", name)
		require.Regexp(t, regexp.MustCompile(`^\S+\n\t\S+:\d+\n`), stack, name)
	}
	require.Contains(t, raise(t, func() { _ = divide(1, divide(0, 1)) }), "weir/internal/dataflow/flow.divide\n")
	require.Contains(t, raise(t, func() { _ = strings.Repeat("x", -1) }), "strings.Repeat\n")
}

// Where nothing is the user's, the fault is Weir's, and all is needed.
func TestStackOfAPanicOfWeirs(t *testing.T) {
	var p *PanicError
	require.True(t, errors.As(guard(nil), &p))
	require.Contains(t, string(p.Stack), "flow.guard\n")
}

// Endless recursions are cut.
func TestStackOfAPanicIsShort(t *testing.T) {
	var deep func(n int)
	deep = func(n int) {
		if n == 0 {
			panic("deep")
		}
		deep(n - 1)
	}
	require.Less(t, len(raise(t, func() { deep(10_000) })), 64<<8)
}
