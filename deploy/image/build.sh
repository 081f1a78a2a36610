#!/bin/bash
# build.sh BASE.tar VERSION: builds the Dockerfile on the files of BASE.tar, into the OCI archive build/weir-image.tar. Needs root, but no
# container engine. `make image` runs this script.
set -eu
base=$1 version=$2
work=$(mktemp -d build/image.XXXXXX)
export BUILDAH_ISOLATION=chroot TMPDIR=$PWD/$work
buildah() { command buildah --storage-driver vfs --root "$TMPDIR/storage" --runroot "$TMPDIR/run" "$@"; }
trap 'rm -rf "$work"' EXIT

container=$(buildah from scratch)
buildah add --quiet "$container" "$base" /
buildah commit --quiet --rm "$container" base >/dev/null
buildah build --pull-never --build-arg BASE=base --label "org.opencontainers.image.version=$version" --tag weir .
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
