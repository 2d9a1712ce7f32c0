#!/usr/bin/env bash
# Builds DIR/hutong-client.jar for Java 8. Needs only a JDK, version 9 or newer.
set -euo pipefail
out=${1:?usage: build.sh DIR}
javac --release 8 -encoding UTF-8 -Xlint:all,-options -Werror -d "$out/classes" "$(dirname "$0")"/src/main/java/org/hutong/client/*.java
jar cf "$out/hutong-client.jar" -C "$out/classes" .
