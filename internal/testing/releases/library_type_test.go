package releases

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// This file is a user's program with tables, in its second build. record_tables_test.go has the first build. The fixtures of release 4
// and later have the rows and commands of both builds, so only add to it.

type library struct{ Ticks int }

// The first build called Author Writer, had a field Obsolete, and lacked Year.
type book struct {
	ID            uint64
	Title, Author string
	Shelf, Year   int
}

// A loanKey has every kind of field that a key can have.
type loanKey struct {
	Reader  string
	Due     time.Time
	Copy    int
	Renewed bool
	Tag     []byte
}

type loan struct {
	Key loanKey
	Fee int
}

type loanV1 struct {
	Key loanKey
	Fee string
}

type event struct {
	Words []string
	Life  string // not empty if an object of this name has ended before
}

type eventV1 struct{ Text string }

// The first build called Body Text.
type memo struct{ Body string }

type blob struct {
	N    int
	Text string
}

const (
	// During a recording, the consumers take only the first items of each stream, and the new indexes stop at one book.
	takenItems    = 10
	unindexedBook = 1050

	inboxSuffix = unlisted + "inbox"
)

var (
	libraries = group.DefineObject("library", func() *library { return new(library) }).OnDemand(group.OnDemand{}).DroppedTables("scrap")

	books = group.Table(libraries, "books", func(b book) uint64 { return b.ID }).
		Renamed("Writer", "Author").Dropped("Obsolete").DroppedIndexes("obsolete")
	booksByTitle = group.Index(books, "title", func(b book) string { return b.Title }).Unique()
	booksByShelf = group.Index(books, "shelf", func(b book) int { return indexable(b).Shelf }).Where(func(b book) bool { return b.Shelf != 0 })
	booksByCode  = group.Index(books, "code", func(b book) int { return -int(indexable(b).ID) }).Unique()
	bookChanges  = group.Changes(libraries, "changes", books).KeepFor(24 * time.Hour)

	loans = group.MigrateRows(group.Table(libraries, "loans", func(l loan) loanKey { return l.Key }), 1, func(old loanV1) (loan, error) {
		fee, err := strconv.Atoi(old.Fee)
		return loan{old.Key, fee}, err
	})
	loansByFee = group.Index(loans, "fee", func(l loan) int { return l.Fee })

	events = group.MigrateItems(group.Stream[event](libraries, "events").KeepLast(5), 1, func(old eventV1) (event, error) {
		return event{Words: strings.Fields(old.Text)}, nil
	})
	memos = group.Stream[memo](libraries, "memos").KeepFor(time.Hour).Renamed("Text", "Body")
	blobs = group.Table(libraries, "blobs", func(b blob) int { return b.N })

	_ = group.Consume(bookChanges, "export", toInbox(func(group.Change[book]) string { return "export" }))
	_ = group.Consume(events, "notify", toInbox(func(e event) string { return "notify" + e.Life }))
	_ = group.Consume(events, "audit", toInbox(func(e event) string { return "audit" + e.Life })) // the first build lacks it
)

func indexable(b book) book {
	if Recording() != "" && b.ID == unindexedBook {
		panic("the index stays half built for a later release")
	}
	return b
}

// An edit changes the tables and streams of a library.
type edit struct {
	Books  []book   `json:",omitempty"`
	Delete []uint64 `json:",omitempty"` // books
	Loans  []loan   `json:",omitempty"`
	Events []event  `json:",omitempty"`
	Memos  []memo   `json:",omitempty"`
	Blobs  []blob   `json:",omitempty"`
}

var editLibrary = group.CommandWithMeta(libraries, "edit", func(m group.Meta, _ *library, e edit) (string, error) {
	err := errors.Join(putAll(m, books, e.Books), putAll(m, loans, e.Loans), putAll(m, blobs, e.Blobs),
		appendAll(m, events, e.Events), appendAll(m, memos, e.Memos))
	for _, id := range e.Delete {
		_, failed := books.In(m).Delete(id)
		err = errors.Join(err, failed)
	}
	if errors.Is(err, group.ErrDuplicate) {
		return "duplicate", nil
	}
	return "done", err
})

func putAll[K, R any](m group.Meta, table *group.TableOf[K, R], rows []R) error {
	for _, row := range rows {
		if err := table.In(m).Put(row); err != nil {
			return err
		}
	}
	return nil
}

func appendAll[T any](m group.Meta, stream *group.StreamOf[T], values []T) error {
	for _, v := range values {
		if _, err := stream.In(m).Append(v); err != nil {
			return err
		}
	}
	return nil
}

// A digest stands for a list in answers.json.
type digest struct {
	Count int
	Sum   string
}

func digestOf[T any](list []T) digest {
	sum := sha256.New()
	for _, v := range list {
		sum.Write(encode(v))
	}
	return digest{len(list), fmt.Sprintf("%.8x", sum.Sum(nil))}
}

