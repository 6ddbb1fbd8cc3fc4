package flow

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func divide(a, b int) int { return a / b }

// panicStack returns the stack trace that Weir records for a panic in f.
func panicStack(t *testing.T, f func()) string {
	t.Helper()
	err := catchPanic(func() error { f(); return nil })
	var p *PanicError
	require.True(t, errors.As(err, &p))
	return string(p.Stack)
}

func TestPanicStackShowsOnlyUserFrames(t *testing.T) {
	for name, f := range map[string]func(){
		"explicit panic": func() { panic("mine") },
		"runtime error":  func() { _ = divide(1, divide(0, 1)) },
	} {
		stack := panicStack(t, f)
		require.NotContains(t, stack, "flow.catchPanic", name)
		require.NotContains(t, stack, "runtime.", name)
		require.Contains(t, strings.SplitN(stack, "\n", 3)[1], "panic_recovery_test.go:", name)
		require.Regexp(t, regexp.MustCompile(`^\S+\n\t\S+:\d+\n`), stack, name)
	}
	require.Contains(t, panicStack(t, func() { _ = divide(1, divide(0, 1)) }), "weir/internal/dataflow/flow.divide\n")
	require.Contains(t, panicStack(t, func() { _ = strings.Repeat("x", -1) }), "strings.Repeat\n")
}

func TestInternalPanicKeepsFullStack(t *testing.T) {
	var p *PanicError
	require.True(t, errors.As(catchPanic(nil), &p))
	require.Contains(t, string(p.Stack), "flow.catchPanic\n")
}

func TestPanicStackIsTruncated(t *testing.T) {
	var deep func(n int)
	deep = func(n int) {
		if n == 0 {
			panic("deep")
		}
		deep(n - 1)
	}
	require.Less(t, len(panicStack(t, func() { deep(10_000) })), 64<<8)
}
