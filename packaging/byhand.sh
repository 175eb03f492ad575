#!/usr/bin/env bash
# Types the pages and the skills as a user who has the wheel, and neither root, Go nor a checkout. Then it types the
# files that have blocks with needs=source or needs=root again, here and as whoever runs this. Each is typed beside a
# decoy cluster, which must stay unchanged.
#
#   packaging/byhand.sh WHEEL-DIRECTORY [FLAG of `skills try`...]
set -euo pipefail
wheels=$(cd "${1:?usage: packaging/byhand.sh WHEEL-DIRECTORY [FLAG...]}" && pwd)
shift
set -- --decoy "$@"
cd "$(dirname "$0")/.."
source=$PWD
# shellcheck source=packaging/user.sh
. packaging/user.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

pages=(README.md docs/start.md)
while read -r page; do pages+=("$page"); done < <(grep -l '^```bash' docs/operate/*.md)
privileged=()
while read -r file; do privileged+=("$file"); done < <(
  git grep -lE '^```(bash|sh) +needs=(.*,)?(source|root)(,|$)' -- '*SKILL.md' "${pages[@]}"
)

status=0
new_user "$wheels" README.md docs
install_wheel "${wheels##*/}"
echo "== the pages, from the wheel as $(as_user id -un)"
as_user scenario skills try "$@" "${pages[@]}" || status=$?
echo "== the skills that the wheel has, as $(as_user id -un)"
as_user scenario skills try "$@" || status=$?

cd "$source"
echo "== what needs the source tree or root, as $(id -un)"
# A line has a minute, which a first compilation exceeds.
go build -o /dev/null ./cmd/ister
# The lines run without a network, so Maven has to have its files before.
! command -v mvn >/dev/null || mvn -q -B -f clients/java dependency:copy-dependencies -DoutputDirectory="$source/bin/jars"
"$user_home/venv/bin/ister" scenario skills try "$@" "${privileged[@]}" || status=$?
exit "$status"
