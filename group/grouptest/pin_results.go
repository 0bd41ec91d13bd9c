package grouptest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// Results are not stored, and only pass between two builds that run at the same time. So their lines describe the last
// build, and are replaced by those of the next:
//
//	result "get" .Cents = int64
const resultOwner = "result"

func (p pin) isResult() bool { return p.owner == resultOwner }

// resultPins returns the fields of the results. Those without fields get no lines.
func resultPins(results map[string]*codec.Codec) (pins []pin) {
	for name, c := range results {
		for path, shape := range c.OwnShapes() {
			if path != "" {
				pins = append(pins, pin{owner: resultOwner, name: name, path: path, shape: shape})
			}
		}
	}
	return pins
}

// checkResult is check for the pins of resultPins. A field may be added or removed, but not replaced.
func (p pin) checkResult(results map[string]*codec.Codec, all []pin) string {
	c := results[p.name]
	if c == nil {
		return ""
	}
	what := fmt.Sprintf("the field %s of the result of %q", p.path, p.name)
	shape, dropped := c.ShapeAt(p.path)
	if shape != "" && !codec.Reads(shape, p.shape) {
		return fmt.Sprintf("%s was %s and is %s, so calls between the two builds would fail: "+
			"keep it for one deploy, and add another field", what, p.shape, shape)
	}
	if successor := p.successorIn(c, all); shape == "" && !dropped && successor != "" {
		return fmt.Sprintf("%s is gone and %s is new, so callers with the other build would read zero: return both for "+
			"one deploy, or use Renamed or Dropped where the struct is stored", what, successor)
	}
	return ""
}

// successorIn returns a new field in the struct that has had the pinned one, or "".
func (p pin) successorIn(c *codec.Codec, all []pin) string {
	former := c.Former()
	today := func(path string) string {
		if renamed := former[path]; renamed != "" {
			return renamed
		}
		return path
	}
	outer := func(path string) string { return path[:max(strings.LastIndexByte(path, '.'), 0)] }
	for _, path := range slices.Sorted(maps.Keys(c.OwnShapes())) {
		isPinned := func(old pin) bool { return old.isResult() && old.name == p.name && today(old.path) == path }
		if path != "" && outer(path) == today(outer(p.path)) && !slices.ContainsFunc(all, isPinned) {
			return path
		}
	}
	return ""
}
