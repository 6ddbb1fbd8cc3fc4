package scaffold

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/weirstream/weir/internal/sys/version"
)

// modulePrefix keeps a job named "log" or "all" from colliding with a standard package or a pattern of the go command.
const modulePrefix = "example.com/"

// moduleFiles returns the files that make dir a module that uses l, by name.
func moduleFiles(dir, name string, l *Library) map[string][]byte {
	// The clone's checksums pin the dependencies to those that Weir was tested with. go mod tidy removes the unused ones.
	files := map[string][]byte{"go.mod": goMod(dir, name, l), "go.sum": l.sums}
	if isInWorkspace(dir) {
		const reason = "// Without this file, the go command would use the go.work of a parent directory, which does not list this module.\n"
		files["go.work"] = []byte(reason + goDirectives(l) + "use .\n")
	}
	return files
}

func goMod(dir, name string, l *Library) []byte {
	text := fmt.Appendf(nil, "module %s\n\n%srequire %s %s\n", modulePrefix+name, goDirectives(l), version.Module, l.version)
	if l.clone == "" {
		return text
	}
	text = append(text, "\n// Weir's modules come from a clone. To use another of them, import it and run go mod tidy.\nreplace (\n"...)
	for _, path := range slices.Sorted(maps.Keys(l.modules)) {
		text = fmt.Appendf(text, "\t%s => %s\n", path, modfile.AutoQuote(replacement(dir, l.modules[path])))
	}
	return append(text, ")\n"...)
}

// replacement returns the path by which the go.mod in dir names target. An absolute path lets the job move. But the go command cannot build
// from a vendor directory if the path has a space, so it is relative if that avoids the space.
func replacement(dir, target string) string {
	relative, err := filepath.Rel(dir, target)
	if err != nil || !strings.Contains(target, " ") || strings.Contains(relative, " ") {
		return target
	}
	if relative = filepath.ToSlash(relative); !modfile.IsDirectoryPath(relative) {
		return "./" + relative
	}
	return relative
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
