package main

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

type (
	// Usual has every usual kind of field.
	Usual struct {
		Key     int
		At      time.Time
		Wait    time.Duration
		Raw     json.RawMessage
		Bytes   []byte
		Big     uint64
		Real    float64
		Short   float32
		Flag    bool
		Text    string
		Host    netip.Addr
		Sum     [4]byte
		Omitted int `json:",omitempty"`

		NullString sql.NullString
		NullInt64  sql.NullInt64
		NullInt32  sql.NullInt32
		NullInt16  sql.NullInt16
		NullByte   sql.NullByte
		NullReal   sql.NullFloat64
		NullBool   sql.NullBool
		NullTime   sql.NullTime
		NullWait   sql.Null[time.Duration]
		NullBig    sql.Null[uint64]
		NullBytes  sql.Null[[]byte]
		NullRaw    sql.Null[json.RawMessage]
		NullHost   sql.Null[netip.Addr]
		NullList   sql.Null[[]time.Time]

		MaybeAt   *time.Time
		MaybeWait *time.Duration
		MaybeText *string
		MaybeBig  *uint64
		MaybeNull *sql.NullString

		Times []sql.NullTime
		Hosts []netip.Addr
		Raws  map[string]json.RawMessage
	}
	embedsUsual   struct{ Usual }
	pointsToUsual struct {
		Key int
		*Usual
	}
	embedsTwice struct{ Between }
	Between     struct{ Usual }
	nestsUsual  struct {
		Key int
		In  Usual
	}
)

func validOf[T any](v T) sql.Null[T] { return sql.Null[T]{V: v, Valid: true} }

// usualOf returns a row in which all sql.Null values are valid.
func usualOf(at time.Time, wait time.Duration, big uint64, real float64, text, raw string) Usual {
	host, small := netip.AddrFrom4([4]byte{10, 0, 0, byte(big)}), byte(big)
	return Usual{
		At: at, Wait: wait, Raw: []byte(raw), Bytes: []byte(text), Big: big, Real: real, Short: float32(real), Flag: big > 0, Text: text,
		Host: host, Sum: [4]byte{small}, Omitted: int(small),
		NullString: sql.NullString{String: text, Valid: true}, NullInt64: sql.NullInt64{Int64: int64(wait), Valid: true},
		NullInt32: sql.NullInt32{Int32: int32(wait), Valid: true}, NullInt16: sql.NullInt16{Int16: int16(wait), Valid: true},
		NullByte: sql.NullByte{Byte: small, Valid: true}, NullReal: sql.NullFloat64{Float64: real, Valid: true},
		NullBool: sql.NullBool{Bool: big > 0, Valid: true}, NullTime: sql.NullTime{Time: at, Valid: true},
		NullWait: validOf(wait), NullBig: validOf(big), NullBytes: validOf([]byte(text)), NullRaw: validOf(json.RawMessage(raw)),
		NullHost: validOf(host), NullList: validOf([]time.Time{at}),
		MaybeAt: &at, MaybeWait: &wait, MaybeText: &text, MaybeBig: &big, MaybeNull: &sql.NullString{String: text, Valid: true},
		Times: []sql.NullTime{{}, {Time: at, Valid: true}}, Hosts: []netip.Addr{host}, Raws: map[string]json.RawMessage{"a": []byte(raw), "nil": nil},
	}
}

func usualRows() []Usual {
	at := time.Date(2024, 2, 29, 1, 2, 3, 456789012, time.UTC)
	return []Usual{
		{},
		usualOf(time.Time{}, 0, 0, 0, "", ""),
		usualOf(at, 90*time.Minute, math.MaxUint64, 0.1, "text", `{"a": [1, "<two>"]}`),
		usualOf(at.Truncate(time.Second), math.MinInt64, math.MaxInt64+1, math.Inf(-1), "2024-02-29 01:02:03", "null"),
		usualOf(at.AddDate(9000, 0, 0), math.MaxInt64, math.MaxInt64, math.NaN(), "null", `"a string"`),
		usualOf(at.AddDate(-100, 0, 0), -1, 1, 1e21, `{"String":"a","Valid":true}`, "not JSON"),
		usualOf(at, time.Second, 7, 3, "{}", "{}"),
		usualOf(at, 25*time.Hour, 7, 5e-324, " a,\"b\"\n", " [1,\n2]"),
		usualOf(at, 1, 7, 1<<53+2, `\x00`, "1.50"),
	}
}

