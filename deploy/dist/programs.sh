#!/bin/bash
# programs.sh ARCHIVE.tar.gz PROGRAM...: packs the programs with every library that they load except glibc, and
# with the documents of the package in build/package. The programs must have been linked with relocate.c.
# Libraries and their licences come from this system's Debian packages. `make dist` runs this script.
set -euo pipefail
archive=$1
shift
work=$(mktemp -d build/programs.XXXXXX)
trap 'rm -rf "$work"' EXIT
top=$work/$(basename "$archive" .tar.gz)
system=/usr/lib/$(dpkg-architecture -q DEB_HOST_MULTIARCH)

# What is loaded while a program runs, and so isn't listed by ldd: Kerberos, the way of librdkafka to Kerberos,
# libcurl, and the ciphers of old PKCS#12 files.
modules=(libgssapi_krb5.so.2 sasl2/libgssapiv2.so libcurl.so.4 ossl-modules/legacy.so)

# dpkg knows a file in /usr/lib by that path or by its old one in /lib.
package_of() {
    local path
    path=$(realpath "$1")
    dpkg-query -S "$path" 2>/dev/null || dpkg-query -S "${path#/usr}"
}

# bundle FILE PLACE_IN_LIB
bundle() {
    local package
    package=$(package_of "$1" | sed 's/: .*//')
    [ "${package%:*}" != libc6 ] || return 0
    install -D -m 644 "$1" "$top/lib/$2"
    install -D -m 644 "/usr/share/doc/${package%:*}/copyright" "$top/licenses/libraries/${package%:*}"
    dpkg-query -W -f "lib/$2\t\${Package}\t\${source:Package} \${source:Version}\n" "$package" >>"$work/list"
}

dpkg-deb -x build/package/weir_*.deb "$work/package"
install -D -t "$top/bin" "$@"
for script in "$work"/package/usr/lib/weir/bin/*; do
    ln -s weir "$top/bin/${script##*/}"
done
cp -r README.md CHANGELOG.md LICENSE NOTICE "$work"/package/usr/share/{doc/weir/{docs,licenses},weir/monitoring,man} "$top"

for module in "${modules[@]}"; do
    bundle "$system/$module" "$module"
done
ldd "$@" "${modules[@]/#/$system/}" | awk '$2 == "=>" { print $1, $3 }' | sort -u | while read -r name path; do
    [ -e "$top/lib/$name" ] || bundle "$path" "$name"
done

# Debian's copyright files refer to the texts of common licences.
grep -ohE '/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' "$top"/licenses/libraries/* | sort -u |
    xargs cp -t "$top/licenses"
{
    echo "The libraries in lib/ are unchanged files of Debian $(cat /etc/debian_version). The copyright notice and the"
    echo "licence of each are in libraries/PACKAGE. What those files name in /usr/share/common-licenses is here, too."
    echo "Debian publishes the source of each: \`apt-get source NAME=VERSION\`."
    echo
    { printf 'file\tpackage\tname and version of the source\n'; sort "$work/list"; } | expand -t 32,64
} >"$top/licenses/README"

deploy/dist/pack.sh "$top" "$archive"
