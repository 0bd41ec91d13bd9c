package codec

import (
	"math/big"
	"net/netip"
	"reflect"
	"testing"
	"time"
)

// identifier and bag encode themselves.
type (
	identifier [16]byte
	bag        struct{ Items map[string]bool }
)

func (identifier) MarshalText() ([]byte, error) { return nil, nil }
func (*identifier) UnmarshalText([]byte) error  { return nil }
func (bag) MarshalBinary() ([]byte, error)      { return nil, nil }
func (*bag) UnmarshalBinary([]byte) error       { return nil }

func TestForeign(t *testing.T) {
	type node struct {
		Children []*node
		At       time.Time
		ID       identifier
	}
	for want, types := range map[bool][]reflect.Type{
		false: {
			reflect.TypeFor[node](), reflect.TypeFor[map[identifier]string](), reflect.TypeFor[struct{ Sum *big.Int }](),
			reflect.TypeFor[[]netip.Prefix](), reflect.TypeFor[struct {
				Bag *struct{ Items map[string]bool }
			}](),
		},
		true: {reflect.TypeFor[bag](), reflect.TypeFor[struct{ Bags map[string][]*bag }](), reflect.TypeFor[struct{ F big.Float }]()},
	} {
		for _, typ := range types {
			if c, err := New(typ, true); err != nil || c.Foreign() != want {
				t.Errorf("%s: foreign %v, %v", typ, c.Foreign(), err)
			}
		}
	}
}
