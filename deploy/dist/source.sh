#!/bin/bash
# source.sh ARCHIVE.tar.gz RAFT_DIRECTORY: packs the files that git tracks, the texts of the licences, and the
# source of libraft, so that the archive builds without a network. `make dist` runs this script.
set -euo pipefail
archive=$1 raft=$2
name=$(basename "$archive" .tar.gz)
work=$(mktemp -d build/source.XXXXXX)
trap 'rm -rf "$work"' EXIT

mkdir "$work/$name"
git ls-files -z | xargs -0 cp --parents --no-dereference -t "$work/$name"
cp -r build/licenses "$work/$name/licenses"
cp "$raft/source.tar.gz" "$work/$name/deploy/$(basename "$raft").tar.gz"
deploy/dist/pack.sh "$work/$name" "$archive"
