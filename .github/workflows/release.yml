# Builds and tests all packages for a tag, and publishes those that PUBLISH in packages/names lists: none, until the owner has chosen the names.
# Started by hand, it publishes nothing. This workflow has never run. docs/publishing.md is its manual.
name: release

on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  # Its outputs are the names of packages/names. `publish` lists where this run may publish.
  plan:
    runs-on: ubuntu-24.04
    outputs:
      publish: ${{ steps.plan.outputs.publish }}
      version: ${{ steps.plan.outputs.version }}
      image: ${{ steps.plan.outputs.image }}
      registry: ${{ steps.plan.outputs.registry }}
      tap: ${{ steps.plan.outputs.tap }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: plan
        env:
          TAG: ${{ github.event_name == 'push' && github.ref_name || '' }}
        run: packages/publishing.py "${GITHUB_SERVER_URL#https://}/$GITHUB_REPOSITORY" "$TAG" >>"$GITHUB_OUTPUT"

  # ---- building ----

  # The .deb and the image use Debian's libraries, so each processor builds its own.
  debian:
    needs: plan
    strategy:
      matrix:
        include:
          - { processor: amd64, runner: ubuntu-24.04, targets: debian-files source-files }
          - { processor: arm64, runner: ubuntu-24.04-arm, targets: debian-files }
    runs-on: ${{ matrix.runner }}
    container:
      image: debian:12
      options: --init --privileged # building the image mounts file systems
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --global safe.directory "$PWD"
      - run: make test
      - run: make ${{ matrix.targets }}
      - uses: actions/upload-artifact@v7
        with:
          name: debian-${{ matrix.processor }}
          path: build/packages
          if-no-files-found: error

  # One kind of machine builds the portable programs of all platforms.
  portable:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux-amd64, targets: archive rpm }
          - { platform: linux-arm64, targets: archive rpm }
          - { platform: macos-arm64, targets: archive }
          - { platform: macos-amd64, targets: archive }
    runs-on: ubuntu-24.04
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --global safe.directory "$PWD"
      - run: make ${{ matrix.targets }} PLATFORM=${{ matrix.platform }}
      - uses: actions/upload-artifact@v7
        with:
          name: untested-${{ matrix.platform }}
          path: |
            build/portable/${{ matrix.platform }}
            build/packages
          if-no-files-found: error

  # ---- testing ----

  # Only what has passed on its own kind of machine goes on. If a Mac fails, the release just lacks that platform.
  # The tests run other people's packages, so this job passes on no programs, but only the mark passed-PLATFORM.
  test:
    needs: portable
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux-amd64, runner: ubuntu-24.04 }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm }
          - { platform: macos-arm64, runner: macos-15 }
          - { platform: macos-amd64, runner: macos-15-intel }
    runs-on: ${{ matrix.runner }}
    continue-on-error: ${{ startsWith(matrix.platform, 'macos') }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: packages/go/go.mod
          cache: false
      - uses: actions/download-artifact@v8
        with:
          name: untested-${{ matrix.platform }}
          path: build
      - run: make -f packages/targets.mk wheel npm jar packages-test PLATFORM=${{ matrix.platform }}
        timeout-minutes: 30
      - if: runner.os == 'macOS'
        run: make -f packages/targets.mk formula-test
        timeout-minutes: 15
      - run: date >passed-${{ matrix.platform }}
      - uses: actions/upload-artifact@v7
        with:
          name: passed-${{ matrix.platform }}
          path: passed-${{ matrix.platform }}

  # Each of these packages is installed, and starts a node. With a closed stdin, `weir lab run` ends when the node is ready.
  install:
    needs: [debian, portable]
    strategy:
      matrix:
        include:
          - { processor: amd64, runner: ubuntu-24.04 }
          - { processor: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: "{debian,untested-linux}-${{ matrix.processor }}"
          merge-multiple: true
      - run: docker run --rm -v "$PWD:/files" debian:12 sh -c 'apt-get update && apt-get install -y /files/*.deb && weir lab run'
      - run: docker run --rm -v "$PWD:/files" almalinux:8 sh -c 'dnf install -y /files/packages/*.rpm && weir lab run'
      - run: podman run --rm "oci-archive:$(echo weir-*-image-*.tar)" weir lab run

  # Tries a real bucket, if the repository has a key for one. The key should be good for nothing but that bucket.
  bucket:
    needs: portable
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    env:
      HAS_KEY: ${{ secrets.BUCKET_SECRET_KEY != '' }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: untested-linux-amd64
          path: build
      - if: env.HAS_KEY == 'true'
        env:
          AWS_ACCESS_KEY_ID: ${{ secrets.BUCKET_ACCESS_KEY }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.BUCKET_SECRET_KEY }}
          AWS_REGION: ${{ vars.BUCKET_REGION }}
          BUCKET_URL: ${{ vars.BUCKET_URL }}
        run: |
          mkdir build/unpacked
          tar -xf build/packages/weir-*-linux-amd64.tar.gz -C build/unpacked --strip-components=1
          deploy/try_bucket.py "$BUCKET_URL" --weir build/unpacked/bin/weir

  # ---- the files of the release ----

  files:
    needs: [test, install, bucket]
    runs-on: ubuntu-24.04
    outputs:
      has_formula: ${{ steps.files.outputs.has_formula }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/download-artifact@v8
        with:
          pattern: passed-*
          merge-multiple: true
          path: build/marks
      - uses: actions/download-artifact@v8
        with:
          pattern: untested-*
          path: build/all
      - uses: actions/download-artifact@v8
        with:
          pattern: debian-*
          merge-multiple: true
          path: build/packages
      - id: files
        run: |
          for mark in build/marks/passed-*; do cp -R "build/all/untested-${mark#*/passed-}/." build; done
          make -f packages/targets.mk release-files
          if [ -e build/dist/weir.rb ]; then echo has_formula=true >>"$GITHUB_OUTPUT"; fi
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: build/dist

  # A job of its own, so that nothing which builds or downloads a dependency can sign. An attestation is public, so it is a part of publishing.
  attest:
    needs: [plan, files]
    if: needs.plan.outputs.publish != '[]'
    runs-on: ubuntu-24.04
    permissions:
      id-token: write
      attestations: write
      artifact-metadata: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - uses: actions/attest@v4
        with:
          subject-checksums: SHA256SUMS

  # ---- publishing ----

  github:
    needs: [plan, attest]
    if: contains(fromJSON(needs.plan.outputs.publish), 'github')
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: |
          changes=$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes "Read [the changes]($changes) before you upgrade." ./*
      - name: Tag the Go module
        run: gh api "repos/$GH_REPO/git/refs" -f ref="refs/tags/packages/go/$GITHUB_REF_NAME" -f sha="$GITHUB_SHA"

  pypi:
    needs: [plan, attest]
    if: contains(fromJSON(needs.plan.outputs.publish), 'pypi')
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: mkdir dist && mv ./*.whl dist
      - uses: pypa/gh-action-pypi-publish@release/v1

  npm:
    needs: [plan, attest]
    if: contains(fromJSON(needs.plan.outputs.publish), 'npm')
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: rm ./*-chart.tgz && npm publish ./*.tgz --provenance --access public

  maven:
    needs: [plan, attest]
    if: contains(fromJSON(needs.plan.outputs.publish), 'maven')
    runs-on: ubuntu-24.04
    environment: release
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: build/dist
      - env:
          SIGNING_KEY: ${{ secrets.MAVEN_SIGNING_KEY }}
          TOKEN: ${{ secrets.MAVEN_TOKEN }}
        run: |
          gpg --batch --import <<<"$SIGNING_KEY"
          packages/maven_bundle.sh build/dist build/bundle.zip
          # shellcheck source=/dev/null
          source packages/names
          curl --fail-with-body --header "Authorization: Bearer $TOKEN" --form bundle=@build/bundle.zip "$MAVEN_UPLOAD?publishingType=AUTOMATIC"

  image:
    needs: [plan, attest]
    if: contains(fromJSON(needs.plan.outputs.publish), 'image')
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      id-token: write
      attestations: write
      artifact-metadata: write
    env:
      IMAGE: ${{ needs.plan.outputs.image }}
      VERSION: ${{ needs.plan.outputs.version }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - uses: docker/login-action@v4
        with:
          registry: ${{ needs.plan.outputs.registry }}
          username: ${{ secrets.IMAGE_USER }}
          password: ${{ secrets.IMAGE_PASSWORD }}
      - id: push
        run: |
          for processor in amd64 arm64; do
            skopeo copy "oci-archive:weir-$VERSION-image-$processor.tar" "docker://$IMAGE:$VERSION-$processor"
          done
          docker buildx imagetools create --tag "$IMAGE:$VERSION" "$IMAGE:$VERSION-amd64" "$IMAGE:$VERSION-arm64"
          digest=$(docker buildx imagetools inspect "$IMAGE:$VERSION" --format '{{json .Manifest}}' | jq -r .digest)
          echo "digest=$digest" >>"$GITHUB_OUTPUT"
      - uses: actions/attest@v4
        with:
          subject-name: ${{ needs.plan.outputs.image }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true

  # The formula downloads from the release on GitHub. There is a formula only if a Mac has passed.
  homebrew:
    needs: [plan, files, github]
    if: contains(fromJSON(needs.plan.outputs.publish), 'homebrew') && needs.files.outputs.has_formula == 'true'
    runs-on: ubuntu-24.04
    environment: release
    permissions: {}
    env:
      GH_TOKEN: ${{ secrets.HOMEBREW_TOKEN }}
      FILE: repos/${{ needs.plan.outputs.tap }}/contents/Formula/weir.rb
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: |
          old=()
          if sha=$(gh api "$FILE" --jq .sha); then old=(-f "sha=$sha"); fi
          gh api --method PUT "$FILE" -f message="weir $GITHUB_REF_NAME" -f content="$(base64 -w 0 weir.rb)" "${old[@]}"
