package group_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func TestTheRefusalOfABinaryKeyNamesItsZeroByte(t *testing.T) {
	d := objectOf(0)
	touch := group.Command0(d, "touch", func(*int) (int, error) { return 0, nil })
	_, err := touch.Call(t.Context(), grouptest.New(t, d), "a", group.WithKey("\x00\x8d"))
	if !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), "zero byte") {
		t.Errorf("got %v", err)
	}
}
