#!/usr/bin/env bash
# Tests the Compose federation with real containers. A credential from one province must be valid in the others, and invalid
# once revoked. Verdicts and new revocations must still work after a leader's container is stopped.
# The test takes at most four minutes and always cleans up. Without a Docker engine it prints a note and exits with 0.
#
# Set HUTONG_BINARY to the path of a static Linux binary. Otherwise, the script builds one before
# the four minutes start.
set -euo pipefail
umask 077
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)

if ! timeout 15 docker version >/dev/null 2>&1; then
  printf '\n*** NO DOCKER ENGINE: the Compose federation was not tested ***\n\n'
  exit 0
fi
if ! docker compose version >/dev/null 2>&1 && ! command -v docker-compose >/dev/null 2>&1; then
  printf '\n*** NO DOCKER COMPOSE: the Compose federation was not tested ***\n\n'
  exit 0
fi

work=$(mktemp -d "${TMPDIR:-/tmp}/hutong-compose-XXXXXX")
dir=$work/federation
export HUTONG_STOP_SECONDS=5 # the final cleanup does not need a graceful shutdown

cleanup() {
  local code=$?
  trap - EXIT INT TERM
  if [ "$code" -ne 0 ] && [ -f "$dir/compose.env" ]; then
    logs
  fi
  if [ -f "$dir/compose.env" ]; then
    local mine left
    mine=label=com.docker.compose.project=$(project)
    timeout -k 5 50 "$here/up.sh" down "$dir" >"$work/down.log" 2>&1 || code=1
    left=$(docker ps -aq --filter "$mine"; docker volume ls -q --filter "$mine"; docker network ls -q --filter "$mine")
    if [ -n "$left" ] || [ "$code" -ne 0 ]; then
      cat "$work/down.log"
    fi
    if [ -n "$left" ]; then # for example, a container that was being created when the test timed out
      say "removing leftover resources: $left"
      docker ps -aq --filter "$mine" | xargs -r docker rm -f -v >/dev/null
      docker volume ls -q --filter "$mine" | xargs -r docker volume rm >/dev/null
      docker network ls -q --filter "$mine" | xargs -r docker network rm >/dev/null
      code=1
    fi
  fi
  rm -rf "$work"
  if [ "$code" -eq 0 ]; then
    say "passed and cleaned up after ${SECONDS}s"
  else
    say "FAILED after ${SECONDS}s"
  fi
  exit "$code"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

say() { printf '%s\n' "$*"; }
die() { say "test.sh: $*" >&2; exit 1; }

logs() {
  local container
  for container in $(containers -a); do
    printf -- '--- the end of the log of %s\n' "$(docker inspect -f '{{.Name}} {{.State.Status}}' "$container")"
    docker logs --tail 5 "$container" 2>&1 | cut -c 1-400
  done
}

# containers prints the IDs of this federation's containers, and container prints that of one node.
containers() { docker ps "$@" -q --no-trunc --filter "label=com.docker.compose.project=$(project)"; }
container() { containers -a --filter "label=com.docker.compose.service=$1"; }
project() { sed -n 's/^HUTONG_PROJECT=//p' "$dir/compose.env"; }

# bounded runs a command within the remaining time.
bounded() {
  local left=$((deadline - SECONDS))
  if [ "$left" -le 0 ]; then
    say "timed out before running: $*" >&2
    return 124
  fi
  timeout -k 5 "$left" "$@"
}

hutong() { XDG_CONFIG_HOME=$dir/settings bounded "$dir/image/hutong" "$@"; }
address() { docker inspect -f "https://{{(index .NetworkSettings.Networks \"$(project)_between\").IPAddress}}:8100" "$(container "$1")"; }

# eventually WANT COMMAND…: retries the command until its exit code is WANT.
eventually() {
  local want=$1 got
  shift
  while :; do
    got=0
    "$@" >"$work/said" 2>&1 || got=$?
    [ "$got" -ne "$want" ] || return 0
    if [ "$SECONDS" -ge "$deadline" ]; then
      cat "$work/said"
      die "timed out with exit code $got, want $want: $*"
    fi
    sleep 0.3
  done
}

# judged WANT FILE NODE: expects the exit code WANT from `hutong verify` (0 valid, 1 invalid).
# An invalid verdict must be due to the revocation.
judged() {
  eventually "$1" hutong verify "$2" --node "$(address "$3")"
  [ "$1" -ne 1 ] || grep -q credential-revoked "$work/said" || die "$3: invalid for another reason: $(cat "$work/said")"
  say "$3: $(head -n 1 "$work/said")"
}

leads() { hutong status --node "$(address "$1")" -o json | grep -Eq '"leading": ?true'; }

# leaderOf prints which of the given nodes is the leader.
leaderOf() {
  local node
  while [ "$SECONDS" -lt "$deadline" ]; do
    for node in "$@"; do
      if leads "$node"; then
        say "$node"
        return
      fi
    done
    sleep 0.3
  done
  die "no leader among $*"
}

healthy() {
  local states
  states=$(containers -a | xargs docker inspect -f '{{.State.Health.Status}}' | sort | uniq -c | tr -s ' ')
  printf '%s\n' "$states"
  [ "$states" = " 10 healthy" ]
}

if [ -z "${HUTONG_BINARY:-}" ]; then
  export HUTONG_BINARY=$work/hutong
  (cd "$root" && CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o "$HUTONG_BINARY" ./cmd/hutong)
fi
SECONDS=0
deadline=${HUTONG_TEST_SECONDS:-180} # the rest of the four minutes is for cleanup

bounded "$here/up.sh" "$dir" >"$work/up.log" 2>&1 || { cat "$work/up.log"; die "the federation did not come up"; }
grep '^issued in' "$work/up.log"
say "up after ${SECONDS}s"

secrets=$(sed -n 's/^HUTONG_SECRETS=//p' "$dir/compose.env")
[ "$(stat -f -c %T "$secrets")" = tmpfs ] || die "the passphrases are on a disk, in $secrets"
if grep -rlF -f <(cat "$secrets"/*) "$dir"; then die "a passphrase is stored in plain text next to the keys"; fi
HUTONG_PASSPHRASE=$(cat "$secrets/offline")
cat "$dir"/*/https-ca.pem >"$work/ca.pem"
export HUTONG_PASSPHRASE HUTONG_CACERT=$work/ca.pem
hutong use "$dir/police/hutong.profile" >/dev/null
issue() { hutong issuer issue 11100000000013338W011 --dir "$dir/police"; }
issue >"$work/kept.txt"
issue >"$work/later.txt"
for node in zhejiang-1 guangdong-1 mirror; do
  judged 0 "$dir/licence.txt" "$node"
done

say "revoking it in shanghai"
hutong issuer revoke --dir "$dir/police" "$dir/licence.txt" --reason 违法
for node in shanghai-2 zhejiang-1 zhejiang-2 zhejiang-3 guangdong-1 mirror; do
  judged 1 "$dir/licence.txt" "$node"
done
judged 0 "$work/kept.txt" zhejiang-1

leader=$(leaderOf zhejiang-1 zhejiang-2 zhejiang-3)
say "stopping $leader, which leads zhejiang"
bounded docker stop -t 45 "$(container "$leader")" >/dev/null
code=$(docker inspect -f '{{.State.ExitCode}}' "$(container "$leader")")
[ "$code" -eq 0 ] || die "$leader exited with code $code, want 0"
others=()
for node in zhejiang-1 zhejiang-2 zhejiang-3; do
  [ "$node" = "$leader" ] || others+=("$node")
done
for node in "${others[@]}"; do
  judged 1 "$dir/licence.txt" "$node"
  judged 0 "$work/kept.txt" "$node"
done
say "zhejiang is led by $(leaderOf "${others[@]}")"
say "revoking a second credential in shanghai"
hutong issuer revoke --dir "$dir/police" "$work/later.txt" --reason 违法
for node in "${others[@]}" mirror; do
  judged 1 "$work/later.txt" "$node"
done

say "starting $leader again"
bounded docker start "$(container "$leader")" >/dev/null
eventually 0 healthy
say "the nine nodes and the mirror are healthy"
