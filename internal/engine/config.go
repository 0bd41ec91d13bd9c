package engine

import (
	"bytes"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// decodedConfig is a configuration and its encoded form.
type decodedConfig struct {
	encoded []byte
	config  group.Config
}

// decodeConfig is DecodeConfig for members that are loaded. Most have the same configuration as the one before.
func (h *Host) decodeConfig(b []byte) (group.Config, error) {
	if last := h.lastConfig.Load(); last != nil && bytes.Equal(last.encoded, b) {
		return last.config, nil
	}
	c, err := rsm.DecodeConfig(b)
	if err == nil {
		h.lastConfig.Store(&decodedConfig{b, c})
	}
	return c, err
}
