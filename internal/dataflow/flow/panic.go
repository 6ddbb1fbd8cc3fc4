package flow

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
)

// A PanicError is a panic of a user function.
type PanicError struct {
	Value any
	Stack []byte // as far as it is the user's
}

func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v", e.Value) }

// Recovered turns a recovered panic into an error, with the stack. It must be
// called by the deferred function that recovered.
func Recovered(p any) error {
	if misuse, ok := p.(*MisuseError); ok {
		return misuse
	}
	return &PanicError{Value: p, Stack: userStack()}
}

// maxFrames is how much of a stack is kept: that of an endless recursion has
// millions.
const maxFrames = 64

// userStack is the stack of the panic that is being recovered, from where it was
// raised up to where Weir called the user's function: what is above is the same
// for all functions, and long. If it was raised in Weir itself, all is kept.
func userStack() []byte {
	pcs := make([]uintptr, maxFrames)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs)])
	var stack bytes.Buffer
	raised, user, end := false, false, 0
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if raised && !strings.HasPrefix(f.Function, "runtime.") {
			if isWeir(f) && user && end == 0 {
				end = stack.Len()
			}
			user = user || !isWeir(f)
			fmt.Fprintf(&stack, "%s\n\t%s:%d\n", f.Function, f.File, f.Line)
		}
		raised = raised || f.Function == "runtime.gopanic"
	}
	if end > 0 {
		stack.Truncate(end)
	}
	return stack.Bytes()
}

// isWeir reports whether a function is Weir's, and not one of its tests or
// examples, whose functions are users'.
func isWeir(f runtime.Frame) bool {
	path, ok := strings.CutPrefix(f.Function, "github.com/weirstream/weir/")
	return ok && !strings.HasPrefix(path, "examples/") && !strings.HasSuffix(f.File, "_test.go")
}
