# The README's two commands, with empty caches. The pull request that prepares a release runs them before its tag.
name: readme
on:
  pull_request:
    paths: [packaging/VERSION]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  commands:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - run: make run
      - run: make check
