package scaffold

import (
	"errors"
	"fmt"
	goversion "go/version"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/sys/version"
)

// A Library is the copy of Weir that a new job builds against: a clone, or a version that the go command can download.
type Library struct {
	version   string
	goVersion string

	// The other fields are set only for a clone.
	clone     string
	toolchain string
	modules   map[string]string // absolute directories by module path
	sums      []byte            // the contents of go.sum
}

func (l *Library) String() string {
	if l.clone != "" {
		return "the clone of Weir in " + l.clone
	}
	return "Weir " + l.version
}

// A Build describes the origin of a streamrun binary.
type Build struct {
	Module     debug.Module
	GoVersion  string
	SourceFile string // any of its source files; not an absolute path after a build with -trimpath
}

// ThisBuild returns the origin of the running binary.
func ThisBuild() Build {
	b := Build{GoVersion: runtime.Version()}
	_, b.SourceFile, _, _ = runtime.Caller(0)
	if info, ok := debug.ReadBuildInfo(); ok {
		b.Module = info.Main
	}
	return b
}

// wasDownloaded goes by the checksum, because a build in a clone has a version too, which may exist nowhere else.
func (b Build) wasDownloaded() bool { return b.Module.Path == version.Module && b.Module.Sum != "" }

// FindLibrary chooses the copy of Weir for a job in dir. namedClone is the user's choice, or "".
func FindLibrary(namedClone, dir string, build Build) (*Library, error) {
	if namedClone != "" {
		if !isClone(namedClone) {
			return nil, fmt.Errorf("--weir %s: found no go.mod of module %s there; name the root directory of a clone of Weir",
				namedClone, version.Module)
		}
		return readClone(namedClone)
	}
	places := []string{".", dir}
	if filepath.IsAbs(build.SourceFile) && !build.wasDownloaded() { // the source of a downloaded version is in the module cache
		places = append(places, build.SourceFile)
	}
	for _, place := range places {
		for candidate := range selfAndParents(place) {
			if isClone(candidate) {
				return readClone(candidate)
			}
		}
	}
	if build.wasDownloaded() {
		return &Library{version: build.Module.Version, goVersion: firstRelease(build.GoVersion)}, nil
	}
	return nil, errors.New("cannot find a clone of Weir for the job's go.mod, and this streamrun was not built from a published version" +
		remedy.List("name the clone with --weir DIRECTORY", "run streamrun init in the clone"))
}

// firstRelease returns "1.27.0" for any build of Go 1.27, such as "go1.27.3 X:jsonv2", or "" if it does not recognize the build.
func firstRelease(goBuild string) string {
	for word := range strings.FieldsSeq(goBuild) {
		if language := goversion.Lang(word); language != "" {
			return strings.TrimPrefix(language, "go") + ".0"
		}
	}
	return ""
}

// selfAndParents yields the absolute form of path, and each directory above it.
func selfAndParents(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		dir, err := filepath.Abs(path)
		if err != nil { // the current directory was deleted
			return
		}
		for yield(dir) && dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir)
		}
	}
}

func isClone(dir string) bool { return modulePath(dir) == version.Module }

// modulePath returns the path of the module whose root is dir, or "".
func modulePath(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, "go.mod"))
	return modfile.ModulePath(text)
}

func readClone(dir string) (*Library, error) {
	l := &Library{version: module.ZeroPseudoVersion("v0"), modules: map[string]string{}}
	var err error
	if l.clone, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	l.sums, err = os.ReadFile(filepath.Join(l.clone, "go.sum"))
	if err = errors.Join(err, l.readWorkspace()); err != nil {
		return nil, fmt.Errorf("cannot use %s: %w; restore the file, or name another clone with --weir", l, err)
	}
	return l, nil
}

// readWorkspace reads the clone's go.work, which lists the modules that users import and a Go version that builds them all.
func (l *Library) readWorkspace() error {
	file := filepath.Join(l.clone, "go.work")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	work, err := modfile.ParseWork(file, text, nil)
	if err != nil {
		return err
	}
	if work.Go == nil {
		return fmt.Errorf("%s has no go directive", file)
	}
	l.goVersion = work.Go.Version
	if work.Toolchain != nil {
		l.toolchain = work.Toolchain.Name
	}
	l.modules[version.Module] = l.clone
	for _, use := range work.Use {
		dir := filepath.Join(l.clone, use.Path)
		if path := modulePath(dir); strings.HasPrefix(path, version.Module+"/") { // users may have added their own modules
			l.modules[path] = dir
		}
	}
	return nil
}
