package tabular

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A Parser turns text into the values of columns. It never guesses: its errors name the cause, and the flag of fleetctl import that settles it.
type Parser struct {
	// Zone is that of times without one. If it is nil, they are errors.
	Zone *time.Location
	// Decimal is the decimal mark, or 0 if it is not known.
	Decimal byte
	// Points says that a point in a real is a decimal point unless Decimal says otherwise, as in every file that a program has written.
	Points bool
	// Unit is that of durations that are plain numbers. If it is 0, they are nanoseconds.
	Unit time.Duration
	// Exported says that fleetctl export has written the file, so that a duration in JSON or SQLite is in nanoseconds.
	Exported bool
	// OnNoUnit, if it is not nil, gets each duration other than 0 that was read as nanoseconds because Unit is 0.
	OnNoUnit func(time.Duration)
}

// Text returns the value of a field that is not NULL. It may refer to text.
func (p *Parser) Text(t relation.Type, text []byte) (relation.Value, error) {
	if t == relation.Text || t == relation.Any {
		return relation.TextOf(text), nil
	}
	if t == relation.RawJSON && json.Valid(text) {
		return relation.BlobOf(text), nil
	}
	if text = bytes.TrimSpace(text); len(text) == 0 {
		return relation.Value{}, nil
	}
	v, err := p.typed(t, text)
	if err != nil {
		return v, fmt.Errorf("%.40q %w", text, err)
	}
	return v, nil
}

func (p *Parser) typed(t relation.Type, text []byte) (relation.Value, error) {
	switch t {
	case relation.Integer, relation.Unsigned:
		return p.integer(string(text))
	case relation.Real:
		return p.real(string(text))
	case relation.Boolean:
		truth, known := booleans[strings.ToLower(string(text))]
		if !known {
			return relation.Value{}, errors.New("is not true or false")
		}
		return relation.BooleanOf(truth), nil
	case relation.Time:
		at, err := p.time(string(text))
		return relation.TimeOf(at), err
	case relation.Duration:
		return p.duration(string(text))
	case relation.RawJSON:
		if !bytes.HasPrefix(text, []byte(`\x`)) {
			return relation.Value{}, errors.New("is not JSON")
		}
		fallthrough
	case relation.Blob:
		digits, is := bytes.CutPrefix(text, []byte(`\x`))
		b, err := hex.AppendDecode(nil, digits)
		if !is || err != nil {
			return relation.Value{}, errors.New(`is not \x followed by two hexadecimal digits for each byte`)
		}
		return relation.BlobOf(b), nil
	}
	if t == relation.List && text[0] == '{' {
		text = arrayAsJSON(text)
	}
	if !json.Valid(text) {
		return relation.Value{}, errors.New("is not JSON")
	}
	return relation.TextOf(text), nil
}

var booleans = map[string]bool{
	"t": true, "true": true, "y": true, "yes": true, "on": true, "1": true, "f": false, "false": false, "n": false, "no": false, "off": false, "0": false,
}

// JSON returns the value of a valid JSON value.
func (p *Parser) JSON(t relation.Type, value []byte) (relation.Value, error) {
	switch first := value[0]; {
	case first == 'n':
		return relation.Value{}, nil
	case t == relation.RawJSON && quotesJSON(value):
		return relation.Value{}, fmt.Errorf("%.40s may be JSON or a string that contains it: write it without quotes, or import CSV", value)
	case t == relation.RawJSON && !bytes.HasPrefix(value, []byte(quotedBlob)):
		return relation.BlobOf(value), nil
	case first == '"':
		text, err := relation.Unquote(value)
		if err != nil {
			return relation.Value{}, err
		}
		return p.Text(t, text)
	case first == '{' && t == relation.JSON, first == '[' && t == relation.List, t == relation.Text:
		return relation.TextOf(value), nil
	case first == '{', first == '[':
		return relation.Value{}, fmt.Errorf("%.40s does not fit a column of type %s", value, t)
	}
	number := Parser{Decimal: '.', Unit: p.Unit, OnNoUnit: p.OnNoUnit}
	if p.Exported && t == relation.Duration {
		if p.Unit > time.Nanosecond && string(value) != "0" {
			return relation.Value{}, fmt.Errorf("%.40s is in nanoseconds if the export has written it: "+
				"leave out --duration-unit, and write your own durations with a unit, such as 90s", value)
		}
		number.OnNoUnit = nil
	}
	return number.Text(t, value)
}

