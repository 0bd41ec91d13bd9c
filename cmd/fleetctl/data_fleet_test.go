package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
)

// An item has a field for each type of column.
type item struct {
	ID      int
	Name    string
	Count   uint64
	Price   float64
	Ratio   float32
	Sold    bool
	Photo   []byte
	AddedAt time.Time
	Note    *string
	Tags    []string
	Sizes   map[string]int
	Origin  origin
	Secret  int8 `json:"-"`
}

type origin struct {
	Place string
	Since time.Time
	Seal  []byte
}

type depot struct {
	Puts  int
	Owner string
}

type visit struct{ Item int }

var (
	depots     = group.DefineObject("depot", func() *depot { return &depot{Owner: "nobody"} }).OnDemand(group.OnDemand{})
	depotItems = group.Table(depots, "items", func(i item) int { return i.ID }).KeyFields("ID")
	_          = group.Changes(depots, "changes", depotItems)
	visits     = group.Stream[visit](depots, "visits")
	_          = group.Table(depots, "empty", func(s string) string { return s })

	stock = group.CommandWithMeta(depots, "stock", func(m group.Meta, d *depot, items []item) (none group.None, err error) {
		for _, i := range items {
			d.Puts, d.Owner = d.Puts+1, i.Name
			_, notAppended := visits.In(m).Append(visit{i.ID})
			err = errors.Join(err, notAppended, depotItems.In(m).Put(i))
		}
		return none, err
	})
)

var oddTexts = []string{"", " ", "ann", "Ann", "NULL", "12", "1e3", "a,b", "a;b|c\td", `say "hi"`, "it's", "two\nlines", "cr\r\nlf", `\.`, `\x00`, "=1+1",
	"\ufeffmark", "żółw 🐢", "nul\x00byte", "<&>", "[1]", " padded "}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func randomItem(r *rand.Rand) item {
	text := func() string { return oneOf(r, oddTexts...) }
	at := func() time.Time {
		return oneOf(r, time.Time{}, time.Unix(r.Int64N(4e9), 0), time.Unix(r.Int64N(4e9), r.Int64N(1e9))).UTC()
	}
	return item{
		ID: oneOf(r, r.IntN(40)-5, r.IntN(40), math.MaxInt32, math.MinInt32), Name: text(), Count: oneOf(r, 0, r.Uint64N(9), math.MaxInt64, math.MaxUint64),
		Price: oneOf(r, 0, 2, 0.1, 1.234, -1e300, 1e-7, math.Inf(1), math.NaN()), Ratio: oneOf[float32](r, 0, 0.1, -2.5), Sold: r.IntN(2) == 0,
		Photo: oneOf(r, nil, []byte{}, []byte{0, 0xff}, []byte(text())), AddedAt: at(), Note: oneOf(r, nil, new(text())),
		Tags: oneOf(r, nil, []string{}, []string{text(), text()}), Sizes: oneOf(r, nil, map[string]int{}, map[string]int{text(): -1, "xl": 1 << 30}),
		Origin: origin{text(), at(), oneOf(r, nil, []byte{1, 0xfe})}, Secret: int8(r.IntN(256)),
	}
}

// newDepots starts an empty fleet.
func newDepots(t *testing.T) *insideFleet {
	host := fleettest.StartWith(t, insideConfig(depots, kv.Type)).Node(0)
	return &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr(), "XDG_CACHE_HOME": t.TempDir()}}, host}
}

var depotNames = []string{"depot/a", "depot/ab", "Depot/B", "depot/ü", "depot/%_", "other"}

func (f *insideFleet) generate(r *rand.Rand) {
	for _, name := range depotNames {
		var items []item
		for range 1 + r.IntN(30) {
			items = append(items, randomItem(r))
		}
		_, err := stock.Call(f.t.Context(), f.host, name, items)
		f.must(err)
	}
	for i := range 10 {
		_, err := kv.Put.Call(f.t.Context(), f.host, fmt.Sprint("settings/", i%2), kv.PutArgument{Key: fmt.Sprint("k", i), Value: oneOf(r, oddTexts...)})
		f.must(err)
	}
}

// exits runs a command line that must end with a code and print a text, and returns its standard output.
func (s *stand) exits(code int, says string, args ...string) string {
	s.t.Helper()
	got, out, errs := s.run(args...)
	if got != code || !strings.Contains(out+errs, says) {
		s.t.Fatalf("fleetctl %q: exit %d, want %d and %q\n%s%s", args, got, code, says, out, errs)
	}
	return out
}

func (s *stand) queries(query, want string) {
	s.t.Helper()
	if got := s.ok("sql", "-o", "csv", "--no-headers", query); got != want {
		s.t.Errorf("%s gives\n%swant\n%s", query, got, want)
	}
}

func (f *insideFleet) file(name, text string) string {
	path := filepath.Join(f.t.TempDir(), name)
	f.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// interrupted runs a command line, and interrupts it when the node has begun to answer its nth POST. The answer is lost.
func (f *insideFleet) interrupted(nth int32, args ...string) (code int, stderr string) {
	ctx, interrupt := context.WithCancel(f.t.Context())
	defer interrupt()
	var posts atomic.Int32
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: f.host.AdminAddr()}) },
		ModifyResponse: func(r *http.Response) error {
			if r.Request.Method == http.MethodPost && posts.Add(1) == nth {
				interrupt()
			}
			return ctx.Err()
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	})
	defer proxy.Close()
	var out, errs strings.Builder
	code = execute(ctx, f.app(&out, &errs), slices.Concat(args, []string{"--addr", proxy.Listener.Addr().String()}))
	return code, errs.String()
}
