package releases

import (
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// This file is a user's program with history and multi-key indexes. The fixtures of release 5 and later have its rows and commands, so only
// add to it.

type purse struct{ Cents int }

type paper struct {
	ID          int
	Text        string
	Tags, Codes []string
}

// A filing changes a purse.
type filing struct {
	Cents  int     `json:",omitempty"`
	Put    []paper `json:",omitempty"`
	Delete []int   `json:",omitempty"`
	End    bool    `json:",omitempty"`
}

// purseContents has the rows of a purse in the order of the table and of each index.
type purseContents struct {
	Cents, Count          int
	Papers, ByTag, ByCode digest
}

// onPaperKey is called whenever a node needs the key of a row. A recording sets it to hold up a rewind.
var onPaperKey = func(paper) {}

var (
	purses = group.DefineObject("purse", func() *purse { return new(purse) }).OnDemand(group.OnDemand{}).KeepHistory(24 * time.Hour)
	papers = group.Table(purses, "papers", func(p paper) int {
		onPaperKey(p)
		return p.ID
	})
	papersByTag  = group.MultiIndex(papers, "tag", func(p paper) []string { return p.Tags })
	papersByCode = group.MultiIndex(papers, "code", func(p paper) []string { return p.Codes }).Unique()
)

var filePapers = group.CommandWithMeta(purses, "file", func(m group.Meta, p *purse, f filing) (string, error) {
	err := putAll(m, papers, f.Put)
	if errors.Is(err, group.ErrDuplicate) {
		return "duplicate", nil
	}
	for _, id := range f.Delete {
		_, failed := papers.In(m).Delete(id)
		err = errors.Join(err, failed)
	}
	p.Cents += f.Cents
	if f.End {
		group.End(m)
	}
	return "done", err
})

var readPurse = group.Query0WithMeta(purses, "contents", func(m group.Meta, p *purse) (c purseContents, _ error) {
	var errs [4]error
	c.Cents = p.Cents
	c.Count, errs[0] = papers.In(m).Count()
	c.Papers, errs[1] = digestRows(papers.In(m).All())
	c.ByTag, errs[2] = digestRows(papersByTag.In(m).All())
	c.ByCode, errs[3] = digestRows(papersByCode.In(m).All())
	return c, errors.Join(errs[:]...)
})
