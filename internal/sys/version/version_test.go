package version

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersion(t *testing.T) {
	main := func(version string, settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: Module, Version: version}, Settings: settings}
	}
	job := func(weir debug.Module) *debug.BuildInfo {
		weir.Path = Module
		return &debug.BuildInfo{Main: debug.Module{Path: "shop", Version: "v7.0.0"}, Deps: []*debug.Module{{Path: "other"}, &weir}}
	}
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "2f81d4f0aabbccddeeff00112233445566778899"}
	changed := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	for want, info := range map[string]*debug.BuildInfo{
		"v1.2.3, commit 2f81d4f0aabb": main("v1.2.3", revision),
		"v1.2.3":                      main("v1.2.3"),
		"v0.0.0-20261221064711-2f81d4f0aabb+dirty": main("v0.0.0-20261221064711-2f81d4f0aabb+dirty", revision, changed),
		"devel, commit 2f81d4f0aabb with changes":  main("(devel)", revision, changed),
		"devel":                      main("(devel)"),
		"v1.4.0":                     job(debug.Module{Version: "v1.4.0"}),
		"devel, from a directory":    job(debug.Module{Version: "v0.0.0", Replace: &debug.Module{Path: "../weir", Version: "(devel)"}}),
		"v1.4.1 of example.org/fork": job(debug.Module{Replace: &debug.Module{Path: "example.org/fork", Version: "v1.4.1"}}),
		"unknown":                    {Main: debug.Module{Path: "shop"}},
	} {
		require.Equal(t, want, of(info))
	}
}
