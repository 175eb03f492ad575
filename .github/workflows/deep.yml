# Every slice of the search, each on a machine of its own. Each night takes other seeds.
name: deep
on:
  schedule:
    - cron: "43 0 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  slices:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    outputs:
      numbers: ${{ steps.list.outputs.numbers }}
      kubernetes: ${{ steps.list.outputs.kubernetes }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - id: list
        run: |
          .ci/deep > slices.txt
          echo "numbers=[$(awk '!/a real Kubernetes/ { print $1 }' slices.txt | paste -sd,)]" >> "$GITHUB_OUTPUT"
          echo "kubernetes=$(awk '/a real Kubernetes/ && !/SKIPPED/ { print $1 }' slices.txt)" >> "$GITHUB_OUTPUT"
          awk '/SKIPPED/' slices.txt >> "$GITHUB_STEP_SUMMARY"
  deep:
    needs: slices
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        slice: ${{ fromJSON(needs.slices.outputs.numbers) }}
    env:
      VULNDB: https://vuln.go.dev
      SLICE: ${{ matrix.slice }}
    steps: &run-slice
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the releases are built from git
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo --preserve-env env "PATH=$PATH" .ci/deep "$SLICE"
      - name: Give the files of root to the runner
        if: always()
        run: sudo find . /tmp -xdev -user root \( -path './*' -o -name 'ister-seed-*' \) -exec chown -h "$(id -u)" {} +
      - name: Traces of failed seeds, evidence of runs, and inputs that the fuzzer has found
        if: always()
        uses: actions/upload-artifact@v6
        with:
          name: failures-${{ env.SLICE }}
          path: |
            /tmp/ister-seed-*.txt
            runs/
            **/testdata/fuzz/
          if-no-files-found: ignore
  # A cell of a matrix cannot show as skipped, so the slice that not every runner can run has a job of its own.
  kubernetes:
    needs: slices
    if: needs.slices.outputs.kubernetes != ''
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      SLICE: ${{ needs.slices.outputs.kubernetes }}
    steps: *run-slice
