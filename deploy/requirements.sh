#!/bin/sh
# requirements.sh MODULE...: fails and names what is missing, unless the system has the programs that build weir,
# an HTTP parser, and these modules of pkg-config. The Makefile sets CC, STANDARD, CPPFLAGS, AR and PKG_CONFIG.
set -u

programs=
for program in "${CC%% *}" "${AR%% *}" "${PKG_CONFIG%% *}" python3 protoc-c lemon; do
    command -v "$program" >/dev/null || programs="$programs $program"
done
if command -v "${CC%% *}" >/dev/null && ! $CC "$STANDARD" -E -x c /dev/null >/dev/null 2>&1; then
    echo "weir can't be built, because $CC doesn't know C23. Set CC to GCC 16 or to clang 22." >&2
    exit 1
fi

libraries=
for module in "$@"; do
    case $module in
    libssl | libcrypto) wanted="$module >= 3" ;;
    libcurl) wanted="$module >= 7.77" ;;
    *) wanted=$module ;;
    esac
    $PKG_CONFIG --cflags --libs "$wanted" >/dev/null 2>&1 || libraries="${libraries:+$libraries,} $wanted"
done
$PKG_CONFIG --exists libllhttp 2>/dev/null || echo '#include <http_parser.h>' | $CC $CPPFLAGS -E -x c - >/dev/null 2>&1 ||
    libraries="${libraries:+$libraries,} libllhttp (or http-parser)"

[ -n "$programs$libraries" ] || exit 0
{
    echo "weir can't be built, because this system lacks"
    [ -z "$programs" ] || echo "  these programs:$programs"
    [ -z "$libraries" ] || echo "  these libraries or their headers, as pkg-config names them:$libraries"
    if command -v apt-get >/dev/null; then
        echo "\`make build-packages\` installs them."
    else
        echo "Install them with the system's package manager. Headers are often in packages named *-devel or *-dev."
        echo "If a library is in an unusual place, add the folder of its .pc file to PKG_CONFIG_PATH."
    fi
} >&2
exit 1
