package credentials

import (
	"bytes"
	"encoding/pem"
	"fmt"
)

// checkWhole refuses to replace the whole contents of a file with truncated ones, because peers would then refuse this node, or it would
// refuse them. Without better contents to keep, it only warns: the missing certificate may not be needed, and renewals must still work.
func (c *Certificate) checkWhole(file string, used, next []byte) error {
	if !isTruncated(next) {
		return nil
	}
	if len(used) > 0 && !isTruncated(used) || wholeBlocks(next) < wholeBlocks(used) {
		return fmt.Errorf("%s has an incomplete certificate: copy the whole file again", file)
	}
	if !bytes.Equal(used, next) {
		c.log.Warn("a file has an incomplete certificate, which is ignored: copy the whole file again", "file", file)
	}
	return nil
}

// isTruncated reports whether more PEM blocks begin in a text than can be decoded. Go's parsers skip such blocks silently.
func isTruncated(text []byte) bool {
	marker, begun := []byte("-----BEGIN "), 0
	for line := range bytes.Lines(text) {
		if bytes.HasPrefix(line, marker) || bytes.HasPrefix(marker, line) {
			begun++
		}
	}
	return begun > wholeBlocks(text)
}

func wholeBlocks(text []byte) (n int) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		n++
	}
	return n
}
