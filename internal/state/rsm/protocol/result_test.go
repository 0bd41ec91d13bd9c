package protocol

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

func TestResultsKeepWhatTheySay(t *testing.T) {
	for _, result := range [][]byte{{}, {0}, []byte("hello")} {
		got, err := DecodeResult(EncodeResult([]byte{}, result, nil))
		if err != nil || !bytes.Equal(got, result) {
			t.Errorf("%x came back as %x, %v", result, got, err)
		}
	}
	for _, refusal := range commandRefusals {
		if _, err := DecodeResult(EncodeResult(nil, nil, refusal)); err != refusal {
			t.Errorf("%v came back as %v", refusal, err)
		}
		detailed := fmt.Errorf("detail: %w", refusal)
		if _, err := DecodeResult(EncodeResult(nil, []byte("ignored"), detailed)); !errors.Is(err, refusal) || err.Error() != detailed.Error() {
			t.Errorf("%v came back as %v", detailed, err)
		}
	}
	var machine *group.MachineError
	if _, err := DecodeResult(EncodeResult(nil, nil, errors.New("why"))); !errors.As(err, &machine) || machine.Text != "why" || err.Error() != "why" {
		t.Errorf("a machine's error: %v", err)
	}
	if _, err := DecodeResult([]byte{resultRefused, 200, 'w', 'h', 'y'}); !errors.As(err, &machine) || machine.Text != "why" {
		t.Errorf("a refusal of a newer program: %v", err)
	}
	for _, b := range [][]byte{nil, {resultRefused}} {
		if _, err := DecodeResult(b); !errors.Is(err, binfmt.ErrMalformed) {
			t.Errorf("%x: %v", b, err)
		}
	}
	if _, err := DecodeResult([]byte{77}); !errors.Is(err, binfmt.ErrUnknownVersion) {
		t.Errorf("an unknown kind: %v", err)
	}
}

func FuzzDecodeResult(f *testing.F) {
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("answer", EncodeResult(nil, []byte("answer"), nil))
	seeds.Bytes("error", EncodeResult(nil, nil, errors.New("why")))
	seeds.Bytes("refusal", EncodeResult(nil, nil, fmt.Errorf("detail: %w", group.ErrOverloaded)))
	seeds.Add("empty", []byte{})
	seeds.Add("empty-answer", EncodeResult(nil, nil, nil))
	seeds.Add("refusal-without-code", []byte{resultRefused})
	seeds.Add("refusal-of-a-later-version", []byte{resultRefused, 200, 'w', 'h', 'y'})
	seeds.Add("unknown-kind", []byte{77, 1, 2})
	seeds.Add("not-utf8", []byte{resultRefused, 0, 0xff})
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		result, err := DecodeResult(b)
		if err != nil && (result != nil || err.Error() == "" && len(b) > 2) {
			t.Fatalf("%x: %x, %q", b, result, err)
		}
	})
}

// In the error of a command, the refusals of requests stay text: members of release 2 must give the same answer.
func TestOnlyRequestsHaveTheLaterRefusals(t *testing.T) {
	for _, refusal := range refusals[len(commandRefusals):] {
		if _, err := DecodeResult(EncodeRefusal(fmt.Errorf("detail: %w", refusal))); !errors.Is(err, refusal) {
			t.Errorf("%v came back as %v", refusal, err)
		}
		if EncodeResult(nil, nil, refusal)[0] != resultError {
			t.Errorf("a command is refused with %v", refusal)
		}
	}
}

func TestAnAnswerHasAnIdentityOnlyOnceAllMembersCanReadIt(t *testing.T) {
	quoting := fmt.Errorf("no such title: %v", group.ErrDuplicate)
	old := EncodeAnswer(nil, quoting, feature.Release4)
	if string(old) != "\x01"+quoting.Error() {
		t.Errorf("release 4 stores other bytes than %q", old)
	}
	if _, err := DecodeResult(old); !errors.Is(err, group.ErrDuplicate) {
		t.Errorf("an answer of release 4 is not matched by its text: %v", err)
	}
	whole := EncodeAnswer(nil, quoting, feature.Release5)
	if _, err := DecodeResult(whole); err.Error() != quoting.Error() || errors.Is(err, group.ErrDuplicate) {
		t.Errorf("it has become %v, or matches what it quotes", err)
	}
	for n := range len(whole) - len(old) {
		if _, err := DecodeResult(whole[:n]); !errors.Is(err, binfmt.ErrMalformed) {
			t.Errorf("after %d bytes: %v", n, err)
		}
	}
}

// The answers of state machines are stored, so a change of this set needs a new cluster version.
func TestAsAnswerHidesOnlyTheErrorsThatPassForARefusal(t *testing.T) {
	for _, r := range errortable.Rows() {
		want := errors.Is(r.Err, group.ErrSessionExpired) || errors.Is(r.Err, group.ErrTooManySessions) ||
			errors.Is(r.Err, group.ErrOverloaded)
		if hidden := AsAnswer(r.Err) != r.Err; hidden != want {
			t.Errorf("%q is hidden: %t", r.Err, hidden)
		}
	}
}
