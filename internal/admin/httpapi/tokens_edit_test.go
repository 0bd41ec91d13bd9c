package httpapi

import (
	"bytes"
	"testing"
)

func TestOnlyItsOwnWordGivesTheRoleEdit(t *testing.T) {
	const token = "0123456789abcdef"
	digests := make(map[string][]byte)
	for role, may := range map[string]bool{"edit": true, "edit:a,b": true, "state": false, "state:edit": false, "call:edit": false, "read": false} {
		all, err := parseTokens("edit " + role + " " + token)
		if err != nil || all[0].edit != may {
			t.Fatalf("role %s: %v", role, err)
		}
		digests[role] = digestOf(all)
	}
	if bytes.Equal(digests["edit"], digests["state"]) {
		t.Error("the digest does not tell edit from state")
	}
	for _, line := range []string{"ann edit: " + token, "ann editor " + token, "ann Edit " + token, "ann,edit," + token, "ann;edit:a;" + token} {
		if _, err := parseTokens(line); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
