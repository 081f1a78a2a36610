#!/bin/bash
# machine_files.sh DEB: if build/debian12.tar doesn't exist, creates it: a Debian 12 with systemd and the packages that DEB depends on.
cd "$(dirname "$0")/.." || exit 1
files=$PWD/build/debian12.tar
[ ! -e "$files" ] || exit 0
uri=$(apt-get download --print-uris base-files 2>/dev/null) # 'MIRROR/pool/main/...
mirror=${uri%%/pool/*}
needs=$(dpkg-deb -f "$1" Depends | sed 's/ *([^)]*)//g; s/ *|[^,]*//g; s/ //g')
TMPDIR=$PWD/build unshare --mount mmdebstrap --format=tar --variant=minbase \
    --include="systemd,systemd-sysv,dbus,$needs" bookworm "$files.new" ${mirror:+"${mirror#\'}"} && mv "$files.new" "$files"
