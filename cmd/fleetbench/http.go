package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
)

// web calls the nodes in turn over HTTP, on connections that it keeps.
type web struct {
	http.Client
	admins []string
	calls  atomic.Uint64
}

func newWeb(admins []string) *web {
	return &web{Client: http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 10_000}}, admins: admins}
}

// post runs an operation. verb is call or query.
func (w *web) post(ctx context.Context, typeName, name, verb, operation string, argument []byte) error {
	node := w.admins[w.calls.Add(1)%uint64(len(w.admins))]
	url := fmt.Sprintf("http://%s/v1/types/%s/groups/%s/%s/%s", node, typeName, name, verb, operation)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(argument))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	a, err := w.Do(r)
	if err != nil {
		return err
	}
	defer a.Body.Close()
	answer, err := io.ReadAll(a.Body)
	if a.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %.300s", a.Status, answer)
	}
	return err
}

// caller is load.caller over HTTP, for the types of accounts.
func (w *web) caller(l load) func(ctx context.Context, name string) error {
	verb, operation := "call", "book"
	argument, _ := json.Marshal(booking{l.State, make([]byte, l.Payload)}) // it has only a number and bytes
	if l.Kind == "read" {
		verb, operation = "query", "count"
		argument, _ = json.Marshal(make([]byte, l.Payload))
	}
	typeName := accountTypes[l.Type].TypeName()
	return func(ctx context.Context, name string) error {
		return w.post(ctx, typeName, name, verb, operation, argument)
	}
}
