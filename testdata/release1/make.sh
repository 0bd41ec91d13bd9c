#!/bin/sh
# Made fleet.tar.gz, expected.json and catalog.jsonl.gz with the code of release 1. Run it from the root of the repository.
# The files in git are never made again: this shows how they came about.
set -eu
here=$PWD/testdata/release1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git archive 4358b9c0 | tar -x -C "$work"
cp -r "$here/write" "$here/catalog" "$work"
(cd "$work" && go run ./catalog) | gzip -9n >"$here/catalog.jsonl.gz"
sed 's/^package migrate_test/package main/' fleet/migrate/types_test.go >"$work/write/types.go"
(cd "$work" && go build -o writer ./write)
status=0
"$work/writer" "$work/data" "$here/expected.json" || status=$?
test $status = 137 # it ends with kill -9
tar -C "$work/data" --sort=name --owner=0 --group=0 --numeric-owner -c n0 n1 n2 n3 | gzip -9n >"$here/fleet.tar.gz"
