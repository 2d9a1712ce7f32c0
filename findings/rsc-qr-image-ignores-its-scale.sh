#!/usr/bin/env bash
# Software: rsc.io/qr v0.2.0, Code.Image and Code.PNG.
# Behaviour: the two methods give pictures of the same size, but not the same picture. PNG draws each module with Scale pixels, inside a quiet
#   zone. Image applies Scale and the quiet zone only to its bounds: the code has one pixel a module and touches the top left corner, and the
#   rest is white. This happens with the default Scale of 8.
# Affects: Go programs that draw a code onto a licence or a receipt with image/draw. The size is right, and the printed code is a speck.
# Needs: Go. Works in a temporary directory.
set -euo pipefail
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
cat >main.go <<'GO'
package main

import (
	"bytes"
	"fmt"
	"image"
	"image/png"

	"rsc.io/qr"
)

func show(name string, p image.Image) {
	var ink image.Rectangle
	for y := range p.Bounds().Dy() {
		for x := range p.Bounds().Dx() {
			if red, _, _, _ := p.At(x, y).RGBA(); red == 0 {
				ink = ink.Union(image.Rect(x, y, x+1, y+1))
			}
		}
	}
	fmt.Printf("%s: bounds %v, code %v\n", name, p.Bounds(), ink)
}

func main() {
	code, err := qr.Encode("LICENCE 12345", qr.M)
	if err != nil {
		panic(err)
	}
	decoded, err := png.Decode(bytes.NewReader(code.PNG()))
	if err != nil {
		panic(err)
	}
	fmt.Printf("%d modules, Scale %d\n", code.Size, code.Scale)
	show("PNG", decoded)
	show("Image", code.Image())
}
GO
go mod init probe 2>/dev/null
go get rsc.io/qr@v0.2.0 2>/dev/null || { echo "rsc.io/qr v0.2.0 cannot be had"; exit 2; }
go run . | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
21 modules, Scale 8
PNG: bounds (0,0)-(232,232), code (32,32)-(200,200)
Image: bounds (0,0)-(232,232), code (0,0)-(21,21)
WANT
