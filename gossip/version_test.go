package gossip

import (
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/memberlist"
)

// Release 1 compressed its messages, and its metadata had version 1. With keys, only the metadata shows it.
func TestANodeOfRelease1IsReportedAsAnotherVersion(t *testing.T) {
	for name, keys := range map[string][][]byte{"without keys": nil, "with keys": {key(1)}} {
		t.Run(name, func(t *testing.T) {
			c := memberlist.DefaultLocalConfig()
			c.Name, c.BindAddr, c.BindPort, c.LogOutput, c.Delegate = "old", "127.0.0.1", 0, io.Discard, oldMeta{}
			if keys != nil {
				c.SecretKey = keys[0]
			}
			old, err := memberlist.Create(c)
			if err != nil {
				t.Fatal(err)
			}
			defer old.Shutdown()
			w, log := newWorld(t), &lineLog{}
			config := w.config(1)
			config.Keys, config.Logger, config.Join = keys, log.logger(), []string{old.LocalNode().Address()}
			g := w.start(config)
			w.await("the seed's error", func() bool { return g.Seeds()[0].Err != nil })
			if err := g.Seeds()[0].Err; !errors.Is(err, ErrVersion) {
				t.Errorf("the error is %v", err)
			}
			g.Close() // waits for the log line
			if log.count("fleetd migrate") == 0 || log.count("check address, keys") > 0 {
				t.Errorf("the log says %q", log.lines)
			}
		})
	}
}

type oldMeta struct{ delegate }

func (oldMeta) NodeMeta(int) []byte { return []byte{1} }
