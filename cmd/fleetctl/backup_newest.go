package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// A candidate is an object in a folder of S3 whose name says that it is a backup.
type candidate struct {
	name, path string
	modified   time.Time
	incomplete bool
	head       backup.Head
	err        error // why the head cannot be read
}

// created returns when a readable backup began. An object cannot be older than its content, so a later time is that of a wrong clock.
func (c candidate) created() time.Time {
	if !c.modified.IsZero() && c.head.Created.After(c.modified.Add(time.Hour)) {
		return c.modified
	}
	return c.head.Created
}

// before reports whether an unreadable object is older than another one. Names come first, because copying a folder changes the times of its objects.
func (c candidate) before(o candidate) bool {
	own, named := backup.TimeInName(c.name)
	other, otherNamed := backup.TimeInName(o.name)
	switch {
	case named && otherNamed:
	case named && o.err == nil:
		other = o.created()
	default:
		own, other = c.modified, o.modified
	}
	return own.Before(other) || own.Equal(other) && c.name < o.name
}

// candidates reads the beginning of each backup in a folder.
func (s *storage) candidates(path string) (all []candidate, err error) {
	folder, _, err := s.locate(path)
	if err != nil {
		return nil, err
	}
	objects, err := folder.Objects(s.ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		if _, marked := objects[name+".incomplete"]; strings.HasSuffix(name, ".backup") {
			all = append(all, candidate{name: name, path: folder.String() + name, modified: objects[name].Modified, incomplete: marked})
		}
	}
	err = scheduler.NewScope(scheduler.System).Each(len(all), 8, func(i int) error {
		all[i].head, all[i].err = backup.ReadHead(s, all[i].path)
		return s.ctx.Err()
	})
	return slices.DeleteFunc(all, func(c candidate) bool { return errors.Is(c.err, fs.ErrNotExist) }), err // rotation has removed it meanwhile
}

// resolve replaces the URL of a folder by that of its newest backup. It never takes an older backup in place of one that cannot be read.
func (s *storage) resolve(path string) (string, error) {
	path, isFolder := asFolder(path)
	if !isFolder {
		return path, nil
	}
	all, err := s.candidates(path)
	if err != nil {
		return "", err
	}
	if len(all) == 0 {
		return "", failure("no name in "+path+" ends with .backup", "check the prefix, or give a backup whose name ends so", httpapi.KindNotFound)
	}
	var readable, unreadable []candidate
	for _, c := range all {
		switch {
		case c.err != nil:
			unreadable = append(unreadable, c)
		case len(readable) > 0 && !c.head.SameSeries(readable[0].head):
			return "", usagef("name one backup", "%s has backups of different fleets or selections, such as %s and %s", path, readable[0].path, c.path)
		default:
			readable = append(readable, c)
		}
	}
	slices.SortStableFunc(readable, func(a, b candidate) int { return a.created().Compare(b.created()) })
	slices.Reverse(readable)
	if err := newestIsReadable(readable, unreadable); err != nil {
		return "", err
	}
	var reasons []string
	for _, c := range unreadable {
		reasons = append(reasons, c.err.Error())
	}
	if reasons != nil {
		fmt.Fprintf(s.app.errs, "warning: %s cannot be read: %s\n", plural(len(reasons), "older backup"), quote.Line(firstOf(reasons, 3)))
	}
	fmt.Fprintln(s.app.errs, "the newest backup is "+quote.Line(readable[0].path))
	if i := slices.IndexFunc(readable, func(c candidate) bool { return !c.incomplete }); i > 0 {
		fmt.Fprintln(s.app.errs, "warning: it lacks groups or is unconfirmed; the newest complete one is "+quote.Line(readable[i].path))
	}
	if len(readable) > 1 {
		s.older = readable[1].path
	}
	return readable[0].path, nil
}

// newestIsReadable returns an error unless the first of the readable backups is newer than all unreadable ones.
func newestIsReadable(readable, unreadable []candidate) error {
	var newest *candidate
	for _, c := range unreadable {
		if (len(readable) == 0 || !c.before(readable[0])) && (newest == nil || newest.before(c)) {
			newest = &c
		}
	}
	if newest == nil {
		return nil
	}
	remedy := "no other backup there can be read either"
	if len(readable) > 0 {
		remedy = "to use the next older one, name it: " + quote.Operand(readable[0].path)
	}
	return failure("the newest backup cannot be read: "+newest.err.Error(), remedy, httpapi.KindUnhealthy)
}

// suggestOlder names the next backup of a folder if its newest one has turned out to be damaged, or to lack its base.
// It returns err, or for a point of a continuous backup an error that names an intact one.
func (s *storage) suggestOlder(err error) error {
	if err != nil && s.point != nil {
		return s.nameIntactPoint(err)
	}
	if err != nil && s.older != "" && (httpapi.KindOf(err) == httpapi.KindUnhealthy || errors.Is(err, backup.ErrNoBase)) {
		fmt.Fprintln(s.app.errs, "the next older backup is "+quote.Line(s.older))
	}
	return err
}
