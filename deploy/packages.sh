#!/bin/sh
# Installs those of the named Debian packages that are missing. Prints nothing if all are installed.
# On a system without apt it only names them, and the step that needs one of them will fail.
set -eu
[ $# != 0 ] || exit 0
if ! command -v apt-get >/dev/null; then
    echo "This system has no apt, so make installs nothing. It needs what these Debian packages contain: $*" >&2
    exit 0
fi

missing=
for package in "$@"; do
    case $(dpkg-query -W -f '${Status}' "$package" 2>/dev/null) in
    *" ok installed"*) ;;
    *) missing="$missing $package" ;;
    esac
done
[ -n "$missing" ] || exit 0

sudo=
if [ "$(id -u)" != 0 ]; then
    sudo=sudo
    command -v sudo >/dev/null || { echo "these packages are missing, and there is no sudo:$missing" >&2; exit 1; }
fi
echo "apt-get will install these packages${sudo:+, with sudo}:$missing"
$sudo apt-get update -q >/dev/null
# shellcheck disable=SC2086 # words on purpose
$sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $missing >/dev/null
