#!/bin/sh
# Usage: record.sh COMMIT N
# Writes testdata/COMMIT.trace with the code of that commit and the first N schedulers. After a release, add a scheduler
# that uses the new features of the SDK, run this script, and add the commit to TestReleasedRecordings.
set -eu
cd "$(dirname "$0")"
here=$PWD
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git -C "$(git rev-parse --show-toplevel)" archive "$1" go.mod go.sum actors messages | tar -x -C "$source"
mkdir "$source/recorder"
cp record_test.go cluster_test.go "$source/recorder"
for n in $(seq "$2"); do
	cp "scheduler${n}_test.go" "$source/recorder"
done
cd "$source"
go test -vet=off ./recorder -record="$here/testdata/$1.trace"
