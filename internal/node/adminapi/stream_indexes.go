package adminapi

import (
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// A client reads a global index with its rights to the indexed objects. It needs none to the shards, which only the node asks.

func acceptRead(q *callstream.Request, rights httpapi.Rights) *callstream.Failure {
	r, err := globalindex.DecodeRead(q.Body)
	if err != nil {
		return invalidCall("this is not a read of a global index")
	}
	refusal := narrowRead(r, rights)
	q.Body = r.Query()
	return refusal
}

// acceptMisses is acceptRead for the step with which a transaction confirms its lookups.
func acceptMisses(s *typedef.Step, rights httpapi.Rights) *callstream.Failure {
	misses, err := globalindex.MissesFormat.Decode(s.Value)
	if err != nil || len(misses) > typedef.MaxSteps {
		return invalidCall("these are not the lookups of group.Atomically")
	}
	for i := range misses {
		if verb := misses[i].Verb; verb != globalindex.Lookup && (verb != globalindex.Confirm || len(misses) > 1) ||
			misses[i].Check() != nil {
			return invalidCall("these are not the lookups of group.Atomically")
		}
		if refusal := narrowRead(&misses[i], rights); refusal != nil {
			return refusal
		}
	}
	s.Value = globalindex.MissesFormat.Append(nil, misses)
	return nil
}

// narrowRead hides the objects that the caller may not reach.
func narrowRead(r *globalindex.Read, rights httpapi.Rights) *callstream.Failure {
	r.Prefix = rights.Prefix
	if r.Facts != nil {
		return acceptFacts(r.Facts, rights)
	}
	for _, name := range append([]string{rights.Prefix + "*"}, r.Including...) {
		if err := rights.Allow(name, r.Type); err != nil {
			return forbidden(err)
		}
	}
	return nil
}

// acceptFacts checks that the caller may reach the types and the absent names of some facts. As from ErrDuplicate, it
// learns that a key is taken outside its prefix, but not by which object.
func acceptFacts(f *globalindex.Facts, rights httpapi.Rights) *callstream.Failure {
	for _, x := range f.Indexes {
		if err := rights.Allow(rights.Prefix+"*", x.Type); err != nil {
			return forbidden(err)
		}
	}
	for _, name := range f.Absent {
		if err := rights.AllowName(name); err != nil {
			return forbidden(err)
		}
	}
	return nil
}
