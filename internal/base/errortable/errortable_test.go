package errortable

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
)

func TestEveryPropertyIsDecided(t *testing.T) {
	for _, r := range rows {
		optional := []string{"Name", "Advice", "Meaning"}
		if r.Name != "" {
			optional = nil
		}
		if r.Origin == Process {
			optional = append(optional, "Advice")
		}
		for field, value := range reflect.ValueOf(r).Fields() {
			if value.IsZero() && !slices.Contains(optional, field.Name) {
				t.Errorf("%q: decide its %s", r.Err, field.Name)
			}
		}
	}
}

// A row whose properties are hidden by those of another row would mislead its reader.
func TestEveryErrorHasThePropertiesOfItsRow(t *testing.T) {
	for _, r := range rows {
		form, _ := HTTPOf(r.Err, Call{})
		if r.HTTP.Kind == "" {
			form.Status = r.HTTP.Status
		}
		cause := CauseOf(r.Err)
		if r.Cause == Mistake && cause == Other {
			cause = Mistake
		}
		got := []any{OutcomeOf(r.Err), EarlierOf(r.Err), RetryOf(r.Err), Any(r.Err, (*Row).Lasts), form, cause}
		if want := []any{r.Outcome, r.Earlier, r.Retry, r.Lasts(), r.HTTP, r.Cause}; !slices.Equal(got, want) {
			t.Errorf("%q has %v, and its row says %v", r.Err, got, want)
		}
		if r.Name != "" && KeyOf(r.Err) != r.Key {
			t.Errorf("%q has the key rule %d, and its row says %d", r.Err, KeyOf(r.Err), r.Key)
		}
	}
}

// A lookup returns ErrNobodyToAsk together with the last holder's error, and a call that is over has its last error.
func TestOnlyTheEndOfACallOrItsNodeStopsARetry(t *testing.T) {
	for _, r := range rows {
		stops := slices.Contains([]error{context.Canceled, context.DeadlineExceeded, ErrNodeClosed}, r.Err)
		for _, retried := range []error{ErrNobodyToAsk, ErrNoAnswer} {
			if got := RetryOf(errors.Join(retried, r.Err)); (got == Anywhere || got == OnlyByNode) == stops {
				t.Errorf("%q together with %q: %d", retried, r.Err, got)
			}
		}
	}
}

func TestAFixedLimitOfTablesIsNoRefusal(t *testing.T) {
	for want, err := range map[Key]error{
		Stored:  errors.Join(ErrStateTooLarge, ErrTableLimit),
		Refusal: errors.Join(ErrStateTooLarge, ErrTablesFull),
	} {
		if got := KeyOf(err); got != want {
			t.Errorf("%q: got %d, want %d", err, got, want)
		}
	}
}

func TestOnlyRefusalsThatNoWaitEndsNeedAction(t *testing.T) {
	want := []error{ErrTablesFull, ErrStateTooLarge, ErrPanicked, ErrCannotEncode, ErrTooManyGroups}
	for _, r := range rows {
		if got := Any(r.Err, (*Row).NeedsAction); got != slices.Contains(want, r.Err) {
			t.Errorf("%q needs action: %t", r.Err, got)
		}
	}
}
