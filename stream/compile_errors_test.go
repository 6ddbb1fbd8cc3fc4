package stream_test

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

// prelude is prepended to every test program.
//
//go:embed testdata/misuse/prelude.go.txt
var prelude string

// TestMisuseDoesNotCompile type-checks programs that misuse the API. The compiler errors are part of the user
// experience, so they are pinned in a golden file; update it with -rewrite.
func TestMisuseDoesNotCompile(t *testing.T) {
	c := newCompiler(t, prelude)
	datadriven.RunTest(t, "testdata/misuse/programs.txt", func(t *testing.T, d *datadriven.TestData) string {
		require.Equal(t, "compile", d.Cmd, d.Pos)
		got := c.typeErrors(t, prelude+"\n"+d.Input+"\n")
		if got == "" {
			return "compiles\n"
		}
		return got
	})
}

// A compiler type-checks programs that import packages of this module.
type compiler struct {
	fset *token.FileSet
	from types.Importer
}

// newCompiler returns a compiler that can resolve the imports of program.
func newCompiler(t *testing.T, program string) *compiler {
	c := &compiler{fset: token.NewFileSet()}
	f, err := parser.ParseFile(c.fset, "prelude.go", program, parser.ImportsOnly)
	require.NoError(t, err)
	exports := exportData(t, f.Imports)
	c.from = importer.ForCompiler(c.fset, "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("no export data of %s", path)
		}
		return os.Open(exports[path])
	})
	return c
}

// exportData returns the export data files of the imports and their dependencies, by import path.
func exportData(t *testing.T, imports []*ast.ImportSpec) map[string]string {
	args := []string{"list", "-export", "-deps", "-json=ImportPath,Export"}
	for _, i := range imports {
		args = append(args, strings.Trim(i.Path.Value, `"`))
	}
	cmd := exec.Command("go", args...)
	var output bytes.Buffer
	cmd.Stderr = &output
	out, err := cmd.Output()
	require.NoError(t, err, output.String())
	files := map[string]string{}
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct{ ImportPath, Export string }
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return files
		}
		require.NoError(t, err)
		files[p.ImportPath] = p.Export
	}
}

// typeErrors returns the type errors of program, or "" if it compiles.
func (c *compiler) typeErrors(t *testing.T, program string) string {
	f, err := parser.ParseFile(c.fset, "program.go", program, parser.SkipObjectResolution)
	require.NoError(t, err)
	var output strings.Builder
	conf := types.Config{Importer: c.from, Error: func(err error) {
		var e types.Error
		if errors.As(err, &e) && !strings.HasPrefix(e.Msg, "\t") {
			fmt.Fprintln(&output, e.Msg)
		}
	}}
	_, _ = conf.Check("program", c.fset, []*ast.File{f}, nil) // conf.Error collects the errors
	return declaredAt.ReplaceAllString(output.String(), "(declared there)")
}

// declaredAt matches machine-specific paths in compiler errors.
var declaredAt = regexp.MustCompile(`\(declared at [^)]*\)`)
