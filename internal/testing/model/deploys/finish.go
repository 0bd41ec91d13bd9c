package deploys

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// keptAtLast is how many items the streams of the last builds keep.
const keptAtLast = 3

// Finish deploys a build that reads everything, has no small limit, and consumes one stream; then one that consumes the other. They must have all rows, and
// deliver all items and messages. The items that a stream still keeps must arrive before anybody calls their object.
func (r *runner) Finish() {
	r.awaitCalm()
	r.app.mu.Lock()
	r.app.outage = false
	r.app.mu.Unlock()
	last := build{Stage: r.builds[len(r.builds)-1].Stage, Table: declared, Index: declared, Version: 99, Modulus: 7}
	for _, b := range r.builds {
		last.Stage = max(last.Stage, b.Stage)
	}
	for i := range streamNames {
		last.Streams = [2]stream{{Is: declared, KeepLast: keptAtLast}, {Is: declared, KeepLast: keptAtLast}}
		last.Streams[i].Consumer = declared
		if !r.GoesOn() || (i > 0 && r.lacks(i) == "" && r.lacksKept(i) == "") {
			break
		}
		r.note("the last build, which consumes %s", streamNames[i])
		r.deploy(r.addBuild(last), 0, 1, 2)
		r.await("a new consumer does not reach an idle object", func() string { return r.lacksKept(i) })
		for _, o := range r.objects {
			r.readAll(o, last)
		}
		r.await("the consumer has missed an item", func() string { return r.lacks(i) })
	}
	r.await("a message does not arrive", r.lettersMissing)
	r.await("a stream is not trimmed", r.untrimmed)
}

func (r *runner) readAll(o *object, by build) {
	if r.GoesOn() && o.misfits(by) {
		for a := r.insistOnRekey(o, ""); a.Cursor != "" && r.GoesOn(); {
			a = r.insistOnRekey(o, a.Cursor)
		}
		o.rekeyed(by)
	}
	for rest := 0; rest < by.Modulus && r.GoesOn() && (rest == 0 || len(o.rows) > 0); rest++ {
		r.insist(o, call{Do: byIndex, Row: row{Price: rest}}, rest > 0)
	}
}

func (r *runner) insistOnRekey(o *object, cursor string) answer {
	a, err := r.call(o, call{Do: rekey, Cursor: cursor}, false)
	if err != nil {
		r.Fail("rows cannot be moved to their keys", "in %s: %v", o.name, err)
	}
	return a
}

// await waits until nothing is missing. An operator skips the items that the consumer rejects meanwhile.
func (r *runner) await(kind string, missing func() string) {
	for tries := 0; r.GoesOn(); tries++ {
		what := missing()
		if what == "" {
			return
		}
		if tries == 60 {
			r.Fail(kind, "%s", what)
		}
		r.unblock()
		r.Wait(3 * time.Second)
	}
}

// lacks checks all receipts, and describes an item of a stream that the consumer still must get.
func (r *runner) lacks(stream int) (what string) {
	for _, o := range r.objects {
		lacks, v := o.received(r.receipts(), r.builds)
		if r.Violate(v); lacks[stream] != nil {
			what = o.name + " does not deliver item " + lacks[stream].position.String() + " of " + streamNames[stream]
		}
	}
	return what
}

// lacksKept describes an item that no build was allowed to remove from a stream, and that the consumer has not taken.
// It does not matter whether the consumer existed when the item was appended.
func (r *runner) lacksKept(stream int) string {
	for n, o := range r.objects {
		isCopy, taken := n >= 2, make(map[int]bool)
		for _, receipt := range r.receipts() {
			if receipt.group == o.name || isCopy { // the original may have delivered it before the backup
				taken[receipt.value.Price] = true
			}
		}
		l := &o.streams[stream]
		for _, i := range l.items[l.mayTrim:] {
			if it := &o.items[i]; !l.mayDrop && it.A == "" && !taken[it.Price] {
				return o.name + " does not deliver item " + it.position.String() + " of " + streamNames[stream]
			}
		}
	}
	return ""
}

func (r *runner) lettersMissing() (what string) {
	r.Operate(func(ctx context.Context, n rig.Node) {
		if filed, err := r.programs[0].inbox.Call(ctx, n.Node, inboxName); err != nil || filed != r.letters {
			what = driver.Violationf("the inbox", "%d of %d letters, with the error %v", filed, r.letters, err).Error()
		}
	})
	return what
}

// untrimmed describes a stream that is longer than the last build allows. One that the build does not consume may be kept for a consumer of another.
func (r *runner) untrimmed() (what string) {
	i := slices.IndexFunc(r.nodes()[0].Streams[:], func(s stream) bool { return s.Consumer == declared })
	for _, o := range r.objects {
		if e := r.insist(o, call{Do: read, Stream: i}, true).Streams[i]; e.Last+1-e.First > keptAtLast && r.GoesOn() {
			what = streamNames[i] + " of " + o.name
		}
	}
	return what
}
