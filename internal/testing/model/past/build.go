package past

// A build is one version of the program.
type build struct {
	Index   bool // on Value
	Unique  bool // an index that only one row with sharedTag fits into
	Forgets bool // it does not call KeepHistory, which must change nothing
	Asks    less // only one node at a time has such a build
	Forms   form
	Side    side

	RefusesAsOf bool
}

// less says how a build asks for less history than the others.
type less string

const aSecond, noHistory, aByte less = "a second", "no history", "a byte"

// A form is a set of conversions. A build that lacks one cannot read what another build has stored with it.
type form uint8

const (
	migratedRows  form = 1 << iota // the stored Value is ten times as large
	migratedState                  // likewise Cents
	renamedColumn                  // Text is stored as Body
)

var forms = []form{migratedRows, migratedState, renamedColumn}

func (b build) has(f form) bool { return b.Forms&f == f }

// scale returns by how much a migration multiplies in this build.
func (b build) scale(migration form) int {
	if b.has(migration) {
		return 10
	}
	return 1
}

// A side is what a build says about the side table.
type side struct {
	Table    presence
	NoIndex  bool // it drops the unique index
	Version  int  // of that index, minus one
	OtherKey bool // a mistake that only a canary makes
}

type presence string

const (
	absent   presence = ""
	declared presence = "declared"
	dropped  presence = "dropped"
)