var (
	samplers    = group.DefineObject("sampler", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	directRows  = group.Table(samplers, "direct", func(r Usual) int { return r.Key })
	embedRows   = group.Table(samplers, "embedded", func(r embedsUsual) int { return r.Key })
	pointerRows = group.Table(samplers, "pointer", func(r pointsToUsual) int { return r.Key })
	twiceRows   = group.Table(samplers, "twice", func(r embedsTwice) int { return r.Key })
	nestedRows  = group.Table(samplers, "nested", func(r nestsUsual) int { return r.Key })

	fillSampler = group.Command0WithMeta(samplers, "fill", func(m group.Meta, _ *int) (int, error) {
		for id, u := range usualRows() {
			u.Key = id
			pointer := pointsToUsual{id, &u}
			if id == len(usualRows())-1 {
				pointer.Usual = nil
			}
			if err := errors.Join(directRows.In(m).Put(u), embedRows.In(m).Put(embedsUsual{u}), pointerRows.In(m).Put(pointer),
				twiceRows.In(m).Put(embedsTwice{Between{u}}), nestedRows.In(m).Put(nestsUsual{id, u})); err != nil {
				return 0, err
			}
		}
		return 0, nil
	})
)

// An edit needs no change only if it would store the same bytes again.
func TestUsualFieldsComeBackWhereverTheyAre(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	f, dir, rows := newFleetOf(t, samplers), t.TempDir(), len(usualRows())
	fill := func() {
		_, err := fillSampler.Call(t.Context(), f.host, "a")
		f.must(err)
	}
	fill()
	f.ok("backup", "create", dir+"/backup")
	for _, table := range []string{"sampler_direct", "sampler_embedded", "sampler_pointer", "sampler_twice", "sampler_nested"} {
		stored := func() []string {
			return strings.Split(f.ok("sql", "-o", "csv", "--raw-values", "SELECT * FROM "+table), ",")
		}
		want := stored()
		changesNothing := func(what, says string, args ...string) {
			t.Helper()
			if _, out, errs := f.run(append(args, "--mode", "replace", "-y")...); !strings.Contains(out, says) {
				t.Errorf("%s, %s: %.600s%.600s%s", table, what, out, errs, firstDifference(stored(), want))
				fill()
			}
		}
		all := fmt.Sprintf("imported %d rows, of which %[1]d needed no change", rows)
		for source, flags := range map[string][]string{"the fleet": nil, "a backup": {"--backup", dir + "/backup"}} {
			for _, format := range []string{"sqlite", "csv", "jsonl"} {
				path := t.TempDir() + "/export"
				f.ok(append([]string{"export", path, "--format", format, "--table", table}, flags...)...)
				changesNothing("export of "+source+" as "+format, all, "import", path)
			}
			for _, format := range []string{"csv", "json"} {
				result := f.ok(append([]string{"sql", "-o", format, "SELECT * FROM " + table}, flags...)...)
				changesNothing("sql on "+source+" as "+format, all, "import", table, f.file("result", result))
			}
		}
		for key := range rows {
			row := f.ok("row", "get", table, "a", fmt.Sprint("key=", key))
			withoutVersion, _, _ := strings.Cut(row, `,"_version"`)
			changesNothing(fmt.Sprint("row ", key), "needed no change", "row", "put", table, row)
			changesNothing(fmt.Sprint("row ", key, " without its version"), "needed no change", "row", "put", table, withoutVersion+"}")
		}
	}
}
