package store

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"

	"go.etcd.io/bbolt"
)

// MaxFirstBody is the size in bytes of the largest NewMember.Body.
const MaxFirstBody = inlineLimit

// A NewMember is a member that begins with a small snapshot, or with none if its Index is 0. The store computes
// Snapshot.Size and Snapshot.CRC, and checks them if they are set.
type NewMember struct {
	MemberRecord
	Body []byte
}

func (m *NewMember) hasSnapshot() bool { return m.Snapshot.Index != 0 }

func (m *NewMember) check() error {
	if !m.hasSnapshot() {
		return checkRecord(m.Key, m.Record)
	}
	return cmp.Or(
		checkRecord(m.Key, m.Record), checkSnapshot(&m.Snapshot), checkSize("body", len(m.Body), MaxFirstBody),
		checkBody(&m.Snapshot, int64(len(m.Body)), crc32.Checksum(m.Body, castagnoli)),
	)
}

func (m *NewMember) header() header {
	h := header{Key: m.Key, Snapshot: m.Snapshot}
	h.Size, h.CRC = int64(len(m.Body)), crc32.Checksum(m.Body, castagnoli)
	return h
}

func errExists(k Key) error { return fmt.Errorf("%s has a record already: %w", k, ErrStale) }

func (d *disk) AddMembers(members []NewMember) error {
	type encoded struct{ key, record, snapshot []byte }
	all, size := make([]encoded, len(members)), 0
	for i := range members {
		m := &members[i]
		if err := m.check(); err != nil {
			return fmt.Errorf("store: add %s: %w", m.Key, err)
		}
		key := appendKey(nil, m.Key)
		all[i] = encoded{key: key, record: seal(bucketMembers, key, append(key[:keyBytes:keyBytes], m.Record...))}
		if m.hasSnapshot() {
			h := m.header()
			all[i].snapshot = append(h.append(make([]byte, 0, headerFixed+len(h.Config)+DueBytes+4+len(m.Body))), m.Body...)
		}
		size += len(all[i].record) + len(all[i].snapshot)
	}
	err := d.commits.do(size, func(tx *bbolt.Tx) error {
		records, snapshots := tx.Bucket(bucketMembers), tx.Bucket(bucketSnapshots)
		for i, e := range all {
			if records.Get(e.key) != nil {
				return refused{errExists(members[i].Key)}
			}
		}
		records.FillPercent, snapshots.FillPercent = 0.9, 0.9 // new members mostly come last
		for _, e := range all {
			err := records.Put(e.key, e.record)
			if err == nil && e.snapshot != nil {
				err = snapshots.Put(e.key, e.snapshot)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("store: add %d members: %w", len(members), err)
	}
	return nil
}

func (m *memory) AddMembers(members []NewMember) error {
	err := m.write(func() error {
		for i := range members {
			if err := members[i].check(); err != nil {
				return err
			}
			if _, exists := m.members[members[i].Key]; exists {
				return errExists(members[i].Key)
			}
		}
		for _, one := range members {
			one.MemberRecord = one.Clone()
			m.members[one.Key] = one.Record
			if one.hasSnapshot() {
				m.snapshots[one.Key] = memorySnapshot{one.header(), [][]byte{bytes.Clone(one.Body)}}
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("store: add %d members: %w", len(members), err)
	}
	return nil
}
