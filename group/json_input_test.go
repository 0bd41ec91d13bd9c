package group_test

import (
	"errors"
	"strings"
	"testing"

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
