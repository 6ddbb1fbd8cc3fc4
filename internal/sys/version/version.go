// Package version reports the Weir version that the binary was built with.
package version

import (
	"runtime/debug"
	"strings"
	"sync"
)

// Module is the path of Weir's module.
const Module = "github.com/weirstream/weir"

// Weir returns the version of the Weir module, including the commit if the build info has it.
var Weir = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return of(info)
})

// devel is the version that Go reports for a module built from a local directory.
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
			commit = s.Value[:min(12, len(s.Value))] // same length as in pseudo-versions
		case s.Key == "vcs.modified" && s.Value == "true":
			changed = " with changes"
		}
	}
	if version == "" || version == devel {
		version = "devel"
	}
	if commit == "" || strings.Contains(version, commit) { // a pseudo-version already shows the commit and local changes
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
