// Package version says which Weir a program is made of.
package version

import (
	"runtime/debug"
	"strings"
	"sync"
)

// Module is the path of Weir's module.
const Module = "github.com/weirstream/weir"

// Weir is the version of the module in this program, and the commit that it was
// built from if Go knows it.
var Weir = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return of(info)
})

// devel is Go's version of what was built from a directory.
const devel = "(devel)"

func of(info *debug.BuildInfo) string {
	if info.Main.Path != Module {
		for _, d := range info.Deps {
			if d.Path == Module {
				return ofDependency(d)
			}
		}
		return "unknown"
	}
	version, commit, changed := info.Main.Version, "", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value[:min(12, len(s.Value))] // as much as Go's own versions have of it
		case s.Key == "vcs.modified" && s.Value == "true":
			changed = " with changes"
		}
	}
	if version == "" || version == devel {
		version = "devel"
	}
	if commit == "" || strings.Contains(version, commit) { // one that Go made up of the commit, and says of changes too
		return version
	}
	return version + ", commit " + commit + changed
}

func ofDependency(d *debug.Module) string {
	switch {
	case d.Replace == nil:
		return d.Version
	case d.Replace.Version == "" || d.Replace.Version == devel:
		return "devel, from a directory"
	}
	return d.Replace.Version + " of " + d.Replace.Path
}