// quotedBlob is how a blob begins in JSON.
const quotedBlob = `"\\x`

// quotesJSON reports whether a valid JSON value is a string whose text is a JSON object or array.
func quotesJSON(value []byte) bool {
	if value[0] != '"' {
		return false
	}
	text, _ := relation.Unquote(value) // then it is no JSON
	return bytes.IndexAny(bytes.TrimSpace(text), "{[") == 0 && json.Valid(text)
}

// Value returns the value for one from a SQLite file.
func (p *Parser) Value(t relation.Type, v relation.Value) (relation.Value, error) {
	switch {
	case v.Class == relation.TextClass:
		return p.Text(t, v.Bytes)
	case (t == relation.Text || t == relation.RawJSON) && (v.Class == relation.IntegerClass || v.Class == relation.RealClass):
		return p.Text(t, AppendText(nil, t, v))
	case t == relation.Duration && v.Class == relation.IntegerClass:
		return p.JSON(t, strconv.AppendInt(nil, v.Int, 10))
	case t == relation.Duration && v.Class == relation.RealClass:
		return p.JSON(t, AppendText(nil, relation.Real, v))
	}
	return v, nil
}

var (
	// ambiguous is a number whose one mark may be the decimal mark, or may group thousands.
	ambiguous = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}[.,]\d{3}$`)
	grouped   = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}(_\d{3})+$`)
	// groupMarks never are decimal marks.
	groupMarks = strings.NewReplacer(" ", "_", "\u00a0", "_", "\u202f", "_", "'", "_", "’", "_", "−", "-")
)

// plainNumber removes the marks between thousands, and makes the decimal mark a point. decimal is 0 if it is not known.
func plainNumber(text string, decimal byte) (string, error) {
	if last := strings.LastIndexAny(text, ".,"); decimal == 0 && last >= 0 {
		if ambiguous.MatchString(text) {
			return "", errors.New("may have decimals or thousands: say which with --decimal . or --decimal ,")
		}
		if decimal = text[last]; strings.Count(text, string(decimal)) > 1 {
			decimal = '.' + ',' - decimal
		}
	}
	whole, fraction, hasFraction := strings.Cut(groupMarks.Replace(text), string(max(decimal, ',')))
	if whole = strings.NewReplacer(".", "_", ",", "_").Replace(whole); strings.Contains(whole, "_") && !grouped.MatchString(whole) || strings.ContainsAny(fraction, "_.,") {
		return "", errors.New("is not a number: check its decimal mark and its groups of thousands")
	}
	if whole = strings.TrimPrefix(strings.ReplaceAll(whole, "_", ""), "+"); hasFraction {
		return whole + "." + fraction, nil
	}
	return whole, nil
}

func (p *Parser) integer(text string) (relation.Value, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return relation.IntegerOf(n), nil
	}
	plain, err := plainNumber(text, p.Decimal)
	if err != nil {
		return relation.Value{}, err
	}
	digits, whole := textfile.Integer(plain)
	if whole && strings.ContainsAny(plain, "eE") {
		return relation.Value{}, errors.New("has an exponent, so a spreadsheet may have rounded it: write all its digits")
	}
	if n, err := strconv.ParseInt(digits, 10, 64); err == nil {
		return relation.IntegerOf(n), nil
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return relation.Value{}, errors.New("is not an integer of up to 64 bits")
	}
	return relation.UnsignedOf(n), nil
}

func (p *Parser) real(text string) (v relation.Value, err error) {
	simple := strings.Count(text, ".") <= 1 && !strings.ContainsFunc(text, func(r rune) bool { return r > 'z' || strings.ContainsRune(", '_", r) })
	if p.Decimal == 0 && p.Points && strings.LastIndex(text, ",") > strings.LastIndex(text, ".") { // then a point elsewhere may group thousands
		return v, errors.New("has a comma: say what it means with --decimal . or --decimal ,")
	}
	if !simple || p.Decimal == ',' || p.Decimal == 0 && !p.Points {
		if text, err = plainNumber(text, p.Decimal); err != nil {
			return v, err
		}
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return v, errors.New("is not a number")
	}
	return relation.RealOf(f), nil
}

