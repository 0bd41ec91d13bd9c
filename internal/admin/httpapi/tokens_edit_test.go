package httpapi

import (
	"bytes"
	"crypto/sha256"
	"strings"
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

// Release 4 took these lines for tokens with all rights. The remedy must give exactly those tokens.
func TestALineThatLooksLikeTheRoleEditHasARemedy(t *testing.T) {
	for _, line := range []string{"ann,edit,0123456789abcdef", `ann;"edit:a";0123456789abcdef`} {
		if _, err := parseTokens(line); err == nil || !strings.Contains(err.Error(), "admin all before it") {
			t.Errorf("%q: %v", line, err)
		}
		all, err := parseTokens("admin all " + line)
		if err != nil || !all[0].all || all[0].name != "admin" || all[0].sum != sha256.Sum256([]byte(line)) {
			t.Errorf("%q with the remedy: %v", line, err)
		}
	}
}
