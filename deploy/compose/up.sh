#!/usr/bin/env bash
# Brings up a federation of three provinces with three nodes each and a mirror in containers, issues a credential in one province and
# verifies it in all of them. "down" removes the federation.
#
#   deploy/compose/up.sh [DIR]        creates DIR (default: hutong-compose in the temporary directory) and starts the federation
#   deploy/compose/up.sh down [DIR]   removes containers, volumes, networks and image of that federation, and DIR
#
# Requires Linux, a local Docker engine with Compose (docker compose or docker-compose), and either
# Go or a static Linux binary specified in HUTONG_BINARY. Everything that the script creates is in
# DIR or has a unique name, and no ports are published. Passphrases are kept in memory (/dev/shm),
# so the federation does not survive a reboot.
set -euo pipefail
umask 077
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)

say() { printf '%s\n' "$*"; }
die() { printf 'up.sh: %s\n' "$*" >&2; exit 1; }

provinces=(shanghai zhejiang guangdong)
codes=(310000 330000 440000)
authority=11310000002420084Y
licence=11100000000013338W011

compose() {
  local program=(docker compose)
  docker compose version >/dev/null 2>&1 || program=(docker-compose)
  "${program[@]}" -p "$HUTONG_PROJECT" -f "$here/compose.yaml" "$@"
}

hutong() { XDG_CONFIG_HOME=$dir/settings "$dir/image/hutong" "$@"; }

# down removes only the resources that DIR/compose.env names.
down() {
  [ -f "$dir/compose.env" ] || die "$dir has no compose.env: no federation was started from this directory"
  [ -O "$dir/compose.env" ] || die "$dir is owned by another user"
  load
  compose down --volumes --remove-orphans --timeout "${HUTONG_STOP_SECONDS:-45}"
  if docker image inspect "$HUTONG_IMAGE" >/dev/null 2>&1; then
    docker image rm "$HUTONG_IMAGE" >/dev/null
  fi
  rm -rf "$dir" "$HUTONG_SECRETS"
}

load() {
  set -a
  . "$dir/compose.env"
  set +a
}

# choose_names chooses names and addresses and records them first, so that down can clean up a partial start.
choose_names() {
  [ ! -e "$dir" ] || [ -z "$(ls -A "$dir")" ] || die "$dir is not empty; \`up.sh down $dir\` removes a federation"
  mkdir -p "$dir"
  [ -O "$dir" ] || die "$dir is owned by another user"
  dir=$(cd "$dir" && pwd)
  local project user net
  project="hutong-$(od -An -N4 -tx4 /dev/urandom | tr -d ' ')"
  user="$(id -u):$(id -g)"
  # Key files must be owned by the user that reads them. Only root can change their owner, and in
  # that case the nodes run as an unprivileged user.
  [ "$(id -u)" -ne 0 ] || user=65532:65532
  net=$(freeNet)
  {
    printf 'HUTONG_PROJECT=%q\nHUTONG_IMAGE=%q\n' "$project" "$project:local"
    printf 'HUTONG_FOLDER=%q\nHUTONG_NET=%q\nHUTONG_USER=%q\n' "$dir/nodes" "$net" "$user"
    printf 'HUTONG_SECRETS=%q\n' "$(mktemp -d /dev/shm/hutong-secrets-XXXXXX)"
  } >"$dir/compose.env"
  load
}

# freeNet prints a prefix 10.N that is not used by any Docker network or local route.
freeNet() {
  local taken n
  taken=$(docker network ls -q | xargs -r docker network inspect -f '{{range .IPAM.Config}}{{.Subnet}} {{end}}')
  if command -v ip >/dev/null 2>&1; then
    taken+=" $(ip -4 route | cut -d' ' -f1)"
  fi
  for n in $(seq $((200 + RANDOM % 20)) 249); do
    case " $(printf '%s' "$taken" | tr '\n' ' ')" in
      *" 10.$n."*) ;;
      *) printf '10.%d' "$n"; return ;;
    esac
  done
  die "no free network from 10.200 to 10.249"
}

image() {
  mkdir -p "$dir/image/data"
  if [ -n "${HUTONG_BINARY:-}" ]; then
    cp "$HUTONG_BINARY" "$dir/image/hutong"
  else
    (cd "$root" && CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o "$dir/image/hutong" ./cmd/hutong)
  fi
  chmod 755 "$dir/image/hutong"
  docker build -q --build-arg "UID=${HUTONG_USER%:*}" -t "$HUTONG_IMAGE" -f "$here/../Dockerfile" "$dir/image" >/dev/null
}

