package cli

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
)

// ByteCount is a number of bytes. Its text is that of GOMEMLIMIT.
type ByteCount int64

var byteUnits = []string{"B", "KiB", "MiB", "GiB", "TiB"}

func (n ByteCount) String() string {
	unit := 0
	for ; n != 0 && n%1024 == 0 && unit < len(byteUnits)-1; unit++ {
		n /= 1024
	}
	return strconv.FormatInt(int64(n), 10) + byteUnits[unit]
}

// Type names the value in the help.
func (n *ByteCount) Type() string { return "size" }

// Set reads a size.
func (n *ByteCount) Set(text string) error {
	digits := strings.TrimRight(text, "BKMGTi")
	unit := max(0, slices.Index(byteUnits, text[len(digits):]))
	v, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || v < 0 || v > math.MaxInt64>>(10*unit) || digits+byteUnits[unit] != text && digits != text {
		return errors.New("want a size such as 512MiB or 2GiB")
	}
	*n = ByteCount(v << (10 * unit))
	return nil
}

// UnmarshalText is Set.
func (n *ByteCount) UnmarshalText(b []byte) error { return n.Set(string(b)) }
