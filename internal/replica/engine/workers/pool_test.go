package workers

import (
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestATaskThatGoesOnComesLast(t *testing.T) {
	p, ran := NewPool(), ""
	p.Push(func() { ran += "a"; p.Push(func() { ran += "a" }) }, func() { ran += "b" })
	for p.Step() {
	}
	if ran != "aba" {
		t.Error(ran)
	}
}

func TestASubstituteWorksUntilItsWorkerIsBack(t *testing.T) {
	for name, leave := range map[string]func(*Pool) func(){"StandIn": (*Pool).StandIn, "Replace": (*Pool).Replace} {
		synctest.Test(t, func(t *testing.T) {
			p, second := NewPool(), make(chan struct{})
			p.Start(1)
			defer p.Close()
			p.Push(func() { defer leave(p)(); <-second }, func() { close(second) })
			if synctest.Wait(); p.Surplus() != 0 {
				t.Errorf("%s leaves %d more workers", name, p.Surplus())
			}
		})
	}
}

func TestNoTaskWaitsForWorkersThatHaveLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const workers, tasks = 2, 3 * maxResting
		p := NewPool()
		p.Start(workers)
		defer p.Close() // a goroutine that stays would fail the test
		for _, together := range []int{tasks, 1, 3} {
			var began atomic.Int32
			disk := make(chan struct{})
			read := func() {
				p.Leave()
				defer p.Return()
				began.Add(1)
				<-disk
			}
			for range tasks / together {
				p.Push(slices.Repeat([]func(){read}, together)...)
				synctest.Wait()
			}
			if began.Load() != tasks {
				t.Errorf("%d of %d tasks have begun", began.Load(), tasks)
			}
			close(disk)
			synctest.Wait()
			if p.Surplus() != 0 || p.resting != maxResting {
				t.Errorf("afterward there are %d more workers, and %d rest", p.Surplus(), p.resting)
			}
		}
	})
}

func TestLeavingStartsNoWorkerWithoutATask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool()
		p.Start(1)
		defer p.Close()
		p.Push(func() { p.Leave(); p.Return() })
		if synctest.Wait(); p.Surplus() != 0 || p.resting != 0 {
			t.Errorf("there are %d more workers, and %d rest", p.Surplus(), p.resting)
		}
	})
}

func TestAllTasksRunHoweverTheirWorkersLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const chains, length = 8, 200
		p, ran := NewPool(), new(atomic.Int32)
		var step func(left int)
		step = func(left int) {
			if left%2 == 0 {
				p.Leave()
				defer p.Return()
			}
			if left%3 == 0 {
				defer p.Replace()()
			} else if left%5 == 0 {
				defer p.StandIn()()
			}
			if ran.Add(1); left > 1 {
				p.Push(func() { step(left - 1) })
			}
			runtime.Gosched()
		}
		go p.Start(2)
		for range chains {
			p.Push(func() { step(length) })
		}
		if synctest.Wait(); ran.Load() != chains*length || p.Surplus() != 0 {
			t.Errorf("%d tasks have run, and there are %d more workers", ran.Load(), p.Surplus())
		}
		p.Push(func() { step(length) })
		if p.Close(); ran.Load() != (chains+1)*length {
			t.Errorf("%d tasks have run before Close returned", ran.Load())
		}
	})
}
