# Publishes what `make dist` builds, for a tag such as v1.2.0. CONTRIBUTING.md says what the registries need.
# Each registry has a job of its own, which can be run again alone.
name: release
on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+*']
permissions:
  contents: read
env:
  TAG: ${{ github.ref_name }}
defaults:
  run:
    shell: bash
jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the earlier releases are built from git
      - name: The tag is the version of the source
        run: |
          version=$(cat packaging/VERSION)
          [ "$TAG" = "v$version" ] || { echo "The tag is $TAG, but packaging/VERSION has $version." >&2; exit 1; }
      - uses: actions/setup-go@v6
        with:
          # The newest patch. go.mod names the oldest Go that can build Ister, which lacks later security fixes.
          go-version: 1.27.x
          check-latest: true
          cache: false # What is released is compiled from source, and not taken from another job.
      - uses: actions/setup-java@v5
        with: {distribution: temurin, java-version: 25}
      - run: make vuln check check-long promises
      # The kinds are named, so that none is left out for lack of a tool.
      - run: make dist VERSION="${TAG#v}" PACKAGES='archive sbom image deb rpm wheel npm jar mcp'
      - uses: actions/upload-artifact@v6
        with: {name: dist, path: dist, compression-level: 0}
  try:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v6
        with: {name: dist, path: dist}
      - uses: actions/setup-node@v6
        with: {node-version: 26}
      - name: kcat, for the skill that is typed by hand
        run: |
          if [ "$RUNNER_OS" = macOS ]; then brew install kcat; else sudo apt-get update && sudo apt-get install -y kcat; fi
      - run: clients/fixtures.sh dist
  github:
    needs: try
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v6
        with: {name: dist}
      - name: Archives, Linux packages, images and SBOMs
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum --check --quiet SHA256SUMS
          sed -i '/  ister_/!d' SHA256SUMS # The rest goes to registries.
          [[ $TAG != *-* ]] || kind=--prerelease
          gh release create "$TAG" SHA256SUMS ister_* --verify-tag ${kind:+"$kind"} \
            --notes "Before you upgrade, read https://github.com/$GITHUB_REPOSITORY/blob/$TAG/CHANGELOG.md"
  pypi:
    needs: github
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v6
        with: {name: dist, path: dist}
      - uses: pypa/gh-action-pypi-publish@release/v1
        with: {packages-dir: dist/python, skip-existing: true}
  npm:
    needs: github
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v6
        with: {name: dist}
      # npm logs in by the job's OIDC token. That needs npm 11.5.1, which the newest Node.js 26 has.
      - uses: actions/setup-node@v6
        with: {node-version: 26, check-latest: true}
      - name: The binaries, and then the package that depends on them
        run: |
          [[ $TAG != *-* ]] || channel=next
          for file in npm/ister-mq-*.tgz "npm/ister-${TAG#v}.tgz"; do
            name=$(tar -xzOf "$file" package/package.json | jq -r .name)
            [ "$(npm view "$name@${TAG#v}" version 2>/dev/null)" = "${TAG#v}" ] ||
              npm publish "./$file" --access public --provenance --tag "${channel:-latest}"
          done
  maven:
    needs: github
    runs-on: ubuntu-latest
    timeout-minutes: 45
    environment: release
    steps:
      - uses: actions/download-artifact@v6
        with: {name: dist}
      - name: Sign
        working-directory: maven
        env:
          KEY: ${{ secrets.MAVEN_GPG_KEY }}
          PASSPHRASE: ${{ secrets.MAVEN_GPG_PASSPHRASE }}
        run: |
          gpg --batch --import <<<"$KEY"
          find . -name '*.jar' -o -name '*.pom' | while read -r file; do
            gpg --batch --pinentry-mode loopback --passphrase-fd 0 --armor --detach-sign "$file" <<<"$PASSPHRASE"
          done
          zip -q -r ../bundle.zip .
      - name: Upload, and wait until it is accepted
        env:
          API: ${{ vars.MAVEN_PUBLISHER_API }}
          TOKEN: ${{ secrets.MAVEN_TOKEN }}
        run: |
          post() { curl --fail-with-body --silent --show-error -X POST -H "Authorization: Bearer $TOKEN" "$@"; }
          id=$(post --form bundle=@bundle.zip "$API/upload?publishingType=AUTOMATIC&name=ister-$TAG")
          while sleep 15; do
            status=$(post "$API/status?id=$id")
            case $(jq -r .deploymentState <<<"$status") in
              PUBLISHING | PUBLISHED) break ;;
              FAILED) jq . <<<"$status"; exit 1 ;;
            esac
          done
  mcp:
    needs: [npm, pypi] # The registry checks that the packages name the server.
    runs-on: ubuntu-latest
    timeout-minutes: 10
    environment: release-mcp # not the identity that the other registries trust
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v6
        with: {name: dist}
      - env:
          GH_TOKEN: ${{ github.token }}
          VERSION: ${{ vars.MCP_PUBLISHER_VERSION }}
          SHA256: ${{ vars.MCP_PUBLISHER_SHA256 }}
        run: |
          gh release download "${VERSION:?}" --repo modelcontextprotocol/registry \
            --pattern mcp-publisher_linux_amd64.tar.gz --output publisher.tar.gz
          sha256sum --check <<<"${SHA256:?}  publisher.tar.gz"
          tar -xzf publisher.tar.gz mcp-publisher
          ./mcp-publisher login github-oidc
          ./mcp-publisher publish
