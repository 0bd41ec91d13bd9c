package sqlquery

import (
	"regexp"
	"slices"
	"strings"
)

type tokenKind uint8

const (
	noToken     tokenKind = iota // before the first one, and after the last
	wordToken                    // a keyword, or a name without quotes
	nameToken                    // a name in quotes
	stringToken                  // a literal
	numberToken                  // likewise
	otherToken                   // an operator, punctuation, or a blob
)

// A token is a part of a statement.
type token struct {
	kind     tokenKind
	text     string // without quotes. Words and names are in lower case
	from, to int    // in the statement
}

// is reports whether the token is one of some keywords or operators.
func (t token) is(texts ...string) bool {
	return (t.kind == wordToken || t.kind == otherToken) && slices.Contains(texts, t.text)
}

func (t token) isName() bool { return t.kind == wordToken || t.kind == nameToken }

type tokens []token

func (ts tokens) at(i int) token {
	if i < 0 || i >= len(ts) {
		return token{}
	}
	return ts[i]
}

func (ts tokens) has(texts ...string) bool {
	return slices.ContainsFunc(ts, func(t token) bool { return t.is(texts...) })
}

// closing returns the position of the parenthesis that closes the one at a position, or the number of tokens.
func (ts tokens) closing(i int) int {
	for depth := 0; i < len(ts); i++ {
		if ts[i].is("(") {
			depth++
		} else if ts[i].is(")") {
			depth--
		}
		if depth == 0 {
			break
		}
	}
	return i
}

// tokenPatterns follow SQLite's tokenizer. The first that matches counts, and the last matches anything.
var tokenPatterns = []struct {
	kind tokenKind
	*regexp.Regexp
}{
	{noToken, regexp.MustCompile(`^(?s:\s+|\x{feff}|--[^\n]*|/\*.*?(?:\*/|$))`)},
	{stringToken, regexp.MustCompile(`^'(?:[^']|'')*'`)},
	{nameToken, regexp.MustCompile("^(?:\"(?:[^\"]|\"\")*\"|`(?:[^`]|``)*`|\\[[^\\]]*\\])")},
	{otherToken, regexp.MustCompile(`^[xX]'[^']*'`)},
	{numberToken, regexp.MustCompile(`^(?:0[xX]\w+|(?:\d[\d_]*\.?[\d_]*|\.\d[\d_]*)(?:[eE][-+]?\d+)?)`)},
	{wordToken, regexp.MustCompile(`^[\w$\x{80}-\x{10ffff}]+`)},
	{otherToken, regexp.MustCompile(`^(?s:->>|->|\|\||<<|>>|<=|>=|<>|!=|==|.)`)},
}

// tokenize returns the tokens of the first statement in a text. It accepts any text, since SQLite reports what is wrong with it.
func tokenize(sql string) (all tokens) {
	for at := 0; at < len(sql); {
		t := nextToken(sql, at)
		if t.is(";") && len(all) > 0 {
			break
		}
		if at = t.to; t.kind != noToken && !t.is(";") {
			all = append(all, t)
		}
	}
	return all
}

func nextToken(sql string, at int) (t token) {
	for _, p := range tokenPatterns {
		if t.text = p.FindString(sql[at:]); t.text != "" {
			t.kind, t.from, t.to = p.kind, at, at+len(t.text)
			break
		}
	}
	if t.kind == stringToken || t.kind == nameToken {
		quote := t.text[len(t.text)-1:]
		t.text = strings.ReplaceAll(t.text[1:len(t.text)-1], quote+quote, quote)
	}
	if t.isName() {
		t.text = strings.ToLower(t.text)
	}
	return t
}
