// Package linearizable checks that groups of the types kv, lock and queue answer like one copy of their state, which gets the calls
// one after another. It has a Model of each type, which makes calls and says which answers are allowed. A test in
// integration/calls runs them while leaders change, and cmd/fleetchaos while everything fails.
package linearizable
