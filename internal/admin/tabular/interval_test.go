package tabular

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func TestIntervalsInAllStyles(t *testing.T) {
	const day = 24 * time.Hour
	// The first four of each line are in the styles postgres, postgres_verbose, sql_standard and iso_8601.
	for want, texts := range map[time.Duration][]string{
		0:                {"00:00:00", "@ 0", "0", "PT0S"},
		90 * time.Minute: {"01:30:00", "@ 1 hour 30 mins", "1:30:00", "PT1H30M", "1h30m", "5400000000000", "1.5 hours"},
		-time.Second / 2: {"-00:00:00.5", "@ 0.5 secs ago", "-0:00:00.5", "PT-0.5S"},
		3 * day:          {"3 days", "@ 3 days", "3 0:00:00", "P3D", "72:00:00"},
		-26 * time.Hour:  {"-1 days -02:00:00", "@ 1 day 2 hours ago", "-1 2:00:00", "P-1DT-2H"},
		-22 * time.Hour:  {"-1 days +02:00:00", "@ 1 day -2 hours ago", "+0-0 -1 +2:00:00", "P-1DT2H"},
		22 * time.Hour:   {"1 day -02:00:00", "@ 1 day -2 hours", "+0-0 +1 -2:00:00", "P1DT-2H"},
	} {
		for _, text := range texts {
			if v, err := new(Parser).Text(relation.Duration, []byte(text)); err != nil || v.Class != relation.IntegerClass || v.Int != int64(want) {
				t.Errorf("%s is %v, %v; want %v", text, time.Duration(v.Int), err, want)
			}
		}
	}
	for text, want := range map[string]string{
		"1 year 2 mons": "months", "@ 1 mon": "months", "1-2": "months", "P1M": "months", "+0-1 +1 +0:00:00": "months",
		"2562048:00:00": "292 years", "00:00:00.0000000001": "fractions", "1:30": "not a duration",
		"1.5": "--duration-unit", "P": "not a duration",
		"infinity": "not a duration", "00:60:00": "not a duration", "ago": "not a duration", "18446744073709551615": "not a duration",
	} {
		if v, err := new(Parser).Text(relation.Duration, []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is %v, %v; want %q", text, time.Duration(v.Int), err, want)
		}
	}
}

func TestDurationsThatArePlainNumbers(t *testing.T) {
	seconds := Parser{Unit: time.Second, Points: true}
	for _, c := range []struct {
		parser     Parser
		text, want string
	}{
		{seconds, "5400.000000", "1h30m0s"}, {seconds, "5400", "1h30m0s"}, {seconds, "-1.500", "-1.5s"},
		{seconds, "1e-05", "10µs"}, {seconds, "2m", "2m0s"}, {seconds, "1,500", "--decimal"},
		{seconds, "1e-10", "fractions"}, {seconds, "1e10", "292 years"},
		{Parser{Unit: time.Millisecond, Decimal: ','}, "1.500,5", "1.5005s"},
		{Parser{Unit: time.Nanosecond}, "5400.0", "5.4µs"},
		{Parser{}, "5400.000000", "--duration-unit"}, {Parser{}, "0.000000", "0s"}, {Parser{}, "5400000000000.0", "1h30m0s"},
	} {
		v, err := c.parser.Text(relation.Duration, []byte(c.text))
		if err == nil && time.Duration(v.Int).String() != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s in units of %v is %v, %v; want %s", c.text, c.parser.Unit, time.Duration(v.Int), err, c.want)
		}
	}
	for _, stored := range []relation.Value{relation.IntegerOf(90), relation.RealOf(90)} {
		if v, err := seconds.Value(relation.Duration, stored); err != nil || v.Int != int64(90*time.Second) {
			t.Errorf("%v from SQLite is %v, %v", stored, v, err)
		}
	}
}

func FuzzInterval(f *testing.F) {
	for _, n := range []int64{0, 10e9, -1, math.MinInt64, math.MaxInt64} {
		f.Add(n, "@ 1 day -2 hours ago")
	}
	f.Fuzz(func(t *testing.T, n int64, other string) {
		text := appendInterval(nil, time.Duration(n))
		if v, err := new(Parser).Text(relation.Duration, text); err != nil || v.Int != n {
			t.Errorf("%d becomes %s and comes back as %d, %v", n, text, v.Int, err)
		}
		_, _ = new(Parser).Text(relation.Duration, []byte(other))
	})
}
