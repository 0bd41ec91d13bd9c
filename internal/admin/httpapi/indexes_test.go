package httpapi_test

import (
	"context"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func (withHistory) WithIndexer(_ context.Context, do func(httpapi.Indexer) (any, error)) (any, error) {
	return do(fakeIndexer{})
}

// fakeIndexer finds each key in an object whose name is the caller's prefix.
type fakeIndexer struct{}

func (fakeIndexer) IndexRowsWithin(_ context.Context, prefix, _, _, key string, _ int) (view.IndexRows, error) {
	return view.IndexRows{Rows: []view.IndexRow{{Key: key, Object: prefix, Value: []byte("{}")}}}, nil
}

func (fakeIndexer) IndexDuplicates(context.Context, string, string, int) (view.IndexRows, error) {
	return view.IndexRows{}, nil
}

func (fakeIndexer) VerifyIndex(context.Context, string, string) (view.IndexCheck, error) {
	return view.IndexCheck{}, nil
}

func (fakeIndexer) AwaitIndex(context.Context, string, string) error { return nil }

func TestAPrefixAllowsOnlyLookupsInAnIndex(t *testing.T) {
	_, s, _ := start(t, httpapi.Options{Token: "eve state:counter a-token-for-the-test prefix=ord"})
	for _, c := range []struct {
		method, path, body string
		code               int
		says               string
	}{
		{"GET", "counter/rows?index=email&key=ann", "", 200, `"key":"ann","object":"ord"`},
		{"GET", "counter/rows?key=ann", "", 400, "the name of the index"},
		{"GET", "kv/rows?index=email&key=ann", "", 403, "state:kv"},
		{"GET", "counter/duplicates?index=email", "", 403, "without a prefix"},
		{"POST", "counter/verify", `{"index":"email"}`, 403, "without a prefix"},
		{"POST", "counter/wait", `{"index":"email"}`, 403, "without a prefix"},
	} {
		if code, body, _ := ask(t, s, c.method, "/v1/indexes/"+c.path, c.body, "Authorization", "Bearer a-token-for-the-test"); code != c.code || !strings.Contains(body, c.says) {
			t.Errorf("%s: %d %s", c.path, code, body)
		}
	}
}
