package typedef

import (
	"bytes"
	"slices"
	"testing"
)

func FuzzReadTrial(f *testing.F) {
	add := Step{Group: "a", Type: "t", Body: []byte("\x03add\x01"), Role: Succeeded, Seen: []byte{1}}
	for _, c := range []struct {
		Trial
		operation string // empty if it is refused
	}{
		{Trial{Steps: Steps{add, add}, Ticket: 7, Conflict: "b", Attempt: 2}, "add"},
		{Trial{Mode: Check}, "(check)"},
		{Trial{Mode: LookUp, Key: "k"}, "(key)"},
		{Trial{}, ""},
		{Trial{Mode: LookUp + 1}, ""},
		{Trial{Steps: Steps{{Role: Hold}}}, ""},
		{Trial{Steps: Steps{{Role: Succeeded, Body: []byte(Discard)}}}, ""},
		{Trial{Steps: slices.Repeat(Steps{{Role: Succeeded}}, MaxSteps+1)}, ""},
	} {
		if got, ok := readTrial(c.Query()); ok != (c.operation != "") || ok && got.Operation() != c.operation {
			f.Errorf("a trial of mode %d with %d steps is read: %v, want %q", c.Mode, len(c.Steps), ok, c.operation)
		}
		f.Add(c.Query())
	}
	f.Fuzz(func(t *testing.T, query []byte) {
		trial, ok := readTrial(query)
		if !ok {
			return
		}
		if again, ok := readTrial(trial.Query()); !ok || !bytes.Equal(again.Query(), trial.Query()) || again.Operation() != trial.Operation() {
			t.Errorf("%+v became %+v", trial, again)
		}
		for _, s := range trial.Steps {
			if s.Role == Listed || !s.Role.HasOperation() || bytes.HasPrefix(s.Body, []byte{0}) {
				t.Errorf("it accepts the step %+v", s)
			}
		}
	})
}

// Each byte of the input is a step. The coordinator relies on what this asserts.
func FuzzRolesOfSteps(f *testing.F) {
	const other, internal = 0x10, 0x80 // another group, and a command of the fleet
	stepsOf := func(b []byte) (all Steps) {
		for _, c := range b {
			all = append(all, Step{Role: Role(c & 0xf), Group: string('a' + rune(c>>4&3)), Body: []byte{^c & internal}})
		}
		return all
	}
	for valid, lists := range map[bool][][]Role{
		true: {
			{Listed, Listed}, {Succeeded, Rejected, KeepsValue, Absent | other}, {HoldNew},
			{Release, Release | other}, {Renew, Renew | other},
		},
		false: {
			{}, {Listed, Succeeded}, {Succeeded, Listed}, {Absent}, {Succeeded, Absent}, {Succeeded, Absent | other, Succeeded | other},
			{Hold, Hold | other}, {Succeeded, Release}, {Release, Hold}, {roles}, {Succeeded, Succeeded | internal},
			{Renew, Release | other}, {Renew, Hold | other}, {HoldNewIfFree, HoldNewIfFree | other},
		},
	} {
		for _, list := range lists {
			var b []byte
			for _, role := range list {
				b = append(b, byte(role))
			}
			if err := stepsOf(b).Check(); (err == nil) != valid {
				f.Errorf("the roles %x: %v", b, err)
			}
			f.Add(b)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		all := stepsOf(b)
		if all.Check() != nil {
			return
		}
		first, locked := all[0].Role, all.Groups()
		for _, s := range all {
			mixed := (s.Role == Listed) != (first == Listed) || s.Role.ManagesHolds() != first.ManagesHolds()
			switch {
			case mixed, s.Role >= roles, len(locked) == 0:
				t.Errorf("it accepts the roles %x", b)
			case s.Role.ManagesHolds() && s.Role != Release && s.Role != Renew && len(all) > 1:
				t.Errorf("it accepts a hold among other steps: %x", b)
			case s.Role == Absent && slices.Contains(locked, s.Group):
				t.Errorf("it accepts that a group is both locked and absent: %x", b)
			case s.Role != Listed && s.Body[0] == 0:
				t.Errorf("it accepts a command of the fleet: %x", b)
			}
		}
	})
}

func readTrial(query []byte) (*Trial, bool) {
	t := ReadQuery(query).Trial
	return t, t != nil
}
