package globalindex

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// ShardType is the type of the objects that hold entries. Their names begin with it.
const ShardType = "raftfleet.index"

// IsShardName reports whether a name is one that only shards may have.
func IsShardName(name string) bool { return strings.HasPrefix(name, ShardType+"/") }

// An Index is the catalog's record of one. It is stored as JSON among the settings, and stays as a tombstone when the index is dropped.
type Index struct {
	Type string `json:"type"`
	Shape
	KeyShape string `json:"key"`
	// Epoch rises whenever objects must do something else.
	Epoch   uint64        `json:"epoch"`
	Catalog ident.GroupID `json:"catalog"` // that has recorded the layouts. A recovered one may have lost later ones
	// Dropping makes the fleet remove the layouts. Then the index is Dropped.
	Dropping bool `json:"dropping,omitempty"`
	Dropped  bool `json:"dropped,omitempty"`
	// Enforced says that a unique index has been ready, so the program relies on it. Proven says the same of its present form.
	Enforced bool `json:"enforced,omitempty"`
	Proven   bool `json:"proven,omitempty"`
	// Shards is how many the next layout gets. Rebuild asks for that layout now.
	Shards  int  `json:"shards"`
	Rebuild bool `json:"rebuild,omitempty"`
	// Repair makes the build of that layout also check the own entries of each object.
	Repair bool `json:"repair,omitempty"`
	// Seen is the lowest ID of a group that may have begun with rows which are not indexed yet.
	Seen    ident.GroupID `json:"seen,omitempty"`
	Layouts []Layout      `json:"layouts,omitempty"` // the oldest first
}

// A Layout is one complete set of the entries of an index, spread over shards. Writers keep all layouts up to date, for as long as their shards exist.
type Layout struct {
	ID     uint64        `json:"id"`
	Shards int           `json:"shards"`
	Below  ident.GroupID `json:"below"` // the IDs of its shards are lower. A group with the name of one and a higher ID may lack entries
	Stage  Stage         `json:"stage"`
	// Duplicates is how many keys with several rows the keeper has last found. It stops counting at a limit.
	Duplicates int `json:"duplicates,omitempty"`

	// These describe the progress of Building.
	Cursor string `json:"cursor,omitempty"` // the last object that is indexed
	Done   int    `json:"done,omitempty"`
	Total  int    `json:"total,omitempty"`
	// The last failure. A Ready layout has one while restored objects cannot be indexed.
	Waits string `json:"waits,omitempty"`
}

// A Stage says how far a layout is. It only moves forward.
type Stage uint8

// The stages are stored.
const (
	Building Stage = iota // existing rows are being indexed
	Filled                // all rows are indexed, but a unique index may have duplicates
	Ready
	Retired // its shards are being removed
)

// ShardName returns the name of one of a layout's shards. Two types may have an index of one name, and their layouts may begin in the same microsecond.
func (x *Index) ShardName(l *Layout, shard int) string {
	ofType := strconv.FormatUint(xxhash.Sum64String(x.Type)>>24, 36)
	return ShardType + "/" + x.Name + "/" + ofType + "-" + strconv.FormatUint(l.ID, 36) + "/" + strconv.Itoa(shard)
}

// ShardOf returns the shard of an entry. A unique index needs all entries of a key in one place. Any other is spread by object, so that neither a
// frequent key nor keys that only grow overload one shard.
func (x *Index) ShardOf(l *Layout, p *Place) int {
	if x.Unique {
		return int(xxhash.Sum64(p.Key) % uint64(l.Shards))
	}
	return int(xxhash.Sum64String(p.Object) % uint64(l.Shards))
}

// At returns the newest layout that is at one of some stages, or nil.
func (x *Index) At(stages ...Stage) *Layout {
	for i := len(x.Layouts) - 1; i >= 0; i-- {
		if slices.Contains(stages, x.Layouts[i].Stage) {
			return &x.Layouts[i]
		}
	}
	return nil
}

// Clone returns a copy that may be changed.
func (x *Index) Clone() *Index {
	c := *x
	c.Layouts = slices.Clone(x.Layouts)
	return &c
}

const settingPrefix = "index."

