package view

import (
	"context"
	"io"
)

// A BackupStore is a folder of backups outside the file system. Package fleets3 has one. Names have no slash.
type BackupStore interface {
	// Write stores what write writes. The object appears whole, and only if write returns nil. If the name is taken, the error is fs.ErrExist.
	Write(ctx context.Context, name string, write func(io.Writer) error) error
	// Open reads an object. If there is none, the error is fs.ErrNotExist.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the sizes of all objects, by name.
	List(ctx context.Context) (map[string]int64, error)
	// Remove removes an object, if it exists.
	Remove(ctx context.Context, name string) error
	// Clean removes what interrupted writes have left. abandoned reports whether nobody can be writing a name now.
	Clean(ctx context.Context, abandoned func(name string) bool) error
	// String names the folder in messages.
	String() string
}

// A BackupEncrypter encrypts backups. Package fleetage has one.
type BackupEncrypter interface {
	// Encrypt calls write, which writes one backup, and writes that to w encrypted.
	Encrypt(w io.Writer, write func(io.Writer) error) error
}
