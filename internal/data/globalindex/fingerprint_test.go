package globalindex_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

func fingerprint[R any](former map[string]string, key func(R) string) string {
	keysOf := func(row any) tables.KeySet { return tables.KeySet{[]byte(key(*row.(*R)))} }
	return fmt.Sprintf("%.8x", globalindex.Fingerprint(reflect.TypeFor[R](), former, keysOf))
}

func TestAFingerprintChangesOnlyWithTheKeys(t *testing.T) {
	type first struct{ Email, Name string }
	type wider struct {
		Age     int
		Billing struct{ Email string }
		Email   string
	}
	type renamed struct{ Address string }
	original := fingerprint(nil, func(r first) string { return r.Email })
	if want := "b5421c2ac90b1d6a"; original != want {
		t.Errorf("the fingerprint is %s, and fleets have stored %s", original, want)
	}
	for name, c := range map[string]struct {
		got  string
		same bool
	}{
		"other fields":           {fingerprint(nil, func(r wider) string { return r.Email }), true},
		"a renamed field":        {fingerprint(map[string]string{"Email": "Address"}, func(r renamed) string { return r.Address }), true},
		"a rename elsewhere":     {fingerprint(map[string]string{"Billing.Mail": "Billing.Email"}, func(r wider) string { return r.Email }), true},
		"another field":          {fingerprint(nil, func(r first) string { return r.Name }), false},
		"lower case":             {fingerprint(nil, func(r first) string { return strings.ToLower(r.Email) }), false},
		"trimmed":                {fingerprint(nil, func(r first) string { return strings.TrimSpace(r.Email) }), false},
		"a function that panics": {fingerprint(nil, func(r first) string { return r.Email[:3] }), false},
	} {
		if (c.got == original) != c.same {
			t.Errorf("%s: the fingerprint is %s, and was %s", name, c.got, original)
		}
	}
}
