package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// A vaultRow has bytes that follow from its numbers, and do not compress.
type vaultRow struct {
	ID, Version int64
	Bytes       []byte
}

const vaultRowBytes = 1000

func newVaultRow(id, version int64) vaultRow {
	r, random := vaultRow{id, version, make([]byte, 0, vaultRowBytes)}, rand.NewPCG(uint64(id), uint64(version))
	for len(r.Bytes) < vaultRowBytes {
		r.Bytes = binary.LittleEndian.AppendUint64(r.Bytes, random.Uint64())
	}
	return r
}

// The state of a vault is the sum of its rows' versions.
var (
	vaultType = group.DefineObject("vault", func() *int64 { return new(int64) })
	vaultRows = group.Table(vaultType, "rows", func(r vaultRow) int64 { return r.ID })
	vaultFill = group.CommandWithMeta(vaultType, "fill", func(m group.Meta, _ *int64, ids [2]int64) (none group.None, err error) {
		for id := ids[0]; id < ids[1] && err == nil; id++ {
			err = vaultRows.In(m).Insert(newVaultRow(id, 0))
		}
		return none, err
	})
	vaultRaise = group.CommandWithMeta(vaultType, "raise", func(m group.Meta, sum *int64, id int64) (group.None, error) {
		old, _, err := vaultRows.In(m).Get(id)
		if *sum++; err != nil {
			return group.None{}, err
		}
		return group.None{}, vaultRows.In(m).Put(newVaultRow(id, old.Version+1))
	})
	vaultSum = group.QueryWithMeta(vaultType, "sum", func(_ group.Meta, sum *int64, _ group.None) (int64, error) { return *sum, nil })
	// vaultCheck checks the bytes of some rows, and returns their versions.
	vaultCheck = group.QueryWithMeta(vaultType, "check", func(m group.Meta, _ *int64, ids [2]int64) (versions []int64, _ error) {
		for r, err := range vaultRows.In(m).From(ids[0]).Before(ids[1]).All() {
			if id := ids[0] + int64(len(versions)); err != nil || !bytes.Equal(r.Bytes, newVaultRow(id, r.Version).Bytes) {
				return nil, fmt.Errorf("row %d is wrong: %v", id, err)
			}
			versions = append(versions, r.Version)
		}
		return versions, nil
	})
)

var vaultObject = groupName(0)

// FillVault inserts so many rows.
func (c *child) FillVault(rows int64, _ *bool) (err error) {
	const atOnce = 1000
	for id := int64(0); id < rows && err == nil; id += atOnce {
		_, err = vaultFill.Call(c.ctx, c.node, vaultObject, [2]int64{id, min(id+atOnce, rows)})
	}
	return err
}

// RaiseVault changes a row.
func (c *child) RaiseVault(id int64, _ *bool) error {
	return onlyError(vaultRaise.Call(c.ctx, c.node, vaultObject, id))
}

// CheckVault reads each row of this node's member, and returns their versions. No commands may run meanwhile.
func (c *child) CheckVault(rows int64, versions *[]int64) error {
	const atOnce = 10_000
	sum, err := vaultSum.Call(c.ctx, c.node, vaultObject, group.None{})
	for id := int64(0); id < rows && err == nil; id += atOnce {
		var some []int64
		some, err = vaultCheck.Call(c.ctx, c.node, vaultObject, [2]int64{id, id + atOnce}, group.Local())
		*versions = append(*versions, some...)
	}
	for _, version := range *versions {
		sum -= version
	}
	if err == nil && (sum != 0 || int64(len(*versions)) != rows) {
		err = fmt.Errorf("%d of %d rows, which are %d commands behind the state", len(*versions), rows, sum)
	}
	return err
}

// VaultIsOn reports whether this node's member has all that is committed, and the members are the voters on some nodes.
func (c *child) VaultIsOn(nodes []string, is *bool) error {
	s, unknown := c.node.GroupStatus(c.ctx, vaultObject)
	if unknown != nil || len(s.Members) != len(nodes) || slices.ContainsFunc(s.Members, func(m view.Member) bool {
		return !slices.Contains(nodes, m.Node) || m.Role != "leader" && m.Role != "voter"
	}) {
		return nil
	}
	committed, unknown := vaultSum.Call(c.ctx, c.node, vaultObject, group.None{})
	_ = sleep(c.ctx, vaultPoll)
	own, unready := vaultSum.Call(c.ctx, c.node, vaultObject, group.None{}, group.Local())
	*is = unknown == nil && unready == nil && own >= committed
	return nil
}

// A Bucket names one backup in S3. The environment has the endpoint and the keys.
type Bucket struct{ Location, Name string }

func (b Bucket) open() (*fleets3.Store, error) {
	return fleets3.New(b.Location, fleets3.FromEnvironment(os.Getenv))
}

func (b Bucket) remove() {
	if s, err := b.open(); err == nil {
		_ = s.Remove(context.Background(), b.Name) // the next run has another name
	}
}

// BackUp writes a backup of the fleet.
func (c *child) BackUp(to Bucket, _ *bool) error {
	s, err := to.open()
	if err != nil {
		return err
	}
	return s.Write(c.ctx, to.Name, func(w io.Writer) error { return onlyError(c.node.Backup(c.ctx, w, view.BackupOptions{})) })
}

// RestoreFrom restores it.
func (c *child) RestoreFrom(from Bucket, _ *bool) error {
	s, err := from.open()
	if err != nil {
		return err
	}
	r, err := s.Open(c.ctx, from.Name)
	if err != nil {
		return err
	}
	defer r.Close()
	return onlyError(c.node.Restore(c.ctx, r, view.RestoreOptions{}))
}
