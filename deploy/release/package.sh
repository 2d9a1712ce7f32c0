#!/usr/bin/env bash
# Builds a deb and an rpm package of the HEAD commit for this machine's architecture (docs/pilot.md).
# Requires git, and Go 1.27.4 or later with access to a module proxy. Unlike build.sh, it uses the
# installed Go, and signs nothing. The packages contain the JDBC reader only if a JDK, version 9 or
# later, is installed.
#
#   deploy/release/package.sh [DIR]    writes DIR/hutong.deb and DIR/hutong.rpm (default: dist)
#
# Tests set RELEASE_VERSION.
set -euo pipefail
umask 022
for tool in git go; do
  command -v $tool >/dev/null || { echo "package.sh: 未安装 not installed: $tool" >&2; exit 1; }
done

root=$(cd "$(dirname "$0")/../.." && pwd)
out=$(realpath -m "${1:-dist}")
commit=$(git -C "$root" rev-parse HEAD)
commit_time=$(git -C "$root" show -s --no-show-signature --format=%ct "$commit")
git -C "$root" diff --quiet HEAD || echo "package.sh: 软件包不含未提交的改动 uncommitted changes are not packaged" >&2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git -C "$root" -c tar.umask=022 -c core.autocrlf=false archive --prefix=source/ "$commit" | tar -x -C "$work"
cd "$work/source"

arch=$(go env GOHOSTARCH)
export GOFLAGS='-mod=readonly -trimpath -buildvcs=false' GOWORK=auto CGO_ENABLED=0 GOOS=linux GOARCH=$arch
version=${RELEASE_VERSION:-$(sed -n 's/^\tVersion = "\(.*\)"$/\1/p' node/base/release/release.go)}
names=$(go list -m)/node/base/release
tags=
[ "$arch" != loong64 ] || tags=purego # see build.sh

echo "1/3 正在编译打包工具 compiling the packaging tool" >&2
go -C deploy/release build -o "$work/package" .
echo "2/3 正在编译互通，需要几分钟 compiling Hutong, which takes a few minutes" >&2
go build -tags="$tags" -ldflags="-s -w -X $names.Version=${version:?} -X $names.Commit=$commit" -o "$work/" ./cmd/hutong ./cmd/hutong-sdf
echo "3/3 正在打包 packaging" >&2
jar=
if javac --release 8 -version >/dev/null 2>&1; then
  deploy/java/build.sh "$work"
  jar=$work/hutong-client.jar
else
  echo "package.sh: 未安装 JDK 9 或更高版本，软件包不含 JDBC 读取程序；只有 jdbc: 地址才用到它" >&2
  echo "package.sh: the JDBC reader is left out, because no JDK 9 or later is installed; only a jdbc: address needs it" >&2
fi

"$work/package" -version "${version:?}" -arch "$arch" -time "$commit_time" -binary "$work/hutong" -jar "$jar"

mkdir -p "$out"
for format in deb rpm; do
  mv "$work"/*.$format "$out/hutong.$format"
  echo "$out/hutong.$format"
done
