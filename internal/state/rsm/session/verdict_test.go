package session

import (
	"fmt"
)

func (v Verdict) String() string {
	switch v {
	case VerdictFresh:
		return "fresh"
	case VerdictDuplicate:
		return "duplicate"
	case VerdictExpired:
		return "expired"
	case VerdictOverloaded:
		return "overloaded"
	case VerdictFull:
		return "full"
	default:
		return fmt.Sprintf("verdict(%d)", uint8(v))
	}
}
