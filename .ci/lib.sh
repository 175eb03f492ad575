# shellcheck shell=bash
# What the scripts of CI share. They source it from the root of the repository.

# The last release: what its manual shows keeps working. `make promises` compares with it.
# shellcheck disable=SC2034 # for the scripts that source this
baseline=944090e0
# The files of this release are older than the linters, and are left alone.
# shellcheck disable=SC2034
unlinted=a61aa02

# Tools that are no Debian packages are installed here.
tools=${XDG_CACHE_HOME:-$HOME/.cache}/ister-ci
PATH=$PATH:$tools/bin

missing=()

# need COMMAND PACKAGE...: notes the Debian packages for install_needed when there is no such command.
need() { command -v "$1" >/dev/null || missing+=("${@:2}"); }

install_needed() {
  [ "${#missing[@]}" -gt 0 ] || return 0
  echo "installing ${missing[*]}"
  local root=()
  [ "$(id -u)" -eq 0 ] || root=(sudo)
  "${root[@]}" apt-get update -qq
  "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
  missing=()
}

# It is compiled here, since it reads no source of a newer Go than its own.
need_golangci_lint() {
  local version=2.16.0
  golangci-lint version --short 2>/dev/null | grep -qx "$version" && return
  echo "installing golangci-lint $version"
  GOBIN=$tools/bin go install "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$version"
  PATH=$tools/bin:$PATH
}

# A real S3 server for tests. That of Debian is too old to serve.
need_rclone() {
  rclone serve s3 --help 2>/dev/null | grep -q auth-key && return
  [ -x "$tools/rclone/bin/rclone" ] || micromamba create -q -y -p "$tools/rclone" -c conda-forge rclone
  PATH=$tools/rclone/bin:$PATH
}

need_rust_example() {
  command -v cargo >/dev/null || { echo 'clients/rust needs Cargo, with clippy: install them with rustup' >&2; return 1; }
  need gcc gcc libc6-dev
  pkg-config --exists rdkafka 2>/dev/null || missing+=(pkg-config librdkafka-dev)
  install_needed
}

need_node_example() {
  node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null ||
    { echo 'clients/node needs Node.js 26 or newer: install it' >&2; return 1; }
  [ clients/node/node_modules/.package-lock.json -nt clients/node/package-lock.json ] ||
    npm --prefix clients/node ci --ignore-scripts --loglevel=error
}
