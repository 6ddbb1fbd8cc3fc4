package scaffold

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/mod/modfile"

	"github.com/weirstream/weir/internal/sys/version"
)

// modulePrefix keeps a job named "log" or "all" from colliding with a standard package or a pattern of the go command.
const modulePrefix = "example.com/"

// moduleFiles returns the files that make dir a module that uses l, by name.
func moduleFiles(dir, name string, l *Library) map[string][]byte {
	// The clone's checksums pin the dependencies to those that Weir was tested with. go mod tidy removes the unused ones.
	files := map[string][]byte{"go.mod": goMod(name, l), "go.sum": l.sums}
	if isInWorkspace(dir) {
		const reason = "// Without this file, the go command would use the go.work of a parent directory, which does not list this module.\n"
		files["go.work"] = []byte(reason + goDirectives(l) + "use .\n")
	}
	return files
}

func goMod(name string, l *Library) []byte {
	text := fmt.Appendf(nil, "module %s\n\n%srequire %s %s\n", modulePrefix+name, goDirectives(l), version.Module, l.version)
	if l.clone == "" {
		return text
	}
	text = append(text, "\n// Weir's modules come from a clone. To use another of them, import it and run go mod tidy.\nreplace (\n"...)
	for _, path := range slices.Sorted(maps.Keys(l.modules)) {
		text = fmt.Appendf(text, "\t%s => %s\n", path, modfile.AutoQuote(l.modules[path]))
	}
	return append(text, ")\n"...)
}

// goDirectives returns the lines that make an older go command switch to a toolchain that can build l.
func goDirectives(l *Library) (text string) {
	if l.goVersion != "" {
		text += "go " + l.goVersion + "\n\n"
	}
	if l.toolchain != "" {
		text += "toolchain " + l.toolchain + "\n\n"
	}
	return text
}

func isInWorkspace(dir string) bool {
	for parent := range selfAndParents(dir) {
		if info, err := os.Stat(filepath.Join(parent, "go.work")); err == nil && !info.IsDir() {
			return true
		}
	}
	return false
}
