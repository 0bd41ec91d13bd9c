package effects

import (
	"reflect"
	"testing"
)

func TestHealthyEffectsOfRelease7AreNotListedAsFailing(t *testing.T) {
	failing := []Status{{State: Backoff, Failures: 1}, {State: Running, Failures: 2}, {State: Unreadable}}
	healthy := []Status{{State: Running}, {State: Waiting}, {State: Succeeded, Failures: 3}}
	for _, c := range []struct{ listed, want List }{
		{List{Total: 70, Oldest: failing}, List{Total: 70, Oldest: failing}},
		{List{Total: 70, Oldest: append(healthy, failing...)}, List{Total: 3, Oldest: failing}},
	} {
		if got := c.listed.OnlyFailing(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("got %+v, want %+v", got, c.want)
		}
	}
}
