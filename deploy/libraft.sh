#!/bin/bash
# libraft.sh VERSION DIRECTORY SHA256...: unpacks the source of libraft into the directory, and keeps its
# archive there as source.tar.gz. If RAFT_ARCHIVE names a file or an address, the archive comes from there.
# Otherwise it comes from the first of these places that has it with one of the checksums:
#   1. deploy/, where weir's source archive has a copy, so that it builds without a network;
#   2. the repositories that apt uses, if one of them is Debian's and still has this version;
#   3. the library's authors.
set -eu
version=$1 directory=$2 checksums=${*:3}
upstream=https://github.com/cowsql/raft/archive/refs/tags/v$version.tar.gz

mkdir -p "$(dirname "$directory")"
work=$(mktemp -d "$directory.XXXXXX")
trap 'rm -rf "$work"' EXIT
archive=$work/source.tar.gz
failures=

copy() {
    cp -- "$1" "$archive"
}

download() {
    python3 -c 'import socket, sys, urllib.request
socket.setdefaulttimeout(30)
urllib.request.urlretrieve(*sys.argv[1:])' "$1" "$archive"
}

# apt knows the proxies and passwords of its repositories.
download_with_apt() {
    /usr/lib/apt/apt-helper -qq -o APT::Sandbox::User=root download-file "$1" "$archive"
}

# try FUNCTION PLACE
try() {
    local why
    rm -f "$archive"
    if ! why=$("$1" "$2" 2>&1); then
        why=$(grep -m 1 '^E: ' <<<"$why" || tail -n 1 <<<"$why")
    elif [[ " $checksums " != *" $(sha256sum <"$archive" | cut -d ' ' -f 1) "* ]]; then
        why="its checksum is none of those in deploy/libraft.mk"
    else
        return 0
    fi
    failures+=$(printf '\n  %s\n      %s' "$2" "$why" | sed -E 's,://[^/@ ]*@,://,g') # without passwords
    return 1
}

get_archive() {
    local repository
    case ${RAFT_ARCHIVE-} in
    *://*) try download "$RAFT_ARCHIVE"; return ;;
    ?*) try copy "$RAFT_ARCHIVE"; return ;;
    esac
    [ -e "deploy/raft-$version.tar.gz" ] && try copy "deploy/raft-$version.tar.gz" && return
    for repository in $(apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Component: main' 2>/dev/null |
        awk '!seen[$0]++'); do
        try download_with_apt "${repository}pool/main/r/raft/raft_$version.orig.tar.gz" && return
    done
    try download "$upstream"
}

if ! get_archive; then
    cat >&2 <<END
weir needs the source of libraft $version, and couldn't get it from:$failures
Get a copy of $upstream
and run make again with RAFT_ARCHIVE=FILE or RAFT_ARCHIVE=ADDRESS.
END
    exit 1
fi

tar -xzf "$archive" -C "$work" --strip-components=1 --no-same-owner
# This is all that weir needs of the library's configure script. "yes" is its default.
sed 's/@enable_v0@/yes/' "$work/include/raft.h.in" >"$work/include/raft.h"
chmod 755 "$work"
rm -rf "$directory"
mv "$work" "$directory"
