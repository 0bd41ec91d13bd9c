package main

import "testing"

// The measurement itself checks the groups after the repair and after the restore.
func TestCatalog(t *testing.T) {
	r := bench(t, "catalog", "--processes", "11", "--groups", "5000", "--used", "50", "--rest", "0s")
	positive(t, r, "heap_with_used_mb", "heap_with_all_mb")
	positive(t, r["seconds"].(map[string]any), "failover", "restart", "new_voter", "restore")
}
