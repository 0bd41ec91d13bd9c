package version

import (
	"runtime/debug"
	"testing"
)

func TestVersionOfThisModule(t *testing.T) {
	const pseudo, commit = "v1.5.1-0.20261231120000-0123456789ab", "0123456789abcdef0123456789abcdef01234567"
	own := func(version string, settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: module, Version: version}, Settings: settings}
	}
	revision, modified := debug.BuildSetting{Key: "vcs.revision", Value: commit}, debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	embedded := func(replace *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{
			Main: debug.Module{Path: "example.org/shop", Version: "v7.0.0"}, Deps: []*debug.Module{{Path: module, Version: pseudo, Replace: replace}},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "the shop's"}, modified},
		}
	}
	for _, c := range []struct {
		name             string
		info             *debug.BuildInfo
		release, between string
	}{
		{"go install …@version", own(pseudo), "v1.6.0", "v1.6.0-dev+0123456789ab"},
		{"a clone", own(pseudo, revision), "v1.6.0", "v1.6.0-dev+0123456789ab"},
		{"a changed clone", own(pseudo+"+dirty", revision, modified), "v1.6.0+dirty", "v1.6.0-dev+0123456789ab.dirty"},
		{"an archive of the source", own("(devel)"), "v1.6.0", "v1.6.0-dev"},
		{"a test", own(""), "v1.6.0", "v1.6.0-dev"},
		{"no information", nil, "v1.6.0", "v1.6.0-dev"},
		{"a program that embeds a node", embedded(nil), "v1.6.0", "v1.6.0-dev+0123456789ab"},
		{"its developer changes raftfleet too", embedded(&debug.Module{Path: "../raftfleet"}), "v1.6.0+replaced", "v1.6.0-dev"},
	} {
		if release, between := of("v1.6.0", c.info), of("v1.6.0-dev", c.info); release != c.release || between != c.between {
			t.Errorf("%s: %s and %s, want %s and %s", c.name, release, between, c.release, c.between)
		}
	}
}

func TestWhichVersionsIdentifyTheCode(t *testing.T) {
	for version, want := range map[string]bool{
		"v1.6.0+replaced": false, "v1.6.0+dirty": false,
		"v1.6.0": true, "v1.6.0-dev+0123456789ab": true, "v1.6.0-dev": false, "(devel)": false, "(unknown)": false,
	} {
		if IsExact(version) != want {
			t.Errorf("%s: want %t", version, want)
		}
	}
}
