package store

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// The first pass over node.db must accept no leaf that the check of the tree would refuse.
func TestAPlainLeafIsSound(t *testing.T) {
	dir, _ := populated(t)
	file, err := os.ReadFile(filepath.Join(dir, databaseName))
	must(t, err)
	size, random := os.Getpagesize(), rand.New(rand.NewPCG(1, 2))
	accepted, refused := 0, 0
	for id := range uint64(len(file) / size) {
		sound := file[int(id)*size:][:size]
		if !plainLeaf(id, sound).found {
			continue
		}
		for range 300 {
			page := bytes.Clone(sound)
			page[random.IntN(1+random.IntN(size))] ^= 1 << random.IntN(8) // mostly near its head
			keys := plainLeaf(id, page)
			if !keys.found {
				refused++
				continue
			}
			accepted++
			c := pageChecker{
				file: bytes.NewReader(append(file[:int(id)*size:int(id)*size], page...)), pageSize: uint64(size),
				seen: make([]bool, id+1), leaves: make([]keyRange, id+1),
			}
			must(t, guard(func() error {
				c.tree(id, keys.first[:], append(keys.last[:], 0))
				return nil
			}))
		}
	}
	if accepted == 0 || refused == 0 {
		t.Errorf("%d damaged leaves were accepted, and %d refused", accepted, refused)
	}
}
