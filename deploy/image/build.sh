#!/bin/bash
# Builds build/weir-image.tar, an OCI archive, from the package in build/package and the Debian packages that it depends on. Needs root, but
# no container engine. `make image` runs this script.
set -eu
cd "$(dirname "$0")/../.."
deb=$(echo build/package/weir_*.deb)
version=$(dpkg-deb -f "$deb" Version)
work=$(mktemp -d build/image.XXXXXX)
export BUILDAH_ISOLATION=chroot TMPDIR=$PWD/$work
buildah() { command buildah --storage-driver vfs --root "$TMPDIR/storage" --runroot "$TMPDIR/run" "$@"; }
trap 'buildah umount --all >/dev/null; rm -rf "$work"' EXIT
container=$(buildah from scratch)
root=$(buildah mount "$container")

# Debian's essential packages with their licences but no other documents, the libraries that weir needs, the one
# for Kerberos, and netcat, which many health checks use.
uri=$(apt-get download --print-uris base-files 2>/dev/null) # 'MIRROR/pool/main/...
mirror=${uri%%/pool/*}
. /etc/os-release
needs=$(dpkg-deb -f "$deb" Depends | tr , '\n' | sed 's/ *[(|].*//; s/ //g' | grep -v systemd | paste -sd,)
unshare --mount mmdebstrap --quiet --variant=essential --include="$needs,libgssapi-krb5-2,netcat-openbsd" \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
    --dpkgopt='path-exclude=/usr/share/man/*' \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/info/*' \
    "$VERSION_CODENAME" "$root" ${mirror:+"${mirror#\'}"}

dpkg-deb -x "$deb" "$work/package"
install -d "$root/usr/share/doc/weir"
cp -r "$work"/package/usr/share/doc/weir/{copyright,NOTICE,licenses} "$root/usr/share/doc/weir"
cp -a "$work/package/usr/bin/." "$root/usr/bin/"
mkdir -p "$root/usr/lib/weir"
cp -a "$work/package/usr/lib/weir/bin" "$root/usr/lib/weir/bin"
deploy/image/layout.sh "$root"
rm -rf "$root"/var/{lib/apt,cache,log}/* "$root"/dev/*

buildah config --user appuser --workingdir / --cmd /etc/kafka/docker/run --port 9092 \
    --env PATH=/usr/bin:/bin:/opt/kafka/bin --volume /var/lib/kafka/data --volume /mnt/shared/config --volume /etc/kafka/secrets \
    --label org.opencontainers.image.title=weir --label "org.opencontainers.image.version=$version" "$container"
buildah commit --quiet "$container" weir >/dev/null
buildah push --quiet weir "oci:$work/image:weir:$version"
# Older versions of Docker load an archive only if it has this file, and newer ones write it, too.
python3 - "$work/image" "weir:$version" <<'PY'
import json, sys
top, name = sys.argv[1:]
def blob(of):
    return "blobs/" + of["digest"].replace(":", "/")
def read(path):
    with open(f"{top}/{path}") as f:
        return json.load(f)
image = read(blob(read("index.json")["manifests"][0]))
with open(f"{top}/manifest.json", "w") as f:
    json.dump([{"Config": blob(image["config"]), "RepoTags": [name], "Layers": [blob(layer) for layer in image["layers"]]}], f)
PY
tar -C "$work/image" -cf build/weir-image.tar blobs index.json manifest.json oci-layout
echo "build/weir-image.tar: $(($(stat -c %s build/weir-image.tar) / 1000000)) MB. To load it: docker load -i build/weir-image.tar"
