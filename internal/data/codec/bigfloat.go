package codec

import (
	"errors"
	"math/big"
	"strings"
)

// The text methods of big.Float forget its precision and rounding mode, and so round it to 64 bits. Its whole form keeps all but its accuracy:
//
//	whole = mantissa ("p" | "e") [sign] tag exponent
//
// The mantissa is hexadecimal, so it is exact. The tag is a number, 1 + (precision<<3 | mode), with its lowest bit first: "0_" for a one, and "0"
// for a zero. To big.Float.UnmarshalText these are leading zeros. So older releases read the whole form, and round it as they always did.

// overflow is the exponent of ten in the whole form of an infinity. The text "Inf" has no place for a tag.
const overflow = "1000000000"

var errFloat = errors.New("not the whole form of a big.Float")

func appendWholeFloat(dst []byte, f *big.Float) []byte {
	mantissa, exponent, _ := strings.Cut(f.Text('p', 0), "p")
	switch {
	case f.IsInf():
		dst, exponent = append(dst, mantissa[0], '1', 'e'), overflow
	case f.Sign() == 0:
		dst, exponent = append(append(dst, mantissa...), 'p'), "0"
	default:
		dst, exponent = append(append(dst, mantissa...), 'p', exponent[0]), exponent[1:]
	}
	for tag := 1 + (uint64(f.Prec())<<3 | uint64(f.Mode())); tag > 0; tag >>= 1 {
		if dst = append(dst, '0'); tag&1 != 0 {
			dst = append(dst, '_')
		}
	}
	return append(dst, exponent...)
}

// readFloat reads the whole form, or the text that older releases wrote.
func readFloat(f *big.Float, b []byte) error {
	s := string(b)
	end := strings.LastIndexByte(s, '_') + 1
	if end == 0 {
		return f.UnmarshalText(b)
	}
	head := strings.TrimRight(s[:end], "0_")
	var tag uint64
	for bit, rest := 0, s[len(head):end]; rest != ""; bit++ {
		var one, zero bool
		if rest, one = strings.CutPrefix(rest, "0_"); one {
			tag |= 1 << bit
		} else if rest, zero = strings.CutPrefix(rest, "0"); !zero {
			return errFloat
		}
		if bit > 35 {
			return errFloat
		}
	}
	precision, mode := (tag-1)>>3, big.RoundingMode((tag-1)&7)
	if precision > big.MaxPrec || mode > big.ToPositiveInf {
		return errFloat
	}
	switch f.SetPrec(uint(precision)).SetMode(mode); s[:len(head)] + s[end:] {
	case "+1e" + overflow, "-1e" + overflow:
		f.SetInf(s[0] == '-')
	case "0p0":
	case "-0p0":
		f.Neg(f)
	default:
		if precision == 0 || !strings.HasPrefix(strings.TrimPrefix(head, "-"), "0x.") { // a decimal would be computed to any precision that the input names
			return errFloat
		}
		_, _, err := f.Parse(head+s[end:], 0)
		return err
	}
	return nil
}