func digestRows[R any](rows iter.Seq2[R, error]) (digest, error) {
	var list []R
	for row, err := range rows {
		if err != nil {
			return digest{}, err
		}
		list = append(list, row)
	}
	return digestOf(list), nil
}

var _ = group.QueryWithMeta(libraries, "scan", func(m group.Meta, _ *library, name string) (digest, error) {
	switch name {
	case "books":
		return digestRows(books.In(m).All())
	case "books by title":
		return digestRows(booksByTitle.In(m).All())
	case "books by shelf":
		return digestRows(booksByShelf.In(m).All())
	case "books by code":
		return digestRows(booksByCode.In(m).All())
	case "loans":
		return digestRows(loans.In(m).All())
	case "loans by fee":
		return digestRows(loansByFee.In(m).All())
	case "blobs":
		return digestRows(blobs.In(m).All())
	}
	return digest{}, fmt.Errorf("there is no table or index %q", name)
})

var _ = group.QueryWithMeta(libraries, "loan", func(m group.Meta, _ *library, key loanKey) (loan, error) {
	l, _, err := loans.In(m).Get(key)
	return l, err
})

var pageOfTitles = group.QueryWithMeta(libraries, "titles", func(m group.Meta, _ *library, cursor string) (group.Page[book], error) {
	return booksByTitle.In(m).Page(cursor, 2)
})

// kept counts the items that the streams with a short retention still have.
var _ = group.QueryWithMeta(libraries, "kept", func(m group.Meta, _ *library, _ group.None) (map[string]int, error) {
	e, err := events.In(m).Read(group.Position{}, 100)
	n, failed := memos.In(m).Read(group.Position{}, 100)
	return map[string]int{"events": len(e.Items), "memos": len(n.Items)}, errors.Join(err, failed)
})

var tick = group.Command(libraries, "tick", func(l *library, n int) (group.None, error) {
	l.Ticks += n
	return group.None{}, nil
})

var _ = group.Query0(libraries, "ticks", func(l *library) (int, error) { return l.Ticks, nil })

var startTicking = group.Command0WithMeta(libraries, "start", func(m group.Meta, _ *library) (time.Time, error) {
	return m.Time.UTC(), tick.ScheduleEvery(m, "hourly", m.Time, time.Hour, 1)
})

var _ = group.Command0WithMeta(libraries, "timers", func(m group.Meta, _ *library) ([]group.Timer, error) { return tick.Timers(m) })

var _ = group.Command0WithMeta(libraries, "close", func(m group.Meta, _ *library) (group.None, error) {
	group.End(m)
	return group.None{}, nil
})

// An inbox notes what the consumers of one library got, in the order of arrival. It ignores exact repeats.
type inbox struct{ Got map[string][]receipt }

// A receipt stands for an item with its position, time and value.
type receipt struct {
	Number uint64
	Sum    string
}

func receiptOf[T any](item group.Item[T]) receipt {
	item.Time = item.Time.UTC()
	return receipt{item.Position.Number, digestOf([]group.Item[T]{item}).Sum}
}

// A span is the items of one consumer with the numbers From to Through.
type span struct {
	Consumer      string
	From, Through uint64
}

var inboxes = group.DefineObject("inbox", func() *inbox { return &inbox{Got: map[string][]receipt{}} }).OnDemand(group.OnDemand{})

var receive = group.Command(inboxes, "receive", func(in *inbox, got map[string][]receipt) (group.None, error) {
	for consumer, receipts := range got {
		for _, r := range receipts {
			if !slices.Contains(in.Got[consumer], r) {
				in.Got[consumer] = append(in.Got[consumer], r)
			}
		}
	}
	return group.None{}, nil
})

var _ = group.Query(inboxes, "got", func(in *inbox, s span) (digest, error) {
	outside := func(r receipt) bool { return r.Number < s.From || r.Number > s.Through }
	return digestOf(slices.DeleteFunc(slices.Clone(in.Got[s.Consumer]), outside)), nil
})

// toInbox returns a consumer's function, which passes each item to the library's inbox under the name that consumerOf gives.
func toInbox[T any](consumerOf func(T) string) func(context.Context, group.Caller, string, []group.Item[T]) error {
	return func(ctx context.Context, c group.Caller, name string, items []group.Item[T]) error {
		if Recording() != "" {
			return lag(ctx, c, name, items)
		}
		if len(items) > 1024 {
			panic(fmt.Sprintf("a consumer of %s got %d items at once", name, len(items)))
		}
		got := map[string][]receipt{}
		for _, item := range items {
			consumer := consumerOf(item.Value)
			got[consumer] = append(got[consumer], receiptOf(item))
		}
		_, err := receive.Call(ctx, c, name+inboxSuffix, got)
		return err
	}
}

// lag is the function of all consumers during a recording.
func lag[T any](_ context.Context, _ group.Caller, _ string, items []group.Item[T]) error {
	if items[len(items)-1].Position.Number > takenItems {
		return errors.New("the batch stays pending for a later release")
	}
	return nil
}

func libraryTypes() []group.Type { return []group.Type{libraries, inboxes} }
