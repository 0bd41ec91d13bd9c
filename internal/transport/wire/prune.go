package wire

import "encoding/binary"

// Pruner is an optional part of a Handler. On a slow network a message can wait for many seconds, and may be useless by the time
// that its turn comes.
type Pruner interface {
	// Obsolete reports whether a message of Send should be dropped instead of written. It is called only for large messages in a
	// long queue, on the goroutine that writes them. It must not block or keep msg.
	Obsolete(msg []byte) bool
}

// pruneFrom is the size of the smallest message that is worth a call of Obsolete.
const pruneFrom = 4 << 10

// prune removes obsolete messages from a block of unsealed kindMessages frames, in place, and returns what is left.
func prune(block []byte, obsolete func(msg []byte) bool) []byte {
	end := 0 // of what is kept
	keep := func(from, size int) {
		if from != end {
			copy(block[end:], block[from:from+size])
		}
		end += size
	}
	for at := 0; at < len(block); {
		frameEnd, head := at+frameSize(block[at:]), end
		keep(at, frameHead)
		for at += frameHead; at < frameEnd; {
			msg, _, _ := nextMessage(block[at:frameEnd])
			if len(msg) < pruneFrom || !obsolete(msg) {
				keep(at, messageHead+len(msg))
			}
			at += messageHead + len(msg)
		}
		if payload := end - head - frameHead; payload > 0 {
			binary.LittleEndian.PutUint32(block[head:], uint32(payload))
		} else {
			end = head
		}
	}
	return block[:end]
}
