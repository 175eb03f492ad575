# shellcheck shell=bash
# What the scripts of CI share. They source it from the root of the repository.

# The newest release: programs written against it keep working, and its files are not linted.
# shellcheck disable=SC2034 # for the scripts that source this
release=a61aa02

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

# conda-forge has a binary, which saves minutes of compiling.
need_golangci_lint() {
  local version=2.12.2
  command -v golangci-lint >/dev/null && return
  echo "installing golangci-lint $version"
  if command -v micromamba >/dev/null && micromamba create -q -y -p "$tools/lint" -c conda-forge "golangci-lint=$version"; then
    mkdir -p "$tools/bin"
    ln -sf "$tools/lint/bin/golangci-lint" "$tools/bin/"
  else
    GOBIN=$tools/bin go install "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$version"
  fi
}
