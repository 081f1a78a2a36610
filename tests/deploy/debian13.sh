#!/bin/bash
# In a fresh Debian 13, a user with sudo builds the package, types the README's first command, `make run`, and then the commands that it
# prints. mmdebstrap makes this Debian in build/debian13 and runs the tests in it (`debian13.sh inside`). It stays there for package.sh.
cd "$(dirname "$0")/.." || exit 1

if [ "$1" != inside ]; then
    rm -rf build/debian13 && mkdir -p build/debian13
    uri=$(apt-get download --print-uris base-files 2>/dev/null) # 'MIRROR/pool/main/...
    mirror=${uri%%/pool/*}
    mmdebstrap --variant=apt --include=make,passwd,sudo,systemd-sysv,dbus --format=directory \
        --customize-hook='upload /etc/hosts /etc/hosts' \
        --customize-hook='chroot "$1" useradd --create-home --shell /bin/bash user' \
        --customize-hook='echo "user ALL=(ALL) NOPASSWD: ALL" >"$1/etc/sudoers.d/user"' \
        --customize-hook='git ls-files -coz --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x -C "$1/srv" --one-top-level=weir' \
        --customize-hook='chroot "$1" chown -R user: /srv/weir' \
        --customize-hook='chroot "$1" su - user /srv/weir/tests/debian13.sh inside' \
        trixie build/debian13 ${mirror:+"${mirror#\'}"}
    exit
fi

. tests/checks.sh
consumes_the_record() {
    [ "$(timeout 60 bash -c "$consume --max-messages 1")" = "a first record" ]
}

check "make deb" make deb

# V=deb: it starts the program that was built for the package, to save time.
set -m # make run gets a process group of its own, which Ctrl-C reaches as a whole
coproc make run V=deb PORT=0 2>&1
while read -r line; do
    echo "$line"
    case $line in
    *"./weir topics "*) create=$line ;;
    *"./weir produce "*) produce=$line ;;
    *"./weir consume "*) consume=$line ;;
    Ctrl-C*) break ;;
    esac
done <&"${COPROC[0]}"
check "make run" [ -n "$consume" ]
check "create a topic" bash -c "${create:-false}"
check "produce" bash -c "${produce:-false}"
check "consume" consumes_the_record
[ -z "$COPROC_PID" ] || kill -INT -- "-$COPROC_PID"
wait
checks_end
