package tabular

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// appendInterval writes a duration as hours, minutes and seconds. It uses no days, since those of PostgreSQL can have 23 or 25 hours.
func appendInterval(dst []byte, d time.Duration) []byte {
	const second = uint64(time.Second)
	n := uint64(d)
	if d < 0 {
		dst, n = append(dst, '-'), -n
	}
	dst = fmt.Appendf(dst, "%02d:%02d:%02d", n/second/3600, n/second/60%60, n/second%60)
	return append(dst, strings.TrimRight(fmt.Sprintf(".%09d", n%second), ".0")...)
}

var (
	errInterval = errors.New("is not a duration such as 01:30:00, 2 days 03:00:00, PT1H30M or 1h30m, " +
		"nor a whole number of nanoseconds")
	errNoUnit = errors.New("has decimals, so it is hardly a number of nanoseconds: " + ChooseUnit)
	errMonths = errors.New("has months or years, whose length varies: convert them to days")
)

// ChooseUnit is the remedy for a duration that is a plain number.
const ChooseUnit = "give its unit with --duration-unit, such as s, ms or ns"

// duration reads a plain number, a duration as Go writes it, or an interval in any of PostgreSQL's output styles.
// A day has 24 hours.
func (p *Parser) duration(text string) (relation.Value, error) {
	if v, is, err := p.plainDuration(text); is {
		return v, err
	}
	if d, err := time.ParseDuration(text); err == nil {
		return relation.IntegerOf(int64(d)), nil
	}
	if len(text) > maxIntervalBytes {
		return relation.Value{}, errInterval
	}
	sum, err := sumInterval(intervalWords(strings.ToLower(text)))
	if err != nil {
		return relation.Value{}, err
	}
	return nanoseconds(sum)
}

const maxIntervalBytes = 200

// decimalNumber matches a result of plainNumber. Its exponent is short enough to compute with.
var decimalNumber = regexp.MustCompile(`^-?(\d+\.?\d*|\.\d+)([eE][-+]?\d\d?)?$`)

// plainDuration reads a duration without a unit, and reports whether the text is one.
func (p *Parser) plainDuration(text string) (v relation.Value, is bool, err error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && p.Unit <= time.Nanosecond {
		return p.wholeNanoseconds(n), true, nil
	}
	decimal := p.Decimal
	if decimal == 0 && p.Points && !strings.Contains(text, ",") {
		decimal = '.'
	}
	plain, err := plainNumber(text, decimal)
	if err != nil || len(plain) > maxIntervalBytes || !decimalNumber.MatchString(plain) {
		return v, ambiguous.MatchString(text), err
	}
	n, _ := new(big.Rat).SetString(plain) // the pattern has matched it
	if p.Unit != 0 {
		n.Mul(n, big.NewRat(int64(p.Unit), 1))
		// A real such as 0.30000000000000004 has more digits than it means. But no duration is rounded away.
		if rounded, _ := new(big.Rat).SetString(n.FloatString(0)); p.Unit > time.Nanosecond && rounded.Sign() != 0 {
			n = rounded
		}
		v, err = nanoseconds(n)
		return v, true, err
	}
	// Programs that keep all numbers as reals write whole nanoseconds with decimals too, but those are large.
	small := new(big.Rat).Abs(n).Cmp(big.NewRat(int64(time.Second), 1)) < 0
	if !n.IsInt() || small && n.Sign() != 0 && strings.Contains(plain, ".") {
		return v, true, errNoUnit
	}
	if v, err = p.integer(text); err != nil || v.Class != relation.IntegerClass {
		return relation.Value{}, true, errInterval
	}
	return p.wholeNanoseconds(v.Int), true, nil
}

func (p *Parser) wholeNanoseconds(n int64) relation.Value {
	if n != 0 && p.Unit == 0 && p.OnNoUnit != nil {
		p.OnNoUnit(time.Duration(n))
	}
	return relation.IntegerOf(n)
}

func nanoseconds(sum *big.Rat) (relation.Value, error) {
	switch {
	case !sum.IsInt():
		return relation.Value{}, errors.New("has fractions of a nanosecond")
	case !sum.Num().IsInt64():
		return relation.Value{}, errors.New("is longer than the 292 years that a time.Duration holds")
	}
	return relation.IntegerOf(sum.Num().Int64()), nil
}

const amount = `([-+]?\d+(?:\.\d+)?)`

var (
	isoInterval = regexp.MustCompile(strings.ReplaceAll(`^p(?:#y)?(?:#m)?(?:#w)?(?:#d)?(?:t(?:#h)?(?:#m)?(?:#s)?)?$`, "#", amount))
	// standardInterval has the years and months, the days and the time of the style sql_standard.
	standardInterval = regexp.MustCompile(`^(?:[-+]?(\d+)-(\d+) *)?(?:([-+]?\d+) +([-+]?\d+:[\d:.]+))?$`)
	clockWord        = regexp.MustCompile(`^([-+]?)(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$`)
	amountWord       = regexp.MustCompile("^" + amount + "$")
)

// intervalWords converts an interval to the words of the style postgres: amounts that are followed by their units, and a time such as 01:30:00.
func intervalWords(text string) (words []string) {
	if m := isoInterval.FindStringSubmatch(text); m != nil {
		for i, unit := range []string{"year", "mon", "week", "day", "hour", "min", "sec"} {
			if m[i+1] != "" {
				words = append(words, m[i+1], unit)
			}
		}
		return words
	}
	if m := standardInterval.FindStringSubmatch(text); m != nil {
		if m[1] != "" {
			words = []string{m[1], "year", m[2], "mon"}
		}
		if m[3] == "" {
			return words
		}
		if m[3][0] == '-' && strings.IndexAny(m[4], "+-") != 0 { // a single sign is that of the whole interval
			m[4] = "-" + m[4]
		}
		return append(words, m[3], "day", m[4])
	}
	if text == "@ 0" {
		return []string{"0", "sec"}
	}
	return strings.Fields(strings.TrimPrefix(text, "@"))
}

// intervalUnits has 0 for the units without a fixed length.
var intervalUnits = map[string]time.Duration{
	"year": 0, "mon": 0, "month": 0, "week": 7 * 24 * time.Hour, "day": 24 * time.Hour, "hour": time.Hour, "min": time.Minute, "minute": time.Minute,
	"sec": time.Second, "second": time.Second, "millisecond": time.Millisecond, "microsecond": time.Microsecond,
}

// sumInterval returns the exact number of nanoseconds.
func sumInterval(words []string) (*big.Rat, error) {
	sum, sign := new(big.Rat), int64(1)
	add := func(number string, unit time.Duration) {
		n, _ := new(big.Rat).SetString(number) // a pattern has matched it
		sum.Add(sum, n.Mul(n, big.NewRat(sign*int64(unit), 1)))
	}
	if last := len(words) - 1; last >= 0 && words[last] == "ago" {
		words, sign = words[:last], -1
	}
	if len(words) == 0 {
		return nil, errInterval
	}
	for ; len(words) > 1; words = words[2:] {
		unit, known := intervalUnits[strings.TrimSuffix(words[1], "s")]
		switch {
		case !known || !amountWord.MatchString(words[0]):
			return nil, errInterval
		case unit == 0 && strings.Trim(words[0], "+-0.") != "":
			return nil, errMonths
		}
		add(words[0], unit)
	}
	if len(words) == 1 {
		m := clockWord.FindStringSubmatch(words[0])
		if m == nil {
			return nil, errInterval
		}
		for i, unit := range []time.Duration{time.Hour, time.Minute, time.Second} {
			add(m[1]+m[i+2], unit)
		}
	}
	return sum, nil
}
