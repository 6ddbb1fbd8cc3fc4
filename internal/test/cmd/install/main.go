// Install maintains and checks what users need to install Weir's modules and commands with go get and go install.
//
// Usage, from the repository root:
//
//	install release VERSION
//	install pin
//	install check
//	install tidy
//
// The nested modules in go.work must require a published version of the root module: go get ignores their replace
// directives, and go install rejects them. release sets that version and tags all modules with it. Between releases, pin
// sets it to the current commit. check installs the current commit as a user would.
// tidy stands in for go mod tidy in the nested modules.
//
// All resolve Weir's modules from a temporary copy of this repository, into a temporary module cache. They never contact
// the repository's host.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// rootModule is the path of the root module, and the repository's address.
const rootModule = "github.com/weirstream/weir"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "FAIL\n%v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 2 && args[0] == "release":
		return release(ctx, ".", args[1], os.Stdout)
	case len(args) == 1 && args[0] == "pin":
		return pin(ctx, ".", os.Stdout)
	case len(args) == 1 && args[0] == "check":
		return check(ctx, ".", os.Stdout)
	case len(args) == 1 && args[0] == "tidy":
		return tidy(ctx, ".")
	}
	return errors.New("usage: install release VERSION | install pin | install check | install tidy")
}
