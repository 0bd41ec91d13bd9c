package operator

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"sync"
	"time"
)

// newName returns the name of an object that does not exist yet.
func (r *run) newName(tenant, typeName string) string {
	name := fmt.Sprint(tenant, typeName, r.next())
	r.now[name] = object{}
	return name
}

// someName returns the name of a selected object that has data, or else a new one.
func (r *run) someName(s selection) string {
	if names := keysOf(r.now.only(s)); len(names) > 0 {
		return oneOf(r, names...)
	}
	return r.newName(oneOf(r, tenants...), s.typeName)
}

// someType selects one of the types.
func (r *run) someType() selection { return selection{typeName: oneOf(r, typeNames...)} }

// noise does not compress, and two pieces of it have no small delta.
var noise = sync.OnceValue(func() string {
	b, random := make([]byte, 2<<20), rand.New(rand.NewPCG(1, 1))
	for i := range b {
		b[i] = 'a' + byte(random.IntN(26))
	}
	return string(b)
})

// Each short text has a unique mark, by which it can be found in a node's files.
var textMark = regexp.MustCompile(`mark-\d+-`)

// firstDay is when the earliest entry was entered. All others follow within a day.
var firstDay = time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)

// newEntry returns an entry with a text of the given size, or with a short and awkward one for 0.
func (r *run) newEntry(id uint64, size int) entry {
	text := oneOf(r, "", " ", "=", "żółw ") + fmt.Sprintf("mark-%d-", r.next()) + oneOf(r, "", " ", ",;|", ` "hi"`, "\nNULL")
	if size > 0 {
		text = noise()[r.rand.IntN(1<<20):][:size]
	}
	entered := firstDay.Add(time.Duration(r.rand.Int64N(int64(24 * time.Hour)))).Truncate(oneOf(r, 1, time.Second))
	return entry{id, 1 + r.rand.Int64N(1000), text, entered}
}
