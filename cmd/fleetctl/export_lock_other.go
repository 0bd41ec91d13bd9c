//go:build !unix

package main

import "os"

// tryLock fails, since Windows cannot lock a directory. So the directory of an export that was killed stays.
func tryLock(*os.File) bool { return false }
