package main

import "testing"

// A flag of the command's own would hide the global --key, which names the private key of a client certificate.
func TestGroupRowsKeepsTheFlagOfTheClientKey(t *testing.T) {
	if flag := newGroupRows(new(app)).Flags().Lookup("key"); flag != nil {
		t.Errorf("--key means: %s", flag.Usage)
	}
}
