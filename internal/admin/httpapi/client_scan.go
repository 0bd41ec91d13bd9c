package httpapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// scanSilence is how long a client waits for more of a scan. The node sends heartbeats.
const scanSilence = time.Minute

// Schema implements relation.Source.
func (c *Client) Schema(ctx context.Context) (relation.Schema, error) {
	return fetch[relation.Schema](ctx, c, request{route: routeSchema})
}

// Scan implements relation.Source.
func (c *Client) Scan(ctx context.Context, s relation.Scan) iter.Seq2[relation.Batch, error] {
	return func(yield func(relation.Batch, error) bool) {
		if len(s.Parts) == 0 {
			return
		}
		asking, cancel := context.WithCancel(ctx)
		defer cancel()
		silence := time.AfterFunc(scanSilence, cancel)
		defer silence.Stop()
		receive := func(r io.Reader) error {
			frames := frameReader{from: bufio.NewReaderSize(audible{r, silence}, scanBuffer), parts: s.Parts}
			for {
				b, err := frames.next()
				switch _, sent := errors.AsType[*Error](err); {
				case err == io.EOF, err == nil && !yield(b, nil):
					return nil
				case err == nil:
				case sent:
					return err
				case ctx.Err() != nil:
					return ctx.Err()
				default:
					return NewError(KindUnreachable, "run it again, through any node", fmt.Errorf("the scan through the node at %s broke off: %w", c.base, err))
				}
			}
		}
		plain := s
		plain.Parts = slices.Clone(s.Parts)
		for i, p := range s.Parts {
			plain.Parts[i].Table = p.Table.Plain()
		}
		body, err := encode(plain)
		if err == nil {
			_, err = c.do(asking, request{route: routeScan, body: body, receive: receive})
		}
		if err != nil {
			yield(relation.Batch{}, err)
		}
	}
}

// audible runs a timer only while it waits for bytes, so a slow caller is not taken for a silent node.
type audible struct {
	io.Reader
	silence *time.Timer
}

func (a audible) Read(p []byte) (int, error) {
	a.silence.Reset(scanSilence)
	defer a.silence.Stop()
	return a.Reader.Read(p)
}
