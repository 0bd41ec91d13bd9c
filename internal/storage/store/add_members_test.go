package store

import (
	"io"
	"testing"
)

func TestHazard488_AddMembersOverwritesNothing(t *testing.T) {
	member := func(g int, text string) NewMember {
		s := Snapshot{Index: 1, Term: 1, Idle: true, Due: Due{Time: 1, Timer: 2, Timers: 3}}
		return NewMember{MemberRecord{Key: key(g, 1), Record: []byte(text), Snapshot: s}, []byte(text)}
	}
	both(t, func(t *testing.T, s Store) {
		first := member(2, "first")
		must(t, s.AddMembers([]NewMember{first}))
		wantError(t, s.AddMembers([]NewMember{member(3, "late"), member(2, "late")}), ErrStale)
		all, err := Members(s)
		must(t, err)
		if len(all) != 1 || string(all[0].Record) != "first" || all[0].Snapshot.Due != first.Snapshot.Due {
			t.Fatalf("the store has %+v", all)
		}
		_, body, err := s.OpenSnapshot(first.Key)
		must(t, err)
		defer body.Close()
		if got, err := io.ReadAll(body); err != nil || string(got) != "first" {
			t.Errorf("the snapshot has %q: %v", got, err)
		}
	})
}
