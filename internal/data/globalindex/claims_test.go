package globalindex

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

func TestAKeyThatATransactionTakesTwiceIsADuplicateOnlyForIt(t *testing.T) {
	var v Verdicts
	key, own := Key{Index: "email", Key: "ann"}, [16]byte{1}
	v.Refuse(key, TakenTwice(key.Index, own))
	for transaction, want := range map[[16]byte]error{own: tables.ErrDuplicate, {2}: ErrUnavailable, {}: ErrUnavailable} {
		if err := v.Of(&Claim{Key: key, Transaction: transaction}); !errors.Is(err, want) {
			t.Errorf("transaction %x gets %v, want %v", transaction, err, want)
		}
	}
}
