// Package fleetage encrypts backups with age. Writing needs only public keys. Only programs that import it link age.
//
// The states of groups are encrypted. What rotation and incremental backups need stays readable: the time, fleet and node of the backup,
// the names, types, sizes and configurations of the groups, and hashes of the public keys and of
// the states that have at least 1 MiB.
//
// # Tasks
//
//   - To encrypt scheduled backups, set the result of [ParseRecipients] as the Encrypter of fleet.Backups.
//   - To encrypt a single backup, call Node.Backup inside [Recipients.Encrypt].
//   - To restore, read the private keys with [ParseIdentities], and pass the reader from [Identities.Decrypt] to Node.Restore.
package fleetage

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// ErrEncrypted is the error of reading the states of an encrypted backup without a private key that fits.
var ErrEncrypted = backup.ErrEncrypted

// Recipients are public keys. The private key of any of them decrypts a backup.
type Recipients struct{ keys []age.Recipient }

var _ view.BackupEncrypter = (*Recipients)(nil)

// Identities are private keys.
type Identities struct{ keys []age.Identity }

// ParseRecipients reads public keys (age1...), one on each line. A # begins a comment.
func ParseRecipients(text []byte) (*Recipients, error) {
	//lint:ignore SA1019 The operator chooses the kind of key, and older versions of age-keygen make only X25519 keys.
	keys, err := parse(text, age.ParseRecipients, "public key (age1...): age-keygen -y prints that of a private key")
	if err != nil {
		return nil, err
	}
	r := &Recipients{keys}
	if _, err := r.seal(nil); err != nil {
		return nil, fmt.Errorf("the keys cannot be used together: %w", err)
	}
	return r, nil
}

// ParseIdentities reads private keys as age-keygen writes them.
func ParseIdentities(text []byte) (*Identities, error) {
	keys, err := parse(text, age.ParseIdentities, "private key (AGE-SECRET-KEY-...): give the file that age-keygen wrote, without a passphrase")
	if err != nil {
		return nil, err
	}
	return &Identities{keys}, nil
}

// parse never quotes a line, which may be a secret.
func parse[Key any](text []byte, parseLine func(io.Reader) ([]Key, error), want string) (keys []Key, err error) {
	if text, err = textfile.Decode(text); err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		if textfile.Skips(line) {
			continue
		}
		line, _, _ = strings.Cut(line, "#")
		key, err := parseLine(strings.NewReader(strings.TrimSpace(line)))
		if err != nil {
			return nil, fmt.Errorf("line %d is not an age %s", i+1, want)
		}
		keys = append(keys, key...)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("there is no age %s", want)
	}
	return keys, nil
}

// Encrypt calls write, which writes one backup, and writes that to w encrypted.
func (r *Recipients) Encrypt(w io.Writer, write func(io.Writer) error) error {
	return backup.Encrypt(w, r.seal, r.fingerprint(), write)
}

// fingerprint does not depend on the order of the keys.
func (r *Recipients) fingerprint() string {
	var keys []string
	for _, key := range r.keys {
		keys = append(keys, fmt.Sprint(key))
	}
	slices.Sort(keys)
	sum := sha256.Sum256([]byte(strings.Join(keys, " ")))
	return hex.EncodeToString(sum[:8])
}

func (r *Recipients) seal(plain []byte) ([]byte, error) {
	sealed, err := age.EncryptReader(bytes.NewReader(plain), r.keys...)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(sealed)
}

// Decrypt returns one backup as it was before it was encrypted. One that is not encrypted passes unchanged. Decrypt each backup of a
// chain by itself, and join them afterward.
func (i *Identities) Decrypt(r io.Reader) io.Reader { return backup.Decrypt(r, i.open) }

func (i *Identities) open(sealed []byte) ([]byte, error) {
	plain, err := age.Decrypt(bytes.NewReader(sealed), i.keys...)
	if _, other := errors.AsType[*age.NoIdentityMatchError](err); other {
		return nil, fmt.Errorf("%w for another key", ErrEncrypted)
	} else if err != nil {
		return nil, err
	}
	return io.ReadAll(plain)
}
