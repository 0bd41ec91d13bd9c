package typedef

import "encoding/binary"

// A client gives each transaction a brief key, unless the application has given one. If each key were new, a busy object would keep the outcomes of
// ten minutes. So the client has slots, which it uses for one transaction at a time, and the key names a slot and counts its uses. An object keeps one
// outcome for each slot, and refuses an earlier use than the one that it knows.
//
//	key = BriefKey 1 slot(16) use(8)

const (
	slotPrefix = BriefKey + "\x01"
	slotBytes  = len(slotPrefix) + len(KeySlot{}.ID)
)

// A KeySlot makes the keys for one transaction after another. Nodes of release 5 take these for ordinary brief keys, so use it only in a fleet
// that has feature.KeySlots.
type KeySlot struct {
	ID   [16]byte // random
	uses uint64
}

// Next returns the next key. From then on, nobody may need the outcome of an earlier one.
func (s *KeySlot) Next() string {
	s.uses++
	return string(binary.BigEndian.AppendUint64(append([]byte(slotPrefix), s.ID[:]...), s.uses))
}

// CutSlotKey returns the part that all keys of a slot have in common, and the number of the use. That is 0 for any other key.
func CutSlotKey(key string) (slot string, use uint64) {
	if len(key) != slotBytes+8 || key[:len(slotPrefix)] != slotPrefix {
		return "", 0
	}
	return key[:slotBytes], binary.BigEndian.Uint64([]byte(key[slotBytes:]))
}
