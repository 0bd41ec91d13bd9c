package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// earlier is the backup that --since names. It is nil without that flag.
type earlier struct {
	*backup.Parent
	in   *storage
	path string
}

func readEarlier(in *storage, path string, encrypts bool) (*earlier, error) {
	if path == "" {
		return nil, nil
	}
	path, err := in.resolve(path)
	if err != nil {
		return nil, err
	}
	f, err := in.Open(path)
	if err != nil {
		return nil, usagef("give an earlier backup that can be read", "--since: %v", err)
	}
	defer f.Close()
	parent, err := backup.ReadParent(f)
	if err != nil {
		problem := fmt.Sprintf("--since %s: %v", path, err)
		return nil, in.suggestOlder(failure(problem, "make a full backup, without --since", httpapi.KindUnhealthy))
	}
	if parent.Head.Encrypted && !encrypts {
		fmt.Fprintln(in.app.errs, "warning: the earlier backup is encrypted, but this one will not be: "+
			"give --recipients again to encrypt it")
	}
	return &earlier{parent, in, path}, nil
}

// backUp asks a node for a backup. The node gets the whole list of the earlier one only if it does not know what has
// changed.
func (e *earlier) backUp(
	ctx context.Context, c *httpapi.Client, selected view.Selection, use func(io.Reader) error,
) error {
	if e == nil {
		return c.Backup(ctx, selected, nil, use)
	}
	send := func(write func(io.Writer) error) error {
		list, to := io.Pipe()
		defer list.Close()
		go func() { to.CloseWithError(write(to)) }()
		return c.Backup(ctx, selected, list, use)
	}
	if e.Head.Verdict.Marks != nil && selected.All() {
		if err := send(e.WriteExcerpt); err == nil || !strings.Contains(err.Error(), backup.ErrNeedsList.Error()) {
			return err
		}
	}
	head, entries := e.Head, slices.Clone(e.Entries) // WriteList sorts them
	if !head.ListsAll() {
		var err error
		if head, entries, err = e.in.listChain(e.path, head, entries); err != nil {
			fmt.Fprintln(e.in.app.errs, "warning: the backup may repeat states that have not changed: "+quote.Line(err.Error()))
		}
		e.Parent = &backup.Parent{Head: head, Entries: slices.Clone(entries)}
	}
	return send(func(to io.Writer) error { return backup.WriteList(to, head, entries) })
}

func (e *earlier) describe(head backup.Head, entries []backup.Entry) view.Backup {
	if e == nil {
		return backup.Describe(head, entries)
	}
	return e.Describe(head, entries)
}

// listChain completes the list of a sparse backup from the files that it is based on. After an error it returns the
// given list.
func (s *storage) listChain(
	path string, head backup.Head, entries []backup.Entry,
) (backup.Head, []backup.Entry, error) {
	files, err := s.ancestors(path)
	if err != nil {
		return head, entries, err
	}
	all := s.join(files)
	defer all.Close()
	merged, err := backup.ReadParent(all)
	if err != nil {
		return head, entries, err
	}
	return merged.Head, merged.Entries, nil
}
