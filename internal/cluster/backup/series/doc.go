// Package series writes, keeps and finds the files of continuous backups. See ../CONTINUOUS.md for the design.
//
// A series has the files of one history of one fleet. A file is never changed, and its name says when it was made and
// what it is based on, so a listing is all that choosing a point or removing old files needs.
//
//	name.go       the name of a file
//	listing.go    the chains and points that a listing shows
//	retention.go  which files may be removed
//	plan.go       when to write what, on which parent
//	record.go     which node writes, and what it tells the others
//	status.go     what doctor says
//	writer.go     carries out the decisions of the files above, which do no I/O and read no clock
//	upload.go     buffers and stores one file
//	dir.go        a directory as a store
//	join.go       reads a chain as one stream
package series
