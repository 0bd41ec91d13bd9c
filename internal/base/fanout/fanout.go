// Package fanout asks many groups the same question, in the order of their names. It holds one page of names and a few answers,
// however many groups there are.
package fanout

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"time"
)

const (
	// Page is how many names are listed at a time.
	Page = 1000
	// Window is how many groups are asked, or have answered, before the caller takes their answers.
	Window = 16

	firstPause = 20 * time.Millisecond
	pauses     = 8 // each twice as long as the one before: about 5 s together
)

// A Source has the names and the answers. Ask is called concurrently.
type Source struct {
	// List returns up to limit names that follow after, sorted. It returns none at the end.
	List func(ctx context.Context, after string, limit int) ([]string, error)
	// Ask returns the answer of a group. If the group is gone, found is false, and the scan leaves it out.
	Ask func(ctx context.Context, name string) (answer any, found bool, err error)
	// Overloaded reports whether Ask should be repeated after a pause. Without that, a scan would race through the names while the
	// fleet refuses calls.
	Overloaded func(error) bool
}

// An Answer is what a group has answered.
type Answer struct {
	Group string
	Value any
}

type asked struct {
	Answer
	found bool
	err   error
	done  chan struct{} // closed when the other fields are valid
}

// All yields the answers of the groups whose names follow after. The scan goes on after the error of a group. If the list fails or
// ctx ends, the last error has no group. No call of Ask outlives the loop.
func (s Source) All(ctx context.Context, after string) iter.Seq2[Answer, error] {
	return func(yield func(Answer, error) bool) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var window []*asked
		// deliver yields the oldest answers until only keep are left.
		deliver := func(keep int) bool {
			for ; len(window) > keep; window = window[1:] {
				a := window[0]
				<-a.done
				if err := ctx.Err(); err != nil {
					yield(Answer{}, err)
					return false
				}
				if a.found && !yield(a.Answer, a.err) {
					return false
				}
			}
			return true
		}
		for name, err := range s.names(ctx, after) {
			if err != nil {
				if deliver(0) {
					yield(Answer{}, err)
				}
				return
			}
			a := &asked{Answer: Answer{Group: name}, done: make(chan struct{})}
			running.Go(func() { s.ask(ctx, a) })
			if window = append(window, a); !deliver(Window - 1) {
				return
			}
		}
		deliver(0)
	}
}

func (s Source) names(ctx context.Context, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for {
			page, err := s.List(ctx, after, Page)
			if err != nil {
				yield("", err)
			}
			if err != nil || len(page) == 0 {
				return
			}
			for _, name := range page {
				if name <= after { // the scan might never end
					yield("", fmt.Errorf("the list of groups is not sorted: %q follows %q", name, after))
					return
				}
				if after = name; !yield(name, nil) {
					return
				}
			}
		}
	}
}

func (s Source) ask(ctx context.Context, a *asked) {
	defer close(a.done)
	for tries := 0; ; tries++ {
		if a.Value, a.found, a.err = s.Ask(ctx, a.Group); tries == pauses || !s.Overloaded(a.err) {
			return
		}
		select {
		case <-time.After(firstPause << tries):
		case <-ctx.Done():
			return
		}
	}
}
