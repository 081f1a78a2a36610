#!/bin/bash
# run.sh BUILD SECONDS NAME...: first the canaries, whose planted bugs must be found, then every target for its share of the time.
# What a target finds stays in BUILD/found, the inputs worth keeping in BUILD/corpus.
build=$1 seconds=$2
shift 2
mkdir -p "$build/found" "$build/canary"

for canary in "${@/#/$build/canary_}"; do
    name=$(basename "$canary")
    (ulimit -t 60 && exec "$canary" -max_len=4096 -artifact_prefix="$build/canary/$name-") >"$build/canary/$name.log" 2>&1
    if ! grep -qE 'heap-buffer-overflow|assertion failed' "$build/canary/$name.log"; then
        echo "$name: the planted bug was NOT found in 60 s of processor time"
        exit 1
    fi
    echo "$name: the planted bug was found"
done

targets=("${@/#/$build/fuzz_}")
share=$((seconds / ${#targets[@]}))
passed=0 failed=0
for target in "${targets[@]}"; do
    name=$(basename "$target")
    mkdir -p "$build/corpus/$name"
    # A decoder runs on the main stack, which gets the size of a loop's. An input of fuzz_requests runs a whole cluster.
    # It reaches so much code that libFuzzer's "entropic" choice of inputs would take 40 % of the time.
    flags=(-timeout=10)
    [ "$name" = fuzz_requests ] && flags=(-timeout=60 -entropic=0)
    if (ulimit -s 256 && exec "$target" -max_total_time=$((share > 0 ? share : 1)) -max_len=4096 -rss_limit_mb=1024 \
        "${flags[@]}" -artifact_prefix="$build/found/$name-" "$build/corpus/$name") >"$build/found/$name.log" 2>&1; then
        passed=$((passed + 1))
        grep -E '^Done' "$build/found/$name.log" | sed "s/^/$name: /"
    else
        failed=$((failed + 1))
        tail -30 "$build/found/$name.log"
    fi
done
echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
