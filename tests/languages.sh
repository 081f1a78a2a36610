#!/bin/sh
# Fails if a language of the tests is missing or too old, and names each of them. docs/contributing.md lists the versions.
cd "$(dirname "$0")/.." || exit 1

failed=0
# need NAME VERSION COMMAND...: the first version number in the command's output must be VERSION or higher.
need() {
    name=$1 wanted=$2
    shift 2
    found=$("$@" 2>/dev/null | grep -Eo '[0-9]{2,}(\.[0-9]+)*|[0-9](\.[0-9]+)+' | head -n 1)
    if ! printf '%s\n' "$wanted" "${found:-0}" | sort -C -V; then
        echo "The tests need $name $wanted, but \`$1\` on the PATH is ${found:-missing}." >&2
        failed=1
    fi
}

python=$(cat .python-version)
need Python "$python" "python$python" --version
need Go 1.27 go version
need Java 25 javac --version
need Maven 3.10 mvn --batch-mode --version
need Node.js 26 node --version
need npm 11 npm --version

[ $failed = 0 ] || echo "Debian's packages of these are too old, so make doesn't install them. \`make test\` needs none of them." >&2
exit $failed
