package client

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
)

func TestDialingPassesOverMachinesThatAreGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused, reached := errors.New("refused"), make(map[string]bool)
		dial := func(ctx context.Context, ip string) (net.Conn, error) {
			switch ip {
			case "gone":
				<-ctx.Done()
				return nil, ctx.Err()
			case "stopped":
				return nil, refused
			}
			reached[ip] = true
			conn, _ := net.Pipe()
			return conn, nil
		}
		for range 64 {
			ctx, cancel := context.WithTimeout(t.Context(), connectTimeout)
			if _, err := dialAny(ctx, []string{"gone", "gone", "gone", "stopped", "a", "b"}, dial); err != nil ||
				ctx.Err() != nil {
				t.Fatal(err, ctx.Err())
			}
			cancel()
		}
		if len(reached) != 2 {
			t.Errorf("only %v got connections", reached)
		}
		if _, err := dialAny(t.Context(), []string{"stopped", "stopped"}, dial); !errors.Is(err, refused) {
			t.Errorf("got %v, want %v", err, refused)
		}
	})
}
