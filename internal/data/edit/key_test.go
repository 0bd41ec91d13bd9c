package edit

import (
	"math/big"
	"net/netip"
	"reflect"
	"testing"
)

func TestSamplesReachValuesThatHaveOnlyATextForm(t *testing.T) {
	var row struct {
		Host   netip.Addr
		Port   netip.AddrPort
		Net    netip.Prefix
		Number *big.Int
	}
	SetSample(reflect.ValueOf(&row).Elem(), 7, 5)
	if !row.Host.IsValid() || !row.Port.IsValid() || !row.Net.IsValid() || row.Number.Int64() != 7 {
		t.Errorf("the sample is %v", row)
	}
}
