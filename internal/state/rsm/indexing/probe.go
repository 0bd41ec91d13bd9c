package indexing

import (
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

func committed(s *trial.State) *view {
	return &view{State: s, rows: s.Object.Rows(), data: s.Object.Data()}
}

// Answer answers an encoded globalindex.Inquiry that has come as a query.
func Answer(s *trial.State, inquiry []byte) ([]byte, error) {
	q, err := globalindex.InquiryFormat.Borrow(inquiry)
	switch {
	case err == nil && q.Probe != nil && s.Object == nil && s.Loaded: // its first state becomes that of an object with the next entry
		return globalindex.ProbedFormat.Append(nil, globalindex.Probed{Behind: true}), nil
	case err == nil && q.Probe != nil:
		return globalindex.ProbedFormat.Append(make([]byte, 0, 256), committed(s).probeWithProof(q.Probe)), nil
	case err == nil && q.Audit != nil:
		a, err := committed(s).audit(q.Audit)
		if err != nil {
			return nil, err
		}
		return globalindex.AuditedFormat.Append(nil, a), nil
	case err != nil || !q.Fetch:
		return nil, protocol.ErrBadRequest
	}
	batch, err := committed(s).fetch(q.For)
	if err != nil {
		return nil, err
	}
	return globalindex.BatchFormat.Append(nil, batch), nil
}

// AnswerInside answers a probe as a step of a transaction function, with all changes of the evaluation so far. The same rows always give the same answer.
// A client may have made up the probe, so the answer tells nothing about rows outside the object's unique indexes.
func AnswerInside(t *trial.Trial, inquiry []byte) ([]byte, error) {
	q, err := globalindex.InquiryFormat.Borrow(inquiry)
	if err != nil || q.Probe == nil || !q.Probe.Shape.Unique {
		return nil, protocol.ErrBadRequest
	}
	v := &view{State: &t.State, rows: t.NotedRows(), data: t.Data()}
	if len(v.data) > 0 && (t.State.Ledger.Dormant() || len(t.State.Object.Data()) == 0) {
		return globalindex.ProbedFormat.Append(nil, v.probeNew(q.Probe)), nil
	}
	x := q.Probe.Shape
	if kept := followed(v.State, nil).Find(x.Name); len(v.data) > 0 && v.declared(x) == nil && (kept == nil || kept.Shape != x) {
		return globalindex.ProbedFormat.Append(nil, globalindex.Probed{Behind: true}), nil
	}
	return globalindex.ProbedFormat.Append(nil, v.probe(q.Probe)), nil
}

// hasKey is the trial.Trial.HasKey.
func hasKey(t *trial.Trial, key globalindex.Key) bool {
	v := view{State: &t.State, rows: t.NotedRows()}
	return len(v.rowsWith(key.Index, []byte(key.Key))) > 0
}

// probeNew is probe for an object that has only the rows of the transaction's own steps. It may not follow a policy yet, and may still count as dormant.
func (v *view) probeNew(p *globalindex.Probe) (a globalindex.Probed) {
	d := v.declared(p.Shape)
	if d == nil {
		return globalindex.Probed{Behind: true}
	}
	a.Found = make([]globalindex.Finding, len(p.Places))
	for key, row := range v.scan(p.Shape, nil) {
		keys, _ := d.KeysOf(row)
		for i := range p.Places {
			if keys.Has(p.Places[i].Key) {
				a.Found[i].Rows = append(a.Found[i].Rows, globalindex.Row{Key: key, Value: row})
			}
		}
	}
	return a
}

// probeWithProof also says which absences are final.
func (v *view) probeWithProof(p *globalindex.Probe) globalindex.Probed {
	a := v.probe(p)
	a.Stamp = v.stamp()
	if holder := v.Ledger.Holder(); !holder.IsHold() {
		a.Holder = holder
	}
	for i := 0; p.Shape.Unique && i < len(a.Found); i++ {
		f, key := &a.Found[i], p.Places[i].Key
		f.Unsettled = v.mayGet(p.Shape.Name, key)
		if p.Pending {
			v.addPending(f, globalindex.Key{Index: p.Shape.Name, Key: string(key)})
		}
	}
	return a
}

// stamp is that of the last entry that is applied whole.
func (v *view) stamp() globalindex.Stamp { return globalindex.Stamp{Group: v.Group, Index: v.Index} }

func (v *view) probe(p *globalindex.Probe) (a globalindex.Probed) {
	x := p.Shape
	if v.Ledger.Frozen() && v.rewinds() {
		return globalindex.Probed{Behind: true}
	}
	if v.empty(x) {
		return globalindex.Probed{Found: make([]globalindex.Finding, len(p.Places))}
	}
	kept := followed(v.State, nil).Find(x.Name)
	if pass, _ := v.pass(x.Name); kept == nil || kept.Shape != x || pass.Builds {
		if x.Unique || v.declared(x) == nil { // the caller may not read other tables this way
			return globalindex.Probed{Behind: true}
		}
	}
	for size := 0; len(a.Found) < len(p.Places) && size < tables.PageBytes; {
		found := v.rowsAt(x, &p.Places[len(a.Found)])
		for i := range found {
			if !p.Rows {
				found[i].Value = nil
			}
			size += len(found[i].Value)
		}
		a.Found = append(a.Found, globalindex.Finding{Rows: found})
	}
	return a
}

// rowsAt returns the rows of an entry. If this build cannot tell whether a row still has the key, it leaves that to the caller.
func (v *view) rowsAt(x globalindex.Shape, place *globalindex.Place) (found []globalindex.Row) {
	if x.Unique {
		if len(place.Key) == 0 {
			return nil
		}
		for _, key := range v.rowsWith(x.Name, place.Key) {
			found = append(found, globalindex.Row{Key: key, Value: v.row(x, key)})
		}
		return found
	}
	row := v.row(x, place.Row)
	if len(row) == 0 {
		return nil
	}
	if d := v.declared(x); d != nil {
		if keys, err := d.KeysOf(row); err == nil && !keys.Has(place.Key) {
			return nil
		}
	}
	return []globalindex.Row{{Key: place.Row, Value: row}}
}

// Places yields the entries that an object should have in an index, computed from its committed rows, in steps.
func Places(s *trial.State, x globalindex.Shape, from []byte) (hits []globalindex.Hit, next []byte, err error) {
	v := committed(s)
	if v.empty(x) {
		return nil, nil, nil
	}
	places, next, err := v.placesFrom(x, from)
	for _, p := range places {
		hits = append(hits, globalindex.Hit{Place: p, Value: v.row(x, p.Row)})
	}
	return hits, next, err
}
