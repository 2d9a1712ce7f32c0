#!/usr/bin/env bash
# Builds a release of HEAD and tests it (docs/operate/install.md). Needs root on Debian for amd64, and installs debootstrap.
# Without a Docker engine it says so and tests only the files.
#
#   deploy/release/test.sh             everything
#   deploy/release/test.sh playbook    only the Ansible playbook, with packages from package.sh
#
# RELEASE_ROOT names a directory in which to keep the results of debootstrap between runs.
set -euo pipefail
[[ $# -eq 0 || $* == playbook ]] || { echo "usage: test.sh [playbook]" >&2; exit 2; }
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
export HUTONG_LANG=en
. "$here/test/machines.sh"
. "$here/test/files.sh"
. "$here/test/packages.sh"
. "$here/test/passphrases.sh"
. "$here/test/playbook.sh"
. "$here/test/province.sh"

# Command output goes to a log, and the last lines are shown after a failure.
exec 3>&1 >"$work/log" 2>&1
say() { printf '%4ds %s\n' $SECONDS "$*" >&3; }
die() { echo "$*"; exit 1; }
finish() {
  local code=$?
  set +e
  [ $code -eq 0 ] || { tail -n 40 "$work"/*log >&3; journals >&3; say FAILED; }
  remove_machines
  rm -rf --one-file-system "$work"
  exit $code
}
trap finish EXIT
trap 'exit 143' INT TERM
set -E
trap 'echo "${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND" >&2' ERR

# expect CODE TEXT COMMAND... checks that the command exits with CODE and prints TEXT.
expect() {
  local code=0 output
  output=$("${@:3}" 2>&1) || code=$?
  [[ $code -eq $1 && $output == *"$2"* ]] || die "$output"$'\n'"${*:3}: exit code $code, want $1 and \"$2\""
}

# eventually retries a command for at most two minutes.
eventually() {
  local until=$((SECONDS + 120))
  until ("$@"); do
    [ $SECONDS -lt $until ] || die "command still failing after two minutes: $*"
    sleep 0.5
  done
}

apt-get update -qq
command -v debootstrap || apt-get install -y -qq --no-install-recommends debootstrap
cd "$work"
if [ $# -gt 0 ]; then
  make_root
  build_next_package
  test_playbook
  say passed
  exit
fi

engine=
if timeout 15 docker version; then
  (make_root; make_old_root; touch "$work/root.done") >root.log 2>&1 &
  engine=yes
fi
test_build
test_package_script
test_notices
test_signature
if [ -z "$engine" ]; then
  test_architectures
  say "*** NO DOCKER ENGINE: the image, the packages, the playbook and the first hour were not tested ***"
  exit
fi
# Do not wait by process ID: bash forgets the status of a finished job when its ID is reused.
wait
test -e root.done
test_image
test_first_hour
on node3 systemctl stop hutong # the alert takes a minute to fire, so run other tests meanwhile
test_packages
test_passphrases
test_architectures
test_alert
test_playbook
say passed
