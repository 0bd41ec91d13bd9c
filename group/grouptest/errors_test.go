package grouptest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func TestACallerMatchesTheErrorsThatTheOperationMatches(t *testing.T) {
	taken, short := errors.New("has been taken"), errors.New("is too short")
	forms := []error{
		fmt.Errorf("email (%w), choose another", taken),
		errors.Join(short, taken, group.ErrDuplicate),
		fmt.Errorf("email %w: %w", taken, group.ErrInvalidArgument),
		fmt.Errorf("no such title: %v", group.ErrOverloaded),
		fmt.Errorf("no such title: %v", group.ErrResultLost),
		fmt.Errorf("%s %w %[1]s", strings.Repeat("long", 20_000), taken),
	}
	for _, define := range []func(string, func() *int) *group.Definition[int]{group.DefineObject[int], group.Define[int]} {
		d := define("form", func() *int { return new(int) }).Errors(taken, short)
		fail := func(_ *int, i int) (int, error) { return 0, forms[i] }
		command, query := group.Command(d, "command", fail), group.Query(d, "query", fail)
		g := grouptest.New(t, d)
		for i, inside := range forms {
			_, first := command.Call(t.Context(), g, "g", i, group.WithKey(fmt.Sprint(i)))
			_, stored := command.Call(t.Context(), g, "g", i, group.WithKey(fmt.Sprint(i)))
			_, asked := query.Call(t.Context(), g, "g", i)
			for _, err := range []error{first, stored, asked} {
				for _, target := range []error{taken, short, group.ErrDuplicate, group.ErrInvalidArgument, group.ErrOverloaded, group.ErrResultLost} {
					if errors.Is(err, target) != errors.Is(inside, target) {
						t.Errorf("%.80q: errors.Is(%q) differs from inside the operation", err, target)
					}
				}
				if size := len(err.Error()); size > 65<<10 {
					t.Errorf("an error has %d bytes", size)
				}
			}
		}
	}
}
