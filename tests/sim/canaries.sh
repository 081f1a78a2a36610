#!/bin/bash
# Each row of canaries.def: one line of the product is replaced in a copy, its object rebuilt, the simulator relinked, and
# some seed must fail. A line that doesn't occur exactly once fails; `check` as an argument looks at nothing else, a name
# runs that one alone. V=opt is faster, without sanitizers. With the scenario `unit`, the unit test that the row names must fail instead.
# V=fuzz runs the rows with the scenario `fuzz`, and only those: fuzz_requests must find each from an empty corpus.
set -euo pipefail
cd "$(dirname "$0")/../.."
only=${1:-}
v=${V:-asan}
out=build/$v/canary
failed=0
compiler=$([ "$v" = fuzz ] && echo clang || echo gcc)
mkdir -p $out

build() { # file, copy, program
    local object=build/$v/${1%.c}.o make="make --no-print-directory V=$v CC=$compiler -n"
    local cc ld
    cc=$($make -W "$1" "$object" | grep -o "$compiler .* -c .*" | head -1)
    ld=$($make -W "build/$v/libweir.a" "build/$v/$3" | grep -o "$compiler .* -o build/$v/$3 .*" | head -1)
    cc=${cc/-c $1/-c $2}
    eval "${cc/-o $object/-o $out/canary.o} -iquote $(dirname "$1") -MF $out/canary.d"
    # Before the archive: what the canary defines isn't looked for there.
    ld=${ld/-o build\/$v\/$3/-o $out\/$3}
    eval "${ld/build\/$v\/libweir.a/$out\/canary.o build\/$v\/libweir.a}"
}

while IFS=$'\t' read -r name file line with scenario seeds; do
    [[ $name == \#* || -z $name ]] && continue
    [[ -n $only && $only != check && $only != "$name" ]] && continue
    if [ "$(grep -Fxc -- "$line" "$file")" != 1 ]; then
        echo "FAIL canary $name: its line doesn't occur exactly once in $file"
        failed=1
        continue
    fi
    [ "$only" = check ] && continue
    [[ $scenario == fuzz && $v != fuzz || $scenario != fuzz && $v == fuzz ]] && continue
    LINE=$line WITH=$with awk '$0 == ENVIRON["LINE"] {print ENVIRON["WITH"]; next} {print}' "$file" >$out/canary.c
    if [ "$scenario" = fuzz ]; then
        build "$file" $out/canary.c fuzz_requests
        SECONDS=0
        if $out/fuzz_requests -max_total_time="$seeds" -max_len=4096 -entropic=0 -artifact_prefix=$out/ >$out/log 2>&1; then
            echo "FAIL canary $name: not caught within $seeds s"
            failed=1
        else
            echo "caught $name: after $SECONDS s ($(grep -m1 -E '^SUMMARY|assertion' $out/log | cut -c1-150))"
        fi
        continue
    fi
    if [ "$scenario" = unit ]; then
        build "$file" $out/canary.c unit
        if $out/unit "$seeds" >$out/log 2>&1; then
            echo "FAIL canary $name: not caught by $seeds"
            failed=1
        else
            echo "caught $name: $seeds"
        fi
        continue
    fi
    build "$file" $out/canary.c sim
    caught=
    for ((seed = 1; seed <= seeds && ! ${#caught}; seed += 10)); do
        $out/sim 10 $seed "$scenario" >$out/log 2>&1 || caught=$(grep -m1 -o "^FAIL $scenario, seed [0-9]*" $out/log || true)
    done
    if [ -n "$caught" ]; then
        echo "caught $name: ${caught#FAIL } ($(grep -m1 -E 'judge:|assertion' $out/log | cut -c1-100))"
    else
        echo "FAIL canary $name: not caught within $seeds seeds"
        failed=1
    fi
done < <(sed 's/ | /\t/g' tests/sim/canaries.def)
exit $failed
