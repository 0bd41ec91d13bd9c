// Package wal is the append-only log that all replicas of a node share.
//
// It owns the files in its folder. It stores members (a group and a number within it)
// with their entries, their state, and the index at which their log begins. It does not
// know the rules of Raft.
//
// What it promises:
//
//  1. When the done function of a batch is called with nil, this batch and all
//     batches submitted before it are durable.
//  2. A batch is atomic: after a crash either all of its records exist or none.
//     Batches survive in the order of submission, without gaps.
//  3. Done functions run in the order of submission, on one goroutine.
//  4. Durable data that can no longer be read is reported as ErrCorrupt, with
//     segment, offset and remedy, by Open or by the call that reads it. It is never
//     cut. Only a write that was never reported as durable is cut.
//  5. A failed write or sync is never retried: every later call returns ErrFailed.
//     Open the log again to find out what is on the disk.
//  6. A full disk loses nothing. Full reports it while there is still a reserve.
//
// What callers must do:
//
//  1. Open the log, then call Members and Load, and read with Entries.
//  2. Fill a batch from one goroutine and pass it to Submit, which then owns it. If
//     Submit refuses the batch, submit it again or Discard it.
//  3. Write to a given member from one goroutine at a time, and submit its batches in
//     the order in which they were filled.
//  4. Compact a member only after a snapshot of the compacted entries is durable.
//  5. Close the log after the last Submit.
//
// Normally a log runs two goroutines, one that writes and one that manages segments. With
// Options.Manual it has no goroutines, timers, clock or randomness, and the caller drives
// it from one goroutine:
//
//  1. Call Turn until it reports that nothing was done. Done functions run in it.
//  2. Call it again after a Submit (Manual.Wake reports when), and at the time that Due returns.
//  3. To simulate a disk that hangs, do not call Turn. Package crashfs simulates faults and
//     crashes: abandon the log without Close.
//
// Its behavior is then determined by these calls, by the results of Manual and FS, and by
// the checkpoints.
//
// DESIGN.md describes the format, and what each crash leaves behind.
package wal
