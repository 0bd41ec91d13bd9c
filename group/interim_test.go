package group_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/data/history"
)

func TestInterimAnswersOfThePastAreRecognizedFromOtherNodes(t *testing.T) {
	// The texts and identities are those that release 5 sends, and it recognizes the answers by these texts.
	for _, sent := range []struct {
		answer, other error
		text          string
		id            errorid.ID
	}{
		{history.ErrUnsettled, history.ErrAbsent, "the object has not yet settled that time", "1jFQp7xc8NIg"},
		{history.ErrAbsent, history.ErrUnsettled, "the object did not exist at that time", "1O-h1UNesRUE"},
	} {
		if id := errorid.Of(sent.answer); sent.answer.Error() != sent.text || id != sent.id {
			t.Errorf("%q with the identity %q is not what release 5 sends", sent.answer, id)
		}
		quoting := fmt.Errorf("no note says %v", sent.answer)
		for id, quotingID := range map[errorid.ID]errorid.ID{sent.id: errorid.Of(quoting), "": ""} {
			err := errorid.Attach(&group.MachineError{Text: sent.text}, id)
			if !errors.Is(err, sent.answer) || errors.Is(err, sent.other) {
				t.Errorf("%q with the identity %q is not recognized", err, id)
			}
			if history.IsInterim(errorid.Attach(&group.MachineError{Text: quoting.Error()}, quotingID)) {
				t.Errorf("%q with the identity %q only quotes an interim answer, but matches it", quoting, quotingID)
			}
		}
	}
}
