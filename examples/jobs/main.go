// Jobs runs work at fixed intervals, on any node of a service. A group of type "schedule" knows what is due when. A timer
// fires for each job, and an effect puts the job into a queue. Workers on all nodes take jobs from there.
//
// Each due job is handled at least once, also if nodes fail: a worker that fails leaves its job to another one. The id of the
// effect is the id of the message, so a repeated effect adds no second message while the first one is in the queue.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/queue"
)

// Schedule is the state of a group of jobs: how often each runs.
type Schedule struct{ Every map[string]time.Duration }

// Job is the argument of the command set.
type Job struct {
	Name  string
	Every time.Duration // 0: no longer
}

var schedules = group.DefineObject("schedule", func() *Schedule { return &Schedule{Every: map[string]time.Duration{}} }).
	OnDemand(group.OnDemand{})

var set = group.CommandWithMeta(schedules, "set", func(m group.Meta, s *Schedule, j Job) (group.None, error) {
	if j.Every <= 0 {
		delete(s.Every, j.Name)
		run.Cancel(m, j.Name)
		return group.None{}, nil
	}
	s.Every[j.Name] = j.Every
	return group.None{}, run.Schedule(m, j.Name, m.Now().Add(j.Every), j.Name)
})

// enqueue calls another group, which a command must not do itself.
var enqueue = group.Effect(schedules, "enqueue", func(ctx context.Context, c group.Caller, id, job string) error {
	_, err := queue.Push.Call(ctx, c, "work", queue.PushArgument{ID: id, Body: job})
	return err
})

// run is the command of the timers. It sets the next timer of its job, and so refers to itself: it gets its value in init.
var run *group.Operation[Schedule, string, group.None]

func init() {
	run = group.CommandWithMeta(schedules, "run", func(m group.Meta, s *Schedule, job string) (group.None, error) {
		if err := run.Schedule(m, job, m.Now().Add(s.Every[job]), job); err != nil {
			return group.None{}, err
		}
		return group.None{}, enqueue.Do(m, fmt.Sprint(job, " at ", m.Time), job)
	})
}

// work handles the jobs in the queue until ctx ends.
func work(ctx context.Context, node *fleet.Node, handle func(job string)) {
	for ctx.Err() == nil {
		got, err := queue.Receive.Call(ctx, node, "work", queue.ReceiveArgument{Max: 10})
		if err != nil {
			log.Print(err)
			time.Sleep(time.Second)
			continue
		}
		for _, m := range got.Messages {
			handle(m.Body)
			// Also when ctx has ended: otherwise another worker does the job again.
			if _, err := queue.Ack.Call(context.WithoutCancel(ctx), node, "work", queue.AckArgument{Receipt: m.Receipt}); err != nil {
				log.Print(err)
			}
		}
		if len(got.Messages) == 0 {
			awaitJobs(ctx, node)
		}
	}
}

// awaitJobs returns when there may be something to receive.
func awaitJobs(ctx context.Context, node *fleet.Node) {
	for stats, err := range queue.Stats.Watch(ctx, node, "work") {
		if err != nil || stats.Ready > 0 {
			return
		}
	}
}

func main() {
	if err := try(context.Background(), 10); err != nil {
		log.Fatal(err)
	}
}

// try runs two jobs until so many were handled.
func try(ctx context.Context, count int) error {
	node, err := fleet.Activate(ctx, "home", fleet.Config{InMemory: true, Local: true, Types: []group.Type{schedules, queue.Type}})
	if err != nil {
		return err
	}
	defer node.Close()
	for _, j := range []Job{{"report", time.Second}, {"cleanup", 300 * time.Millisecond}} {
		if _, err := set.Call(ctx, node, "nightly", j); err != nil {
			return err
		}
	}
	ctx, done := context.WithCancel(ctx)
	defer done()
	work(ctx, node, func(job string) {
		fmt.Println(job)
		if count--; count == 0 {
			done()
		}
	})
	return nil
}
