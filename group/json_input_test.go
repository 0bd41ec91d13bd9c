package group_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/group/lock"
	"github.com/raftfleet/raftfleet/internal/testing/saved"
)

func TestJSONIsReadAsItWasSavedAndNamesStayApart(t *testing.T) {
	c := grouptest.New(t, lock.Type)
	acquire := func(body string) (string, error) {
		b, err := group.CallJSON(t.Context(), c, lock.Type, "l", "acquire", []byte(body), false)
		return string(b), err
	}
	for form, body := range saved.Forms("{\"owner\":\"jürg\",\n\"ttl_ms\":60000.0}\n") {
		if got, err := acquire(body); err != nil || !strings.Contains(got, `"acquired":true`) || !strings.Contains(got, `"jürg"`) {
			t.Errorf("%s: %s, %v", form, got, err)
		}
	}
	for body, want := range map[string]string{
		"{\"owner\":\"j\xf6rg\"}":                      "line 1, column 12: byte 0xF6 is not UTF-8",
		`{"owner":"j\ud83d"}`:                          "surrogate",
		`{"ttl_ms":0.5}`:                               "found number 0.5, which is not integer",
		`{"ttl_ms":1.0,"x":1}`:                         `unknown field "x"`,
		`{"ttl_ms":` + strings.Repeat("9", 9999) + `}`: "9…9",
		`{"` + strings.Repeat("f", 9999) + `":1}`:      "f…f",
	} {
		if _, err := acquire(body); !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), want) || len(err.Error()) > 500 {
			t.Errorf("%.30s: %.600v, want %s", body, err, want)
		}
	}
}

func TestATimeThatCannotBeReadIsNamedWithItsField(t *testing.T) {
	type booking struct{ Stops []struct{ At time.Time } }
	trips := group.Define("trip", func() *int { return new(int) })
	group.Command(trips, "book", func(*int, booking) (int, error) { return 0, nil })
	_, err := group.CallJSON(t.Context(), nil, trips, "t", "book", []byte("{\"Stops\":[\n{\"At\":\"2026-01-31 09:30:00Z\"}]}"), false)
	if want := `line 2, column 28: field "Stops[0].At": "2026-01-31 09:30:00Z" is not a time such as`; !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
