#!/usr/bin/env bash
# Software: golang.org/x/image v0.46.0, package font/sfnt, with Debian 12's WenQuanYi and Arphic collections.
# Behaviour: ParseCollection accepts each file and counts its fonts, but Collection.Font then refuses every one of them with "invalid table
#   offset". Their tables do not start at multiples of four bytes. FreeType (here through fc-scan) opens them all.
# Affects: Go programs that draw Chinese OFD or PDF pages with the fonts of a Linux server. A trial with Noto does not show it.
#   Copying the tables to aligned offsets makes the fonts usable.
# Needs: Debian 12, apt-get, Go, fontconfig. Works in a temporary directory and installs nothing.
set -euo pipefail
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
apt-get download -qq fonts-wqy-microhei=0.2.0-beta-3.1 fonts-wqy-zenhei=0.9.45-8 fonts-arphic-uming=0.2.20080216.2-11 fonts-arphic-ukai=0.2.20080216.2-5 2>/dev/null ||
  { echo "the fonts cannot be had: run apt-get update, or these releases are gone"; exit 2; }
for package in *.deb; do dpkg-deb -x "$package" root; done
cat >main.go <<'GO'
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/image/font/sfnt"
)

func main() {
	file, _ := os.ReadFile(os.Args[1])
	all, err := sfnt.ParseCollection(file)
	if err != nil {
		panic(err)
	}
	opened := 0
	for i := range all.NumFonts() {
		if _, err = all.Font(i); err == nil {
			opened++
		}
	}
	fmt.Printf("%s: sfnt opens %d of %d (%v)", filepath.Base(os.Args[1]), opened, all.NumFonts(), err)
}
GO
go mod init probe 2>/dev/null && go get golang.org/x/image/font/sfnt@v0.46.0 2>/dev/null && go build -o probe main.go
for file in root/usr/share/fonts/truetype/*/*.ttc; do
  echo "$(./probe "$file"), FreeType $(fc-scan -f '%{index}\n' "$file" | wc -l)"
done | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
ukai.ttc: sfnt opens 0 of 4 (sfnt: invalid table offset), FreeType 4
uming.ttc: sfnt opens 0 of 4 (sfnt: invalid table offset), FreeType 4
wqy-microhei.ttc: sfnt opens 0 of 2 (sfnt: invalid table offset), FreeType 2
wqy-zenhei.ttc: sfnt opens 0 of 3 (sfnt: invalid table offset), FreeType 3
WANT
