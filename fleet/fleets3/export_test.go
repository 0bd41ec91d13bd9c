package fleets3

import "net/http"

// SendTo replaces the network of a store.
func (s *Store) SendTo(server http.RoundTripper) { s.transport.next = server }

// MaxBytes returns the size of the largest object that a store can write.
func (s *Store) MaxBytes() int64 { return int64(s.partBytes) * maxParts }

// ParseCredentials returns the access key and the secret key in the text of a credentials file.
func ParseCredentials(text, profile string) (access, secret string, err error) {
	keys, err := parseCredentials(text, profile)
	return keys.AccessKeyID, keys.SecretAccessKey, err
}
