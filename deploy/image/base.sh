#!/bin/bash
# base.sh ARCHIVE.tar: makes the files of a base image like debian:13-slim, from the mirror that apt uses. So a release and the tests need
# no registry. Needs root.
set -eu
uri=$(apt-get download --print-uris base-files 2>/dev/null) || true # 'MIRROR/pool/main/...
mirror=${uri%%/pool/*}
# Given one mirror, mmdebstrap would leave out Debian's security fixes.
security=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian-Security' | head -n 1)
if [ -n "$mirror" ] && [ -z "$security" ]; then
    echo "apt has no source of Debian's security fixes, which the image needs. Add one, and run apt-get update." >&2
    exit 1
fi
mkdir -p "$(dirname "$1")"
unshare --mount mmdebstrap --quiet --variant=minbase \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
    --dpkgopt='path-exclude=/usr/share/man/*' \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/info/*' --dpkgopt=force-unsafe-io \
    trixie "$1" ${mirror:+"${mirror#\'}" "deb $security trixie-security main"}
