package releases

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/daemon/builtin"
)

// This file is the program of a user. The folders of all releases have its states and commands, so only add to it.

// fields has every kind of field that a state can have.
type fields struct {
	Bool    bool
	Ints    []int64 // of every encoded length
	Uints   []uint64
	Int     int
	Int8    int8
	Int16   int16
	Int32   int32
	Uint    uint
	Uint8   uint8
	Uint16  uint16
	Uint32  uint32
	Float32 float32
	Float64 float64
	String  string
	Bytes   []byte
	Array   [3]int16
	Digest  [4]byte

	NilSlice, EmptySlice []string
	NilMap, EmptyMap     map[string]int
	Map                  map[string][]point
	IntKeys              map[int]string
	Pointer, NilPointer  *point
	PointerToZero        *int
	Struct               point
	Next                 *fields
	embedded

	Time, ZeroTime, EarlyTime time.Time
	Duration                  time.Duration
	Binary                    netip.Addr // encodes itself as bytes
	Text                      *big.Int   // as text

	Renamed string `msgpack:"r"`
	Omitted int    `msgpack:"o,omitempty"`
	Present int    `msgpack:"p,omitempty"`
	Skipped int    `msgpack:"-"`

	NoJSON noJSON `json:"-"`
}

type point struct{ X, Y int }

type embedded struct{ Inner string }

// noJSON has the values that JSON cannot show.
type noJSON struct {
	Floats     []float64
	NotUTF8    string
	StructKeys map[point]bool
	ArrayKeys  map[[2]byte]struct{}
	BoolKeys   map[bool]int
}

func sample() fields {
	return fields{
		Bool:  true,
		Ints:  []int64{0, -1, -33, 128, -129, 1 << 15, -1 << 15, 1 << 31, -1 << 31, math.MaxInt64, math.MinInt64},
		Uints: []uint64{127, 255, 1<<16 - 1, 1<<32 - 1, math.MaxUint64},
		Int:   -70000, Int8: -128, Int16: -300, Int32: math.MinInt32, Uint: 70000, Uint8: 255, Uint16: 65535, Uint32: math.MaxUint32,
		Float32: 0.1, Float64: math.Pi, String: "jürg 日本 \x00\n", Bytes: []byte{0, 0xff, 0xc1}, Array: [3]int16{1, -2, 3}, Digest: [4]byte{9, 8, 0, 200},
		EmptySlice: []string{}, EmptyMap: map[string]int{}, Map: map[string][]point{"": nil, "b": {{1, 2}, {}}}, IntKeys: map[int]string{-1: "a", 300: "b"},
		Pointer: &point{3, 4}, PointerToZero: new(int), Struct: point{5, 6}, Next: &fields{String: "next"}, embedded: embedded{"inner"},
		Time: time.Date(2024, 2, 29, 1, 2, 3, 456789012, time.UTC), EarlyTime: time.Date(1901, 1, 1, 0, 0, 0, 1, time.UTC), Duration: -90 * time.Second,
		Binary: netip.MustParseAddr("2001:db8::1"), Text: new(big.Int).Lsh(big.NewInt(-3), 100),
		Renamed: "renamed", Present: 7, Skipped: 8,
		NoJSON: noJSON{
			Floats: []float64{math.NaN(), math.Inf(-1), math.Copysign(0, -1)}, NotUTF8: "\xff\xfe",
			StructKeys: map[point]bool{{1, 2}: true, {2, 1}: false}, ArrayKeys: map[[2]byte]struct{}{{1, 2}: {}}, BoolKeys: map[bool]int{true: 1, false: 2},
		},
	}
}

// shown is fields for JSON.
type shown struct {
	Fields fields
	NoJSON string
}

func show(f fields) shown { return shown{f, fmt.Sprintf("%#v", f.NoJSON)} }

// userState is the state of the type "user". It has version 2, so that its snapshots carry a version.
type userState struct {
	Fields    fields
	Anything  string
	Padding   string
	Count     int
	Rung      []shown          // the arguments of the timers that have fired
	Delivered map[string]shown // those of the effects, by id
}

type delivery struct {
	Group, ID string
	Fields    fields
}

var errUser = errors.New("the user's own error")

var userType = group.Migrate(group.Define("user", func() *userState { return &userState{Delivered: map[string]shown{}} }), 1,
	func(*struct{}) (*userState, error) { return nil, errors.New("no release stored version 1") }).Errors(errUser)

var (
	setFields = group.Command(userType, "set", func(s *userState, f fields) (group.None, error) {
		s.Fields = f
		return group.None{}, nil
	})
	// An argument can be an interface, which a state cannot.
	setAnything = group.Command(userType, "anything", func(s *userState, v []any) (group.None, error) {
		s.Anything = fmt.Sprintf("%#v", v)
		return group.None{}, nil
	})
	_ = group.Command(userType, "pad", func(s *userState, padding string) (group.None, error) {
		s.Padding = padding
		return group.None{}, nil
	})
	_ = group.Command0(userType, "count", func(s *userState) (shown, error) {
		s.Count++
		answer := s.Fields
		answer.Int = s.Count
		return show(answer), nil
	})
	_ = group.Command0(userType, "fail", func(s *userState) (group.None, error) {
		s.Count++
		return group.None{}, fmt.Errorf("at %d: %w", s.Count, errUser)
	})
	_ = group.Command0WithMeta(userType, "end", func(m group.Meta, _ *userState) (group.None, error) {
		group.End(m)
		return group.None{}, nil
	})
	_ = group.Query0(userType, "get", func(s *userState) (map[string]any, error) {
		return map[string]any{"anything": s.Anything, "padding": len(s.Padding), "count": s.Count}, nil
	})
	_ = group.Query0(userType, "fields", func(s *userState) (shown, error) { return show(s.Fields), nil })

	// begin sets a timer for an hour later, and starts an effect.
	_ = group.CommandWithMeta(userType, "begin", func(m group.Meta, s *userState, name string) (group.None, error) {
		return group.None{}, errors.Join(ring.Schedule(m, "timer", m.Time.Add(time.Hour), s.Fields), send.Do(m, "effect", delivery{Group: name, Fields: s.Fields}))
	})
	ring = group.Command(userType, "ring", func(s *userState, f fields) (group.None, error) {
		s.Rung = append(s.Rung, show(f))
		return group.None{}, nil
	})
	_    = group.Query0(userType, "rung", func(s *userState) ([]shown, error) { return s.Rung, nil })
	send = group.Effect(userType, "send", func(ctx context.Context, c group.Caller, id string, d delivery) error {
		if Recording() != "" {
			return errors.New("the effect stays pending for a later release")
		}
		d.ID = id
		_, err := deliver.Call(ctx, c, d.Group, d)
		return err
	})
	deliver = group.Command(userType, "deliver", func(s *userState, d delivery) (group.None, error) {
		s.Delivered[d.ID] = show(d.Fields)
		return group.None{}, nil
	})
	_ = group.Query0(userType, "delivered", func(s *userState) (map[string]shown, error) { return s.Delivered, nil })
)

func types() []group.Type {
	return append(builtin.Types(), userType, accounts.Definition, deposits.Definition, ledgers.Definition)
}

func typeNamed(name string) group.Type {
	for _, t := range slices.Concat(types(), libraryTypes(), ticketTypes(), []group.Type{purses, meters}) {
		if t.TypeName() == name {
			return t
		}
	}
	panic("there is no type " + name)
}
