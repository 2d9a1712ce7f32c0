#!/usr/bin/env bash
# Builds DIR/hutong-client.jar for Java 8: the client, and the connector's JDBC reader. Needs only a JDK,
# version 9 or newer. The same sources and JDK always give the same bytes.
set -euo pipefail
out=${1:?usage: build.sh DIR}
mkdir -p "$out"
jar=$(cd "$out" && pwd)/hutong-client.jar
classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
export TZ=UTC
quick_start=-J-XX:TieredStopAtLevel=1

# Warnings are errors only in CI, because a newer JDK may add some.
javac $quick_start --release 8 -encoding UTF-8 -Xlint:all,-options ${CI:+-Werror} -d "$classes" "$(dirname "$0")"/src/main/java/org/hutong/client/*.java

# Fix the order and the times of the entries. A manifest would have the current time, and compression
# would depend on the machine's zlib.
cd "$classes"
find . -type f -exec touch -t 202001010000 {} +
find org -type f | LC_ALL=C sort >entries
jar $quick_start -J-Duser.timezone=UTC --create --no-manifest --no-compress --file "$jar" @entries
