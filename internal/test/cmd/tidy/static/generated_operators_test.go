package static

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/tools/go/packages"
)

// notGenerated gives the reason for each operator of the DSL that no case of package topogen uses.
var notGenerated = map[string]string{
	"Stream.Into":            "it ends a stream like To, and the fault tests cover the writer that follows its log",
	"Table.Editable":         "edits arrive from a command, at no defined place in the input",
	"Table.Queried":          "it changes no record",
	"WindowedTable.Queried":  "it changes no record",
	"GlobalTable.Queried":    "it changes no record",
	"Topology.SharedMap":     "its content depends on the order of records across keys and topics",
	"Topology.StreamPattern": "it is a Merge of sources whose number depends on when topics are discovered",
}

// isHandle reports whether a type stands for a part of a topology, which means that it refers to one.
func isHandle(t types.Type) bool {
	if pointer, ok := t.(*types.Pointer); ok {
		return strings.HasSuffix(pointer.String(), "/stream.Topology")
	}
	fields, ok := t.Underlying().(*types.Struct)
	return ok && slices.ContainsFunc(slices.Collect(fields.Fields()), func(f *types.Var) bool { return isHandle(f.Type()) })
}

// isOperator reports whether a function or method adds to a topology: it has a handle as its receiver or a result.
func isOperator(f *types.Func) bool {
	isPart := func(v *types.Var) bool {
		return v != nil && isHandle(v.Type()) && !strings.HasPrefix(v.Type().String(), "*")
	}
	return f.Exported() && (isPart(f.Signature().Recv()) || slices.ContainsFunc(slices.Collect(f.Signature().Results().Variables()), isPart))
}

func nameOf(f *types.Func) string {
	if f.Signature().Recv() == nil {
		return f.Name()
	}
	receiver := types.TypeString(f.Signature().Recv().Type(), func(*types.Package) string { return "" })
	receiver, _, _ = strings.Cut(strings.TrimPrefix(receiver, "*"), "[")
	return receiver + "." + f.Name()
}

// typeCheck returns package stream, and the identifiers that package topogen uses. It reads the source, which is faster than compiling it.
func typeCheck(t *testing.T) (dsl *types.Package, uses map[*ast.Ident]types.Object) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.LoadAllSyntax}, "github.com/weirstream/weir/internal/test/kit/topogen")
	require.NoError(t, err)
	require.Zero(t, packages.PrintErrors(loaded))
	return loaded[0].Imports["github.com/weirstream/weir/stream"].Types, loaded[0].TypesInfo.Uses
}

func TestEveryOperatorIsGeneratedOrExcluded(t *testing.T) {
	dsl, uses := typeCheck(t)
	unused := map[string]bool{}
	for _, name := range dsl.Scope().Names() {
		var functions []*types.Func
		switch object := dsl.Scope().Lookup(name).(type) {
		case *types.Func:
			functions = append(functions, object)
		case *types.TypeName:
			if named, ok := object.Type().(*types.Named); ok && object.Exported() {
				functions = slices.Collect(named.Methods())
			}
		}
		for _, f := range functions {
			if isOperator(f) {
				unused[nameOf(f)] = true
			}
		}
	}
	require.Subset(t, slices.Collect(maps.Keys(unused)), []string{"Topology.Stream", "Stream.To", "Cogrouped.With", "ByWindow"})
	for _, object := range uses {
		if f, ok := object.(*types.Func); ok && f.Pkg() == dsl {
			delete(unused, nameOf(f))
		}
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(notGenerated)), slices.Collect(maps.Keys(unused)),
		"add each new operator to the generator, or to notGenerated with the reason")
}