# bootstrap creates the keys and the national list, and enrols an authority in the first province.
# In production, each of these directories belongs to different people on different machines.
bootstrap() {
  local i name
  HUTONG_PASSPHRASE=$(od -An -N16 -tx4 /dev/urandom | tr -d ' ' | tee "$HUTONG_SECRETS/offline")
  export HUTONG_PASSPHRASE
  hutong national init --dir national 国家政务服务平台
  for i in 0 1 2; do
    name=${provinces[i]}
    hutong province init "${codes[i]}" --dir "$name" --host "$(hosts "0.$((i + 1))")" --allow "$HUTONG_NET.0.0/24"
    hutong national admit --offline --dir national "$name/request.json"
  done
  for i in 1 2; do hutong national sign --offline --dir national --key "national/keys/national-$i.pem" --yes; done
  for name in "${provinces[@]}"; do hutong province join --dir "$name" national/national.json; done
  hutong issuer init --dir police --province 310000 --authority "$authority" --name 上海市公安局
  hutong province anchor import --dir shanghai police/issuer.json --type "$licence" --interval 0
  hutong province access add --dir shanghai police --authority "$authority" --out police/hutong.profile
  hutong province node add --dir zhejiang hangzhou "https://$HUTONG_NET.0.41:8100" --mirror --region 330100
}

# hosts prints three addresses that differ in their last digit.
hosts() { say "$HUTONG_NET.${1}1,$HUTONG_NET.${1}2,$HUTONG_NET.${1}3"; }

# unpack BUNDLE CONTAINER SECRET
unpack() { HUTONG_PASSPHRASE=$(cat "$HUTONG_SECRETS/$3") hutong node install "$1" --dir "$HUTONG_FOLDER/$2" --owner "$HUTONG_USER"; }

install_bundles() {
  local i n name
  for i in 0 1 2; do
    name=${provinces[i]}
    hutong province pack --dir "$name" --container --cluster-host "$(hosts "${codes[i]:0:2}.1")"
    hutong province pack --dir "$name" --show-passphrase >"$HUTONG_SECRETS/$name"
    for n in 1 2 3; do unpack "$name/node-$n.tar" "$name-$n" "$name"; done
  done
  hutong province pack --dir zhejiang --show-passphrase hangzhou >"$HUTONG_SECRETS/mirror"
  unpack zhejiang/hangzhou.tar mirror mirror
  chown "$HUTONG_USER" "$HUTONG_SECRETS"/{shanghai,zhejiang,guangdong,mirror}
}

# retry runs a command until it succeeds, for up to a minute, and prints the first line of output.
retry() {
  local output until=$((SECONDS + 60))
  until output=$("$@" 2>&1); do
    [ "$SECONDS" -lt "$until" ] || die "command still failing after one minute: $*"$'\n'"$output"
    sleep 0.5
  done
  head -n 1 <<<"$output"
}

# publish puts the lists into force, and waits until every province accepts a credential issued in
# the first province.
publish() {
  local name answer
  for name in "${provinces[@]}"; do
    (cd "$name" && retry hutong province publish --yes) >>founding.log
  done
  hutong use police/hutong.profile >>founding.log
  hutong issuer issue --dir police "$licence" --claim 姓名=张三 --claim 准驾车型=C1 >licence.txt
  for name in "${provinces[@]}"; do
    hutong use "$name/hutong.profile" >>founding.log
    answer=$(retry hutong verify licence.txt)
    say "issued in shanghai, judged in $name: $answer"
  done
}

case "${1:-}" in
  down) command=down; shift ;;
  -h | --help | help) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"; exit ;;
  *) command=up ;;
esac
dir=${1:-${TMPDIR:-/tmp}/hutong-compose}
if [ "$command" = down ]; then
  down
  exit
fi
docker version >/dev/null 2>&1 || die "cannot connect to a Docker engine"
choose_names
exec 3>&2
trap '[ $? -eq 0 ] || say "the federation did not start completely; see $dir/founding.log, and clean up with: $here/up.sh down $dir" >&3' EXIT
say "building the image"
image
say "creating keys, lists and bundles in $dir"
cd "$dir"
unset HUTONG_NODE HUTONG_TOKEN HUTONG_CACERT HUTONG_KEY_SERVER # each directory has a profile
bootstrap >/dev/null 2>founding.log # discard the output, which contains passphrases
install_bundles >/dev/null 2>>founding.log
say "starting nine nodes and a mirror as project $HUTONG_PROJECT"
compose up -d
publish
cat <<END

The console of 上海 is at https://$HUTONG_NET.0.11:8100/console/, and its CA is $dir/shanghai/https-ca.pem. Try:

  PATH=$dir/image:\$PATH; export XDG_CONFIG_HOME=$dir/settings
  cd $dir/guangdong && hutong use hutong.profile && hutong verify ../licence.txt
  cd $dir/police && hutong use hutong.profile && hutong issuer revoke ../licence.txt --passphrase-file $HUTONG_SECRETS/offline
  $here/up.sh down $dir
END
