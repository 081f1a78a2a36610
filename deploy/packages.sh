#!/bin/sh
# Installs those of the named Debian packages that are missing. Prints nothing if all are installed.
#
# weir needs libraft 0.22.1, which Debian 13 has. On other releases this script downloads that package from the configured Debian mirror and
# unpacks it into build/libraft-0.22.1, where the Makefile looks first. It doesn't install it, so the system's own libraft stays.
set -eu

raft=build/libraft-0.22.1

# False if libraft-dev is to be installed like any other package, or if apt doesn't know any package yet.
unpack_libraft() {
    [ ! -e $raft/libraft.a ] || return 0
    uri=$(apt-get download --print-uris libraft-dev 2>/dev/null | cut -d"'" -f2)
    case $uri in
    '' | */libraft-dev_0.22.1-*) return 1 ;;
    *_amd64.deb) sum=4f8e634ae8a32967fc5e8d53b33606be9b3cf2677de6871dc6f2e1a91213b900 ;;
    *_arm64.deb) sum=b1839b811ed225e06f6a688cb8b762c5c390f72e067fe757e6b388363153812c ;;
    *) echo "weir needs libraft 0.22.1, and there is no known package of it for this architecture" >&2; exit 1 ;;
    esac
    uri=${uri%/*}/libraft-dev_0.22.1-1%2bb1_${uri##*_}
    echo "unpacking Debian 13's libraft-dev into $raft"
    rm -rf $raft && mkdir -p $raft/package &&
        /usr/lib/apt/apt-helper -o APT::Sandbox::User=root download-file "$uri" $raft/package.deb "SHA256:$sum" \
            >/dev/null &&
        dpkg-deb -x $raft/package.deb $raft/package &&
        mv $raft/package/usr/include/* $raft/package/usr/lib/*/libraft.a $raft/ && rm -r $raft/package || {
        echo "weir needs libraft 0.22.1, which could not be fetched from $uri" >&2
        exit 1
    }
}

find_missing() {
    missing=
    for package in "$@"; do
        status=$(dpkg-query -W -f '${Status} ${Version}' "$package" 2>/dev/null || true)
        case "$package $status" in
        "libraft-dev install ok installed 0.22.1-"*) ;;
        "libraft-dev "*) unpack_libraft || missing="$missing $package" ;;
        *" install ok installed "*) ;;
        *) missing="$missing $package" ;;
        esac
    done
}

find_missing "$@"
[ -n "$missing" ] || exit 0
sudo=
if [ "$(id -u)" != 0 ]; then
    sudo=sudo
    command -v sudo >/dev/null || { echo "these packages are missing, and there is no sudo:$missing" >&2; exit 1; }
fi
echo "apt-get will install these packages${sudo:+, with sudo}:$missing"
$sudo apt-get update -q >/dev/null
find_missing "$@" # apt knows now which libraft the distribution has
[ -n "$missing" ] || exit 0
# shellcheck disable=SC2086 # words on purpose
$sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $missing >/dev/null
