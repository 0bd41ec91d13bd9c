package main

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strconv"
	"strings"
)

// The web server does all of this, not the objects. The arguments of commands are stored in the log, so they must have no password and no token.

// iterations is the cost of a new hash. Each hash stores its own, so it can be raised.
var iterations = 600_000

// hashPassword returns ITERATIONS$SALT$KEY, for PBKDF2 with HMAC-SHA256.
func hashPassword(password, salt string, iterations int) (string, error) {
	key, err := pbkdf2.Key(sha256.New, password, []byte(salt), iterations, sha256.Size)
	return fmt.Sprintf("%d$%s$%x", iterations, salt, key), err
}

// protect replaces a password with its hash. password may be nil.
func protect(password *string) (err error) {
	if password == nil {
		return nil
	}
	if err = checkLength("password", *password, 8, 256); err == nil {
		*password, err = hashPassword(*password, rand.Text(), iterations)
	}
	return err
}

// passwordMatches takes as long for the empty hash of an unknown user as for a real one.
func passwordMatches(password, hash string) bool {
	cost, salt := iterations, rand.Text()
	if parts := strings.Split(hash, "$"); len(parts) == 3 {
		cost, _ = strconv.Atoi(parts[0])
		salt = parts[1]
	}
	again, err := hashPassword(password, salt, cost)
	return err == nil && subtle.ConstantTimeCompare([]byte(again), []byte(hash)) == 1
}

// digest is what is stored of a token, so that a backup or an export lets nobody log in.
func digest(token string) string {
	if token == "" {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(token)))
}
