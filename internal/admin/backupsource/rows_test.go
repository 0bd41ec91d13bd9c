package backupsource

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// The streamed rows are those that a member has after it has read the snapshot and committed the lock.
func TestVersionsAndLocksAreMerged(t *testing.T) {
	spaces := []string{"a", "b", "c"}
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		change := func(to rows.Writer) {
			for range random.IntN(30) {
				space, key := spaces[random.IntN(len(spaces))], []byte{byte(random.IntN(12))}
				switch to.Set("", []byte(space), []byte("\x81\xa1k\xa3int")); random.IntN(20) {
				case 0:
					to.Drop(space)
				case 1, 2, 3, 4, 5:
					to.Set(space, key, nil)
				case 6:
					to.Set(space+"\x00index", key, key)
				default:
					to.Set(space, key, fmt.Append(nil, random.Int()))
				}
			}
		}
		var snapshot bytes.Buffer
		var earlier *rows.Memory
		present := new(rows.Memory)
		if seed%3 == 0 {
			inherited := new(rows.Memory)
			change(inherited)
			must(t, rows.WritePrefix(&snapshot, inherited))
		}
		if change(present); seed%2 == 0 {
			earlier = present.Pinned()
			change(present)
		}
		must(t, rows.Write(&snapshot, earlier, present))
		lock := rows.Journal{Memory: present}
		change(&lock)

		got, want := map[string][]string{}, map[string][]string{}
		for _, space := range spaces {
			for key, value := range present.Scan(space, rows.Range{}) {
				want[space] = append(want[space], fmt.Sprint(key, value))
			}
		}
		versions, err := surveyRows(bytes.NewReader(snapshot.Bytes()), true, func(string, relation.Kind, []byte, []byte) error { return nil }, lock.Since(0))
		must(t, err)
		must(t, readRows(&snapshot, true, versions, lock.Since(0), func(source string, _ relation.Kind, key, value []byte) error {
			if value != nil {
				got[source] = append(got[source], fmt.Sprint(key, value))
			}
			return nil
		}))
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}
