package globalindex

// A Shift says how the rows of one object with a unique key are about to change without a claim, as in a rewind or a restore.
type Shift struct {
	Entry
	Rows int // how many more the object will have, or fewer
	// Replaces says that the object gets another state, so its present rows do not count.
	Replaces bool `json:",omitempty"`
	// Undecided says that a transaction in that state is about to take or free the key.
	Undecided bool `json:",omitempty"`
}

// Shifts are those in one index.
type Shifts struct {
	Type  string
	Shape Shape
	All   []Shift
}
