# Publishes what `make dist` builds, for a tag such as v1.2.0.
name: release
on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+*']
permissions:
  contents: read
jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: write
    env:
      TAG: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the earlier releases are built from git
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make check promises
      - name: Packages for both architectures, with one list of checksums
        run: |
          mkdir "$RUNNER_TEMP/release"
          for arch in amd64 arm64; do
            make dist ARCH="$arch" VERSION="${TAG#v}"
            cat dist/SHA256SUMS >>"$RUNNER_TEMP/release/SHA256SUMS"
            mv dist/ister_* "$RUNNER_TEMP/release/"
          done
          cd "$RUNNER_TEMP/release" && sha256sum --check SHA256SUMS
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          [[ $TAG != *-* ]] || kind=--prerelease
          gh release create "$TAG" "$RUNNER_TEMP"/release/* --verify-tag ${kind:-} \
            --notes "Before you upgrade, read https://github.com/$GITHUB_REPOSITORY/blob/$TAG/CHANGELOG.md"