// SettingKey returns the key of an index among the catalog's settings.
func SettingKey(typeName, name string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", typeName, name))
	return fmt.Sprintf("%s%x", settingPrefix, sum[:12])
}

// Setting returns the value of that setting. x may be nil.
func (x *Index) Setting() string {
	if x == nil {
		return ""
	}
	b, _ := json.Marshal(x) // it has only texts and numbers
	return string(b)
}

// Records are the indexes in one state of the catalog. They must not be changed.
type Records struct {
	All      []*Index // by type and name, with the dropped ones
	policies map[string]*Policy
	none     *Policy
	written  map[string]Written // by WrittenKey
}

// ReadRecords returns the indexes among the settings of a catalog.
func ReadRecords(catalog ident.GroupID, settings map[string]string) *Records {
	r := &Records{
		policies: make(map[string]*Policy), written: make(map[string]Written),
		none: NewPolicy(Version{Catalog: catalog}, nil),
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if x := new(Index); strings.HasPrefix(key, settingPrefix) && json.Unmarshal([]byte(settings[key]), x) == nil {
			r.All = append(r.All, x)
		} else if w, ok := readWritten(settings[key]); ok {
			r.written[key] = w
		}
	}
	slices.SortFunc(r.All, func(a, b *Index) int { return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name)) })
	for _, x := range r.All {
		p := cmp.Or(r.policies[x.Type], r.none)
		v, kept := Version{catalog, p.Epoch + x.Epoch}, p.Indexes
		if !x.Dropped && len(x.Layouts) > 0 {
			kept = append(slices.Clip(kept), Kept{x.Shape, x.Layouts[len(x.Layouts)-1].ID})
		} else if !x.Dropped {
			kept = append(slices.Clip(kept), Kept{Shape: x.Shape})
		}
		r.policies[x.Type] = NewPolicy(v, kept)
	}
	return r
}

// Find returns the record of an index, which may be a tombstone, or nil.
func (r *Records) Find(typeName, name string) *Index {
	if i := slices.IndexFunc(r.All, func(x *Index) bool { return x.Type == typeName && x.Name == name }); i >= 0 {
		return r.All[i]
	}
	return nil
}

// Policy returns what the objects of a type must follow.
func (r *Records) Policy(typeName string) *Policy { return cmp.Or(r.policies[typeName], r.none) }

// A Policy lists the indexes of a type. Each object stores the newest one that it has seen, so a leader whose catalog is behind cannot ignore an index.
type Policy struct {
	Version `msgpack:"v"`
	Indexes []Kept `msgpack:"i"`
	Encoded []byte `msgpack:"-"`
}

// A Version orders the policies of a type.
type Version struct {
	Catalog ident.GroupID `msgpack:"c"`
	Epoch   uint64        `msgpack:"e"` // the sum of those of its indexes
}

// Before reports whether v is older than another version.
func (v Version) Before(o Version) bool {
	return v.Catalog < o.Catalog || v.Catalog == o.Catalog && v.Epoch < o.Epoch
}

// A Kept is an index that objects keep up to date.
type Kept struct {
	Shape  `msgpack:"s"`
	Layout uint64 `msgpack:"l"` // the newest one, or 0 if there is none to send entries to
}

var policyFormat = typedef.NewFormat[Policy]()

// NewPolicy returns a policy with its encoding.
func NewPolicy(v Version, indexes []Kept) *Policy {
	p := &Policy{Version: v, Indexes: indexes}
	p.Encoded = policyFormat.Append(nil, *p)
	return p
}

// ReadPolicy reads Policy.Encoded.
func ReadPolicy(b []byte) (*Policy, error) {
	p, err := policyFormat.Decode(b)
	p.Encoded = b
	return &p, err
}

// Find returns the index of a name, or nil. p may be nil.
func (p *Policy) Find(name string) *Kept {
	for i := 0; p != nil && i < len(p.Indexes); i++ {
		if p.Indexes[i].Name == name {
			return &p.Indexes[i]
		}
	}
	return nil
}

// HasUnique reports whether any index is unique. p may be nil.
func (p *Policy) HasUnique() bool {
	return p != nil && slices.ContainsFunc(p.Indexes, func(k Kept) bool { return k.Unique })
}
