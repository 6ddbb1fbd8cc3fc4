package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The directives that package tier describes.
const (
	raceDirective        = "//weir:race"
	integrationDirective = "//weir:integration"
)

// A symbol is a function, a package-level variable, or all methods of one name in a package (".Name").
type symbol struct{ pkg, name string }

// A test is a top-level test, fuzz target or runnable example.
type test struct {
	name                    string
	buildsPlain, buildsRace bool
	wantsRace               bool
}

// A pkg is a directory of Go files.
type pkg struct {
	dir, module string // relative to the repository root
	importPath  string
	tests       []test
	wantsRace   bool
	integration bool // the quick tier does not build it
	testBytes   int  // size of the test sources, as an estimate of running time
}

// inMakeTest reports whether make test must run the package's quick tests. The audit fails if the Makefile leaves one out.
func (p *pkg) inMakeTest() bool {
	isHarness := strings.HasPrefix(p.dir+"/", "internal/test/") || strings.HasPrefix(p.dir+"/", "benchmarks/")
	return p.module == "." && !isHarness
}

// source is the parsed repository.
type source struct {
	packages  []*pkg
	referrers map[symbol][]symbol
}

var (
	moduleLine = regexp.MustCompile(`(?m)^module (\S+)`)
	testName   = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)
)

// scan parses all modules below the working directory. It skips the directories that the go command skips.
func scan() (*source, error) {
	s := &source{referrers: map[symbol][]symbol{}}
	byDir := map[string]*pkg{}
	return s, filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base, parent := entry.Name(), byDir[filepath.Dir(name)]
		ignored := name != "." && (base == "testdata" || base == "vendor" || base[0] == '.' || base[0] == '_')
		switch {
		case entry.IsDir() && ignored:
			return filepath.SkipDir
		case entry.IsDir():
			p := &pkg{dir: name}
			text, _ := os.ReadFile(filepath.Join(name, "go.mod"))
			if m := moduleLine.FindSubmatch(text); m != nil {
				p.module, p.importPath = name, string(m[1])
			} else if parent != nil {
				p.module, p.importPath = parent.module, parent.importPath+"/"+base
			} else {
				return fmt.Errorf("no go.mod in %q: run from the repository root", name)
			}
			byDir[name], s.packages = p, append(s.packages, p)
		case !ignored && strings.HasSuffix(base, ".go"):
			return s.addFile(parent, name)
		}
		return nil
	})
}

func (s *source) addFile(p *pkg, name string) error {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	s.addReferences(p, file)
	if !strings.HasSuffix(name, "_test.go") {
		return nil
	}
	plain, race := builds(name, false), builds(name, true)
	if !plain && !race {
		return fmt.Errorf("%s runs in no tier: a build constraint or a file name suffix such as _windows excludes it", name)
	}
	p.testBytes += int(file.End())
	docs := map[*ast.CommentGroup]bool{}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
			p.tests = append(p.tests, test{f.Name.Name, plain, race, hasDirective(f.Doc, raceDirective)})
			docs[f.Doc] = true
		}
	}
	for _, example := range doc.Examples(file) {
		if example.Output != "" || example.EmptyOutput {
			p.tests = append(p.tests, test{"Example" + example.Name, plain, race, false})
		}
	}
	for _, comments := range file.Comments {
		if hasDirective(comments, integrationDirective) {
			if p.integration = true; comments.Pos() > file.Package {
				return fmt.Errorf("%s: %s must precede the package clause; a single test calls tier.Integration", name, integrationDirective)
			}
		}
		switch {
		case !hasDirective(comments, raceDirective):
		case comments.Pos() < file.Package:
			p.wantsRace = true
		case !docs[comments] || !race:
			return fmt.Errorf("%s: %s must precede the package clause or a test that builds with -race", name, raceDirective)
		}
	}
	return nil
}

func hasDirective(comments *ast.CommentGroup, directive string) bool {
	return comments != nil && slices.ContainsFunc(comments.List, func(c *ast.Comment) bool { return c.Text == directive })
}

func builds(name string, race bool) bool {
	ctx := build.Default
	if ctx.CgoEnabled = race; race {
		ctx.BuildTags = []string{"race"}
	}
	ok, err := ctx.MatchFile(filepath.Split(name))
	return ok && err == nil
}
