package client

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// kgoCall returns the name of the franz-go function that n calls, or "".
func kgoCall(n ast.Node) string {
	if call, ok := n.(*ast.CallExpr); ok {
		if f, ok := call.Fun.(*ast.SelectorExpr); ok {
			if pkg, ok := f.X.(*ast.Ident); ok && pkg.Name == "kgo" {
				return f.Sel.Name
			}
		}
	}
	return ""
}

// overridingOptions returns the honored options that a file sets in a place that does not precede the user's options.
// The places that do are a slice literal that is the first argument of append or slices.Concat, a variable named
// defaults, and the arguments of a function named clientOptions.
func overridingOptions(file *ast.File) (names []string) {
	defaults := map[ast.Node]bool{}
	isNamed := func(e ast.Expr, name string) bool { id, ok := e.(*ast.Ident); return ok && id.Name == name }
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			defaults[n] = isNamed(n.Lhs[0], "defaults")
		case *ast.CallExpr:
			defaults[n] = isNamed(n.Fun, "clientOptions")
			if len(n.Args) > 1 {
				if literal, ok := n.Args[0].(*ast.CompositeLit); ok {
					defaults[literal] = true
				}
			}
		}
		if name := kgoCall(n); slices.Contains(honoredOptions, name) {
			names = append(names, name)
		}
		return !defaults[n]
	})
	return names
}

func TestNoClientOverridesAnHonoredOption(t *testing.T) {
	harmless := []string{
		"WithHooks",                                  // adds to the user's hooks
		"KeepControlRecords", "BlockRebalanceOnPoll", // have no value that could differ
		"ProducerBatchMaxBytesFn", // Catalog.MaxBytes includes the user's limit
		"MaxVersions",             // only lowers the user's versions
		"WithDecompressor",        // wraps the user's
	}
	// These files create options for users, or clients that never connect.
	exempt := []string{"/job/settings/", "/client/request_size.go", "/client/user_options.go", "/internal/test/", "/kafka/embedded/"}
	// The pause and the memory of these commands depend on their own fetch and buffer sizes.
	exempt = append(exempt, "/job/savepoint/take/", "/job/savepoint/restore/", "/job/stateedit/")
	for _, root := range []string{"../../../internal", "../../../stream", "../../../postgres/outbox", "../../../postgres/cmd"} {
		parseSources(t, root, func(path string, file *ast.File) {
			if slices.ContainsFunc(exempt, func(part string) bool { return strings.Contains(path, part) }) {
				return
			}
			for _, name := range overridingOptions(file) {
				if !slices.Contains(harmless, name) && (name != "FetchMinBytes" || !strings.HasSuffix(path, "/inventory/tail.go")) {
					t.Errorf("%s: kgo.%s may override Config.Client; write append([]kgo.Opt{kgo.%[2]s(...)}, options...)", path, name)
				}
			}
		})
	}
}

func TestOverridingOptionsFindsOptionsAfterTheUsers(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "", `package p
		var a = append([]kgo.Opt{kgo.Rack("r")}, user...)
		var b = append(user, kgo.ProducerLinger(0), kgo.ConsumerGroup("g"))
		var c = slices.Concat(user, []kgo.Opt{kgo.FetchMaxWait(0)})`, 0)
	require.NoError(t, err)
	require.Equal(t, []string{"ProducerLinger", "FetchMaxWait"}, overridingOptions(file))
}
