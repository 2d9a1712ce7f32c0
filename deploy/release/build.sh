#!/usr/bin/env bash
# Builds all release files reproducibly from the HEAD commit (CONTRIBUTING.md). Requires Go, git,
# OpenSSL 3, and Debian's openjdk-17-jdk-headless, mkdocs and mkdocs-material.
#
#   deploy/release/build.sh [DIR]    DIR (default: dist) must not exist
#
# RELEASE_KEY is the path of the SM2 private key. If it is not set, sign the release later with
# sign.sh. Tests set RELEASE_VERSION and RELEASE_PLATFORMS.
set -euo pipefail
umask 022
root=$(cd "$(dirname "$0")/../.." && pwd)
out=$(realpath -m "${1:-dist}")
[ ! -e "$out" ] || { echo "build.sh: $out already exists" >&2; exit 1; }
git -C "$root" diff --quiet HEAD || echo "build.sh: uncommitted changes are not part of the release" >&2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

. "$root/deploy/release/environment.sh"
commit=$(git -C "$root" rev-parse HEAD)
SOURCE_DATE_EPOCH=$(git -C "$root" show -s --no-show-signature --format=%ct "$commit")
export SOURCE_DATE_EPOCH
git -C "$root" -c tar.umask=022 -c core.autocrlf=false archive --prefix=source/ "$commit" | tar -x -C "$work"
(
  cd "$work/source"
  version=${RELEASE_VERSION:-$(sed -n 's/^\tVersion = "\(.*\)"$/\1/p' node/base/release/release.go)}
  grep -qFx "$(checked_versions)" deploy/release/vulnerabilities.txt ||
    { echo "build.sh: vulnerabilities.txt is out of date; run deploy/release/vulnerabilities.sh --record and commit" >&2; exit 1; }
  names=$(go list -m)/node/base/release
  go -C deploy/release build -o "$work/package" .
  manual=hutong-${version:?}-manual
  PYTHONDONTWRITEBYTECODE=1 mkdocs build --strict -f docs/site/mkdocs.yml -d "$work/$manual" # the packages contain all files of docs
  cp LICENSE "$work/$manual/"
  cp /usr/share/doc/mkdocs-material/copyright "$work/$manual/assets/notices.txt" # for the theme's scripts, styles and icons
  mkdir "$work/out"
  deploy/java/build.sh "$work"
  jar=$work/out/hutong-$version-client.jar
  mv "$work/hutong-client.jar" "$jar"
  cp deploy/release/vulnerabilities.txt "$work/out/hutong-$version-vulnerabilities.txt"
  cp deploy/ansible/update.yml "$work/out/hutong-$version-update.yml" # the workstation is upgraded after the nodes
  tar -c -C "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX "$manual" |
    gzip -n >"$work/out/$manual.tar.gz"
  for platform in ${RELEASE_PLATFORMS:-linux-amd64 linux-arm64 linux-loong64 windows-amd64}; do
    os=${platform%-*} arch=${platform#*-}
    binary=$work/out/hutong-${version:?}-$platform$(GOOS=$os go env GOEXE)
    tags=
    [ "$arch" != loong64 ] || tags=purego # gmsm's assembly runs LASX instructions at start-up, which not every Loongson has
    GOOS=$os GOARCH=$arch go build -tags="$tags" -ldflags="-s -w -X $names.Version=$version -X $names.Commit=$commit" -o "$binary" ./cmd/hutong
    [ "$os" != linux ] || GOOS=$os GOARCH=$arch go build -tags="$tags" -ldflags="-s -w" -o "$binary-sdf" ./cmd/hutong-sdf
    "$work/package" -version "$version" -os "$os" -arch "$arch" -time "$SOURCE_DATE_EPOCH" -binary "$binary" -jar "$jar"
  done
  cd "$work/out"
  sha256sum hutong* >SHA256SUMS
  openssl dgst -sm3 -r hutong* SHA256SUMS >SM3SUMS
)
mv "$work/out" "$out"
if [ -n "${RELEASE_KEY:-}" ]; then
  "$root/deploy/release/sign.sh" "$out" "$RELEASE_KEY"
else
  echo "build.sh: NOT SIGNED; run deploy/release/sign.sh $out KEY" >&2
fi
