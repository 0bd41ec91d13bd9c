// Package saved writes a text in the ways in which editors and shells save it, for tests of code that reads files.
package saved

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Forms returns files with the same text, by the name of their form. The text has LF at the ends of its lines.
func Forms(text string) map[string]string {
	const bom = "\ufeff"
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"plain": text, "crlf": windows, "cr": strings.ReplaceAll(text, "\n", "\r"),
		"bom": bom + windows, "bom-twice": bom + bom + text, "joined": bom + strings.Replace(text, "\n", "\n"+bom, 1),
		"utf-16le": UTF16(bom+windows, binary.LittleEndian), "utf-16be": UTF16(bom+text, binary.BigEndian),
		"utf-16le-unmarked": UTF16(text, binary.LittleEndian), "utf-16be-unmarked": UTF16(text, binary.BigEndian),
	}
}

// UTF16 encodes a text. It adds no byte order mark.
func UTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}
