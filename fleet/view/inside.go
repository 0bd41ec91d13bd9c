package view

import "encoding/json"

// GroupState is the state of a group as JSON, for people. Programs should use queries: this form follows the Go type of the state.
type GroupState struct {
	Name   string `json:"name"`
	Type   string `json:"type"`
	Index  uint64 `json:"index"`            // of the last log entry that the state contains
	Bytes  int    `json:"bytes"`            // of the encoded state
	Unused bool   `json:"unused,omitempty"` // nobody has used the group yet, so the state is that of a new one
	// Base64 says that the state has no JSON form. State is then a string with its encoded bytes.
	Base64 bool `json:"base64,omitempty"`
	// UnknownFields are the paths of up to 20 stored fields that the type lacks in the build of the answering node. State has them too.
	UnknownFields []string `json:"unknown_fields,omitempty"`
	// Note says why State is not in its usual form, if it is not.
	Note  string          `json:"note,omitempty"`
	State json.RawMessage `json:"state"`
}

// GroupSetting is one field of a group's configuration.
type GroupSetting struct {
	Name    string `json:"name"`
	Value   string `json:"value"` // a duration such as 1m30s, or an integer
	Default string `json:"default"`
	Set     bool   `json:"set"` // the group has a value of its own
	Doc     string `json:"doc"`
}

// GroupType is a type of groups that a node knows.
type GroupType struct {
	Name       string      `json:"name"`
	Operations []Operation `json:"operations"` // sorted by name; a raw type has none
}

// Operation is a command or a query of a type.
type Operation struct {
	Name  string `json:"name"`
	Query bool   `json:"query"`
	// Argument and Result describe the JSON for people, such as {"key": string}. They are "none" if there is none.
	Argument string `json:"argument"`
	Result   string `json:"result"`
}
