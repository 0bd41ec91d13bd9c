package rsm

import (
	"bytes"
	"fmt"
	"sync/atomic"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// EncodeConfig encodes a Config for the log, for Spec and for other nodes.
func EncodeConfig(c group.Config) []byte {
	b, err := msgpack.Marshal(c)
	if err != nil {
		panic("group: encode a Config: " + err.Error()) // it has only numbers
	}
	return b
}

// DecodeConfig reads what EncodeConfig wrote. No bytes mean the defaults.
func DecodeConfig(b []byte) (group.Config, error) {
	var c group.Config
	if len(b) == 0 {
		return c, nil
	}
	err := codec.Check(b)
	if err == nil {
		err = msgpack.Unmarshal(b, &c)
	}
	if err != nil {
		return c, fmt.Errorf("group: read a group's configuration: %w", err)
	}
	return c, c.Validate()
}

// knownConfig is a Config with defaults, and its encoded form. Nobody may change them.
type knownConfig struct {
	config  group.Config
	encoded []byte
}

// knownConfigs has the last few that were asked for. Most groups have equal ones, and share them.
var knownConfigs struct {
	last  [8]atomic.Pointer[knownConfig]
	added atomic.Uint32
}

func knownConfigOf(c group.Config) *knownConfig {
	all := &knownConfigs
	for i := range all.last {
		if known := all.last[i].Load(); known != nil && known.config == c {
			return known
		}
	}
	known := &knownConfig{c, EncodeConfig(c)}
	all.last[all.added.Add(1)%uint32(len(all.last))].Store(known)
	return known
}

// decodeKnownConfig is DecodeConfig with defaults. Nobody may change the result.
func decodeKnownConfig(b []byte) (*group.Config, error) {
	for i := range knownConfigs.last {
		if known := knownConfigs.last[i].Load(); known != nil && bytes.Equal(known.encoded, b) && known.config.Validate() == nil {
			return &known.config, nil
		}
	}
	c, err := DecodeConfig(b)
	if err != nil {
		return nil, err
	}
	return &knownConfigOf(c.WithDefaults()).config, nil
}
