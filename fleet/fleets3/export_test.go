package fleets3

import (
	"net/http"

	"github.com/minio/minio-go/v7"
)

// SendTo replaces the network of a store.
func (s *Store) SendTo(server http.RoundTripper) { s.transport.next = server }

// MaxBytes returns the size of the largest object that a store can write.
func (s *Store) MaxBytes() int64 { return int64(s.partBytes()) * maxParts }

// WriteAfterLastPart returns the error of an upload that has used all its parts and gets more data.
func (s *Store) WriteAfterLastPart() error {
	u := &upload{store: s, partBytes: s.partBytes(), size: s.MaxBytes(), parts: make([]minio.CompletePart, maxParts)}
	u.filling = &part{size: u.partBytes}
	_, err := u.Write([]byte{1})
	return err
}

// ParseCredentials returns the access key and the secret key in the text of a credentials file.
func ParseCredentials(text, profile string) (access, secret string, err error) {
	keys, err := parseCredentials(text, profile)
	return keys.AccessKeyID, keys.SecretAccessKey, err
}
