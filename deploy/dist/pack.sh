#!/bin/bash
# pack.sh DIRECTORY ARCHIVE.tar.gz: the same files and the same commit give the same bytes, whoever packs them.
set -euo pipefail
tar -C "$(dirname "$1")" --sort=name --mtime="@$(git log -1 --format=%ct)" --owner=0 --group=0 --numeric-owner \
    --mode=u+w,go=rX -c "$(basename "$1")" | gzip -n >"$2"
