package httpapi

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// maxName is the maximum length of the names of nodes, groups, types and operations, in bytes.
const maxName = 200

func checkName(what, s string) error {
	if s == "" {
		return newError(KindInvalid, "give it", what+" is missing")
	}
	return checkText(what, s, maxName, "use printable characters")
}

// checkText refuses a text that is longer than limit, not UTF-8, or not printable. remedy is for the last case.
func checkText(what, s string, limit int, remedy string) error {
	switch {
	case len(s) > limit:
		return newError(KindInvalid, fmt.Sprintf("use at most %d bytes", limit), fmt.Sprintf("%s is %d bytes long", what, len(s)))
	case !utf8.ValidString(s):
		return notUTF8(what, s)
	case strings.ContainsFunc(s, func(c rune) bool { return !unicode.IsPrint(c) }):
		return newError(KindInvalid, remedy, fmt.Sprintf("%s %q has a character that cannot be printed", what, s))
	}
	return nil
}

func notUTF8(what, s string) error {
	return newError(KindInvalid, "use UTF-8", fmt.Sprintf("%s %q is not UTF-8, but perhaps Windows-1252", what, quote.Short(s, maxQuoted)))
}

// thingOf returns the node, group or type that the path names, if it names one.
func thingOf(r *http.Request) (string, error) {
	switch {
	case strings.Contains(r.Pattern, "{node}"):
		return r.PathValue("node"), checkName("the name of the node", r.PathValue("node"))
	case strings.Contains(r.Pattern, "{name}"):
		return r.PathValue("name"), checkName("the name of the group", r.PathValue("name"))
	case strings.Contains(r.Pattern, "{type}"):
		return r.PathValue("type"), checkName("the name of the type", r.PathValue("type"))
	}
	return "", nil
}

const (
	// maxNote is the maximum length of a note, in bytes.
	maxNote = 500
	// maxWeight is the maximum weight of a node.
	maxWeight = 1000
	// maxWhatIf is the maximum number of nodes and zones in a question.
	maxWhatIf = 1000
)

// checkNote checks a text that a person wrote. It may be empty.
func checkNote(what, s string) error {
	return checkText(what, s, maxNote, "use printable characters, on one line")
}

// checkWhatIf refuses a question that is empty or impossible, and sets the defaults of the nodes to add.
func checkWhatIf(q *view.WhatIf) error {
	asked := len(q.Remove) + len(q.Drain) + len(q.ZoneDown) + len(q.Weights)
	for _, list := range []struct {
		what  string
		names []string
	}{{"a node of remove", q.Remove}, {"a node of drain", q.Drain}, {"a zone of zone_down", q.ZoneDown}, {"a node of weights", slices.Sorted(maps.Keys(q.Weights))}} {
		for _, name := range list.names {
			if err := checkName(list.what, name); err != nil {
				return err
			}
		}
	}
	checkWeight := func(of string, weight int) error {
		if weight < 1 || weight > maxWeight {
			return newError(KindInvalid, fmt.Sprintf("use 1 to %d", maxWeight), fmt.Sprintf("the weight of %s is %d", of, weight))
		}
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(q.Weights)) {
		if err := checkWeight("node "+name, q.Weights[name]); err != nil {
			return err
		}
	}
	for i := range q.Add {
		n := &q.Add[i]
		n.Weight, n.Count = cmp.Or(n.Weight, 1), cmp.Or(n.Count, 1)
		err := cmp.Or(checkName("the zone of a node to add", n.Zone), checkWeight("a node to add in zone "+n.Zone, n.Weight))
		if err == nil && (n.Count < 1 || n.Count > maxWhatIf) {
			err = newError(KindInvalid, fmt.Sprintf("use 1 to %d", maxWhatIf), fmt.Sprintf("the count of nodes to add in zone %s is %d", n.Zone, n.Count))
		}
		if err != nil {
			return err
		}
		asked += n.Count
	}
	if g := q.Groups; g != nil {
		if g.Replicas < 0 || g.Replicas == 0 && !g.SetPlacement {
			return newError(KindInvalid, "use 1 or more, usually 3 or 5", fmt.Sprintf("the replicas of groups are %d", g.Replicas))
		}
		asked++
	}
	switch {
	case asked == 0:
		return newError(KindInvalid, "name what would be different: remove, drain, zone_down, add, weights or groups", "nothing is asked")
	case asked > maxWhatIf:
		return newError(KindInvalid, fmt.Sprintf("ask about at most %d at a time", maxWhatIf), fmt.Sprintf("%d nodes and zones are asked about", asked))
	}
	return nil
}
