package points

import (
	"slices"
	"time"
)

// A content is what an object has, apart from what has arrived. It is zero if there is no such object.
type content struct {
	Last, Balance, Key int
	Rows               [rowCount]int // the change that has written each
}

// A span is a stretch of true time.
type span struct{ from, to time.Time }

// A version came into being at some moment of its span: between the first attempt of a call and its answer.
type version struct {
	content
	span
	cause change // zero for a rewind
}

// An object gets one change at a time, so the model knows the order of its versions.
type object struct {
	name     string
	kind     kind
	versions []version // the first one is zero
	busy     bool
}

func (o *object) present() content { return o.versions[len(o.versions)-1].content }

func (o *object) apply(c change, during span) {
	next := o.present()
	next.Last, next.Balance, next.Key = c.ID, next.Balance+c.Amount, c.Key
	if o.kind == account {
		written, deleted := c.rows()
		for _, id := range written {
			next.Rows[id] = c.ID
		}
		next.Rows[deleted] = 0
	}
	if c.Ends {
		next = content{}
	}
	o.versions = append(o.versions, version{next, during, c})
}

// during returns the first and the last version that the object may have had in a span.
func (o *object) during(s span) (first, last int) {
	for i, v := range o.versions {
		if v.to.Before(s.from) {
			first = i
		}
		if !v.from.After(s.to) {
			last = i
		}
	}
	return first, last
}

// judge returns the version that a point has of the object, or else what is wrong with the point.
func (o *object) judge(point span, got content) (index int, wrong string) {
	first, last := o.during(point)
	has := func(v version) bool { return v.content == got }
	if i := slices.IndexFunc(o.versions[first:last+1], has); i >= 0 {
		return first + i, ""
	}
	switch i := slices.IndexFunc(o.versions, has); {
	case i < 0:
		return 0, "a point has a state that its object never had"
	case i > last:
		return 0, "a point has a change from after its end"
	case o.versions[first].content == content{}:
		return 0, "a point has an object that had ended"
	}
	return 0, "a point lacks a change from before its start"
}
