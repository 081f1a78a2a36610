# Counts checks, for tests that are shell scripts: `check NAME COMMAND...` for each of them, and `checks_end` as the last command.
passed=0 failed=0
check() { # NAME COMMAND...
    if "${@:2}"; then
        echo "$1: passed"
        passed=$((passed + 1))
    else
        echo "FAIL $1"
        failed=$((failed + 1))
    fi
}
within() { # SECONDS COMMAND...: repeats the command until it succeeds
    local until=$((SECONDS + $1))
    until "${@:2}"; do
        [ $SECONDS -lt $until ] || return 1
        sleep 0.1
    done
}
checks_end() {
    echo "$passed passed, $failed failed"
    [ $failed = 0 ]
}
