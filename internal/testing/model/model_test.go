package model_test

import (
	"context"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/calloption"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

// found has seeds that once failed, by target.
var found = map[string][]uint64{}

func runSeeds(t *testing.T, target model.Target, count uint64) {
	seeds, undecided := found[target.Name], uint64(0)
	for first := seed.Of(t); count > 0; count-- {
		seeds = append(seeds, first+count-1)
	}
	for _, s := range seeds {
		f := model.Try(target, s)
		if f.Violation != nil {
			f.Shrink(50)
			t.Fatal(f)
		}
		if f.Undecided {
			undecided++
		}
	}
	if undecided > uint64(len(seeds))/4 {
		t.Errorf("%d of %d cases had too many explanations, so they have checked little", undecided, len(seeds))
	}
}

func TestGrouptest(t *testing.T) { runSeeds(t, model.Grouptest, 200) }
func TestSimulator(t *testing.T) { runSeeds(t, sim.Model(nil), 8) }
func TestClient(t *testing.T)    { runSeeds(t, model.Client, 4) }
func TestHTTP(t *testing.T)      { runSeeds(t, model.HTTP, 4) }

// keyless is a system whose commands lose their keys.
type keyless struct{ model.System }

type keylessCaller struct {
	group.Caller
	group.Lister
}

func (c keylessCaller) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	return c.Caller.Command(ctx, name, command, append(opts, func(o calloption.Options) calloption.Options { o.Key = ""; return o })...)
}

func (s keyless) Do(jobs ...model.Job) {
	for _, job := range jobs {
		s.System.Do(func(ctx context.Context, p model.Port) {
			p.Caller = keylessCaller{p.Caller, p.Caller.(group.Lister)}
			job(ctx, p)
		})
	}
}

func TestAFailureShrinksToAFewCalls(t *testing.T) {
	broken := model.Target{Name: "keyless", Features: model.Keys | model.Timers | model.Effects | model.Messages, Start: func(app *model.App, seed uint64, use func(model.System)) error {
		return model.Grouptest.Start(app, seed, func(s model.System) { use(keyless{s}) })
	}}
	for s := range uint64(20) {
		if f := model.Try(broken, s); f.Violation != nil {
			if f.Shrink(1000); len(f.Case.Steps) > 3 || !strings.Contains(f.String(), "--level model --target keyless --seed") {
				t.Errorf("two calls with one key show it, and the finding is %v", f)
			}
			return
		}
	}
	t.Error("the model does not notice that keys are dropped")
}