var (
	isoTime  = regexp.MustCompile(`(?i)^(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?:[T ]+(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?)? ?(Z|UTC|GMT|[-+]\d\d(?::?\d\d){0,2})?$`)
	yearLast = regexp.MustCompile(`^\d\d?[-/.]\d\d?[-/.]\d{2,4}\b`)
)

func (p *Parser) time(text string) (time.Time, error) {
	if at, err := relation.ParseTime(text); err == nil && (len(text) < 11 || text[10] != ' ') { // it has a zone
		return at, nil
	}
	m := isoTime.FindStringSubmatch(text)
	switch {
	case m == nil && yearLast.MatchString(text):
		return time.Time{}, errors.New("does not say which number is the day, the month and the year: write dates as 2026-01-31")
	case m == nil:
		return time.Time{}, errors.New("is not a time such as 2026-01-31 09:30:00+01")
	case m[8] == "" && p.Zone == nil:
		return time.Time{}, errors.New("has no time zone: give one with --zone, such as --zone UTC")
	}
	var n [7]int
	m[7] = (m[7] + "000000000")[:9]
	for i := range n {
		n[i], _ = strconv.Atoi(m[i+1])
	}
	wall := time.Date(n[0], time.Month(n[1]), n[2], n[3], n[4], n[5], n[6], time.UTC)
	if int(wall.Month()) != n[1] || wall.Day() != n[2] || wall.Hour() != n[3] || wall.Minute() != n[4] || wall.Second() != n[5] {
		return time.Time{}, errors.New("is not a date and time that exists")
	}
	if m[8] == "" {
		return inZone(wall, p.Zone)
	}
	digits := strings.ReplaceAll(m[8][1:], ":", "") + "000000"
	offset, _ := time.ParseDuration(m[8][:1] + digits[:2] + "h" + digits[2:4] + "m" + digits[4:6] + "s") // 0 for UTC
	return wall.Add(-offset), nil
}

// inZone returns the one instant at which the clocks of a zone show what wall shows in UTC.
func inZone(wall time.Time, zone *time.Location) (at time.Time, err error) {
	found := false
	for _, near := range [...]time.Duration{-24 * time.Hour, 24 * time.Hour} {
		_, offset := wall.Add(near).In(zone).Zone()
		candidate := wall.Add(-time.Duration(offset) * time.Second)
		if _, actual := candidate.In(zone).Zone(); actual != offset {
			continue
		}
		if found && !candidate.Equal(at) {
			return at, fmt.Errorf("occurs twice in %s, because the clocks go back: add its offset", zone)
		}
		at, found = candidate, true
	}
	if !found {
		return at, fmt.Errorf("does not exist in %s, because the clocks go forward: add its offset", zone)
	}
	return at, nil
}

var arrayPart = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"|[{},]|[^{},"\s](?:[^{},"]*[^{},"\s])?|"`)
var arrayEscape = regexp.MustCompile(`(?s)\\(.)`)

// arrayAsJSON converts an array as PostgreSQL writes it, such as {go,"two words",NULL}. Its elements become strings.
// PostgreSQL quotes every element with a backslash, so outside of quotes a backslash is text, as in a Windows path.
func arrayAsJSON(array []byte) (text []byte) {
	const maxParts = 2 << 20 // more than a row has room for. An array that is cut off is no JSON
	for _, part := range arrayPart.FindAll(array, maxParts) {
		switch i := strings.Index(`{},"`, string(part)); {
		case len(part) == 1 && i >= 0:
			text = append(text, "[],!"[i]) // a quote that is not closed must not give valid JSON
		case string(part) == "NULL":
			text = append(text, "null"...)
		case part[0] == '"':
			text = relation.AppendQuoted(text, arrayEscape.ReplaceAll(part[1:len(part)-1], []byte("$1")))
		default:
			text = relation.AppendQuoted(text, part)
		}
	}
	return text
}
