// Package version says which version of this module a program contains.
package version

import (
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

const module = "github.com/raftfleet/raftfleet"

// declared is v1.N.0 in the commit of release N, and v1.N.0-dev in the commits that lead to it. It is a constant because a
// build from an archive, with a replace directive or with -buildvcs=false records no version.
const declared = "v1.9.0-dev"

// Version returns the version of this module in the running program. That is v1.N.0 for release N. A build between releases
// has the number of the next one followed by -dev, and also its commit if that is known: v1.9.0-dev+0123456789ab.
// Uncommitted changes add "dirty". If a program replaces the module, it may have any code, so a release then adds
// "replaced".
var Version = sync.OnceValue(func() string {
	info, _ := debug.ReadBuildInfo()
	return of(declared, info)
})

// IsExact reports whether a result of Version, in this or an earlier release, identifies the code.
func IsExact(version string) bool {
	vague := func(suffix string) bool { return strings.HasSuffix(version, suffix) }
	return !strings.HasPrefix(version, "(") && !slices.ContainsFunc([]string{"-dev", "dirty", "replaced"}, vague)
}

func of(declared string, info *debug.BuildInfo) string {
	commit, dirty := source(info)
	var build []string
	if commit != "" && strings.HasSuffix(declared, "-dev") {
		build = append(build, commit[:min(len(commit), commitDigits)])
	}
	if dirty {
		build = append(build, "dirty")
	}
	if isReplaced(info) && !strings.HasSuffix(declared, "-dev") {
		build = append(build, "replaced")
	}
	if len(build) == 0 {
		return declared
	}
	return declared + "+" + strings.Join(build, ".")
}

func isReplaced(info *debug.BuildInfo) bool {
	return info != nil && slices.ContainsFunc(info.Deps, func(d *debug.Module) bool { return d.Path == module && d.Replace != nil })
}

const commitDigits = 12 // as in Go's pseudo-versions

// source finds the commit of this module, which is the program itself or one of its dependencies.
func source(info *debug.BuildInfo) (commit string, dirty bool) {
	if info == nil {
		return "", false
	}
	if info.Main.Path == module {
		commit = commitOf(info.Main.Version)
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				commit = s.Value
			}
			dirty = dirty || s.Key == "vcs.modified" && s.Value == "true"
		}
	}
	for _, d := range info.Deps {
		if d.Path == module && d.Replace != nil {
			commit = commitOf(d.Replace.Version)
		} else if d.Path == module {
			commit = commitOf(d.Version)
		}
	}
	return commit, dirty
}

// commitOf returns the commit at the end of a pseudo-version, or nothing.
func commitOf(version string) string {
	last := version[strings.LastIndex(version, "-")+1:]
	if len(last) != commitDigits || strings.Trim(last, "0") == "" || strings.Trim(last, "0123456789abcdef") != "" {
		return ""
	}
	return last
}
