package relation

import (
	"bytes"
	"fmt"
	"iter"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// A Go string may have any bytes, and encoding/json replaces those that are not UTF-8. Here such a byte becomes one of the escapes \udc80 to \udcff,
// which stand for no character, as in Python's surrogateescape. The functions that read JSON need text that json.Valid accepts.

const escapedBytes = 0xdc00

// AppendQuoted appends a JSON string.
func AppendQuoted(dst, text []byte) []byte {
	dst = append(dst, '"')
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == '"', r == '\\':
			dst = append(dst, '\\', text[0])
		case r == '\n':
			dst = append(dst, `\n`...)
		case r < ' ':
			dst = fmt.Appendf(dst, `\u%04x`, r)
		case r == utf8.RuneError && size == 1:
			dst = fmt.Appendf(dst, `\u%04x`, escapedBytes+int(text[0]))
		default:
			dst = append(dst, text[:size]...)
		}
		text = text[size:]
	}
	return append(dst, '"')
}

// Unquote returns the bytes of a JSON string, which may be a part of quoted. It fails for half of a surrogate pair that is no escaped byte.
func Unquote(quoted []byte) ([]byte, error) {
	rest := quoted[1 : len(quoted)-1]
	if bytes.IndexByte(rest, '\\') < 0 {
		return rest, nil
	}
	text := make([]byte, 0, len(rest))
	for {
		plain, escape, found := bytes.Cut(rest, []byte(`\`))
		if text = append(text, plain...); !found {
			return text, nil
		}
		if i := bytes.IndexByte([]byte(`"\/bfnrt`), escape[0]); i >= 0 {
			text, rest = append(text, "\"\\/\b\f\n\r\t"[i]), escape[1:]
			continue
		}
		r := hexRune(escape[1:])
		if rest = escape[5:]; bytes.HasPrefix(rest, []byte(`\u`)) {
			if pair := utf16.DecodeRune(r, hexRune(rest[2:])); pair != utf8.RuneError {
				r, rest = pair, rest[6:]
			}
		}
		switch {
		case r >= escapedBytes+utf8.RuneSelf && r <= escapedBytes+0xff:
			text = append(text, byte(r))
		case utf16.IsSurrogate(r):
			return nil, fmt.Errorf(`\u%04x is half of a character: write the whole character`, r)
		default:
			text = utf8.AppendRune(text, r)
		}
	}
}

func hexRune(digits []byte) rune {
	n, _ := strconv.ParseUint(string(digits[:4]), 16, 16)
	return rune(n)
}

// Members yields the quoted names and the values of a JSON object, or nil and the elements of an array.
func Members(container []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		var name []byte
		depth, from := 0, 1
		for i := 0; i < len(container); i++ {
			c := container[i]
			switch c {
			case '"':
				for i++; container[i] != '"'; i++ {
					if container[i] == '\\' {
						i++
					}
				}
			case '{', '[':
				depth++
			case '}', ']':
				depth--
			}
			switch {
			case depth == 1 && c == ':':
				name, from = bytes.TrimSpace(container[from:i]), i+1
			case depth == 1 && c == ',', depth == 0:
				if value := bytes.TrimSpace(container[from:i]); len(value) == 0 || !yield(name, value) || depth == 0 {
					return
				}
				from = i + 1
			}
		}
	}
}
