package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// probeEvery is how often a row is inserted whose lag is measured, however long the earlier ones take.
const probeEvery = 40 * time.Millisecond

// lags are those of the probes of one load: all, and those of its first and last sixth.
type lags struct{ all, first, last histogram }

// probed runs inserts with the lagging index, and measures the lag meanwhile. With an offered rate of 0, the callers do not pause.
func (b *indexBench) probed(ctx context.Context, name string, offered float64, length time.Duration) (rowsRate, *lags, error) {
	var l lags
	var probes sync.WaitGroup
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	m := b.measured(name, length)
	begin := time.Now().Add(m.Warmup)
	for at := time.Duration(0); at < length; at += probeEvery {
		probes.Go(func() {
			if sleep(ctx, time.Until(begin.Add(at))) != nil {
				return
			}
			lag, err := b.probe(ctx)
			if err != nil {
				fail(err)
				return
			}
			l.all.observe(lag)
			if at <= length/6 {
				l.first.observe(lag)
			}
			if at+probeEvery >= length-length/6 {
				l.last.observe(lag)
			}
		})
	}
	rate, err := b.drive(ctx, b.inserts(b.lagging), b.clients, offered, m)
	if err != nil {
		fail(err)
	}
	probes.Wait()
	return rate, &l, context.Cause(ctx)
}

// probe inserts a row, and returns the time from the acknowledgment until a read has found it. Its pauses add up to an eighth.
func (b *indexBench) probe(ctx context.Context) (time.Duration, error) {
	id, err := b.insert(ctx, b.lagging)
	for errors.Is(err, group.ErrOverloaded) && sleep(ctx, probeEvery) == nil {
		id, err = b.insert(ctx, b.lagging)
	}
	if err != nil {
		return 0, err
	}
	for acknowledged := time.Now(); ; {
		_, found, err := b.bySerial.Get(ctx, b.remote, id)
		lag := time.Since(acknowledged)
		if found || err != nil && !errors.Is(err, group.ErrOverloaded) {
			return lag, err
		}
		if err := sleep(ctx, max(5*time.Millisecond, lag/8)); err != nil {
			return 0, err
		}
	}
}

// sustain compares a long run of inserts with the rounds without an index before and after it.
func (b *indexBench) sustain(ctx context.Context) error {
	before, err := b.round(ctx, b.inserts(b.plain), b.clients)
	if err != nil {
		return err
	}
	rate, lags, err := b.probed(ctx, "sustain", 0, b.sustained)
	if err != nil {
		return err
	}
	after, err := b.round(ctx, b.inserts(b.plain), b.clients)
	b.highest = rate.OpsPerS
	b.ratio("sustained", "sustained inserts, lagging", rate.OpsPerS, (before.OpsPerS+after.OpsPerS)/2, "without an index")
	b.latency("sustained_first_lag", "  lag in the first sixth", lags.first.quantile(.5), lags.first.quantile(.99))
	b.latency("sustained_last_lag", "  lag in the last sixth", lags.last.quantile(.5), lags.last.quantile(.99))
	return err
}

// lag measures at half of the highest rate, which is that of sustain if it has run.
func (b *indexBench) lag(ctx context.Context) error {
	if b.highest == 0 {
		rate, err := b.round(ctx, b.inserts(b.lagging), b.clients)
		if err != nil {
			return err
		}
		b.highest = rate.OpsPerS
	}
	rate, lags, err := b.probed(ctx, "lag", b.highest/2, 2*time.Duration(b.rounds)*b.duration)
	if err != nil {
		return err
	}
	b.ratio("lag_inserts", "inserts at half of the rate", rate.OpsPerS, b.highest, "at most")
	b.latency("lag", "  lag", lags.all.quantile(.5), lags.all.quantile(.99))
	return nil
}
