#!/usr/bin/env bash
# Software: github.com/makiuchi-d/gozxing v0.1.1, the decoder of QR codes.
# Behaviour: it has a decoder for GB 18030, and lists GBK and GB18030 among that decoder's names, but registers it only for ECI 29, which is
#   GB 2312. A code that declares GBK (ECI 31) or GB 18030 (ECI 32) fails as a whole with a FormatException, as a damaged code would.
#   The same bytes are read under ECI 29, even if they have a character that GB 2312 lacks.
# Affects: Go programs that scan codes with Chinese names. A writer needs ECI 31 or 32 for a name with a rare character, and those codes fail.
# Needs: Go. Works in a temporary directory.
set -euo pipefail
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
cat >main.go <<'GO'
package main

import (
	"errors"
	"fmt"

	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/qrcode/decoder"
	"rsc.io/qr/coding"
)

// An eci is the mode indicator 0111 and a designator of one byte (ISO/IEC 18004, 7.4.2).
type eci uint

func (eci) Check() error                              { return nil }
func (eci) Bits(coding.Version) int                   { return 12 }
func (n eci) Encode(b *coding.Bits, _ coding.Version) { b.Write(7<<8|uint(n), 12) }

func main() {
	const name = coding.String("\xca\xbe\xc0\xfd\x86\xb4") // 示例喆 in GBK and in GB 18030
	for _, n := range []eci{29, 31, 32} {
		plan, _ := coding.NewPlan(1, coding.M, 0)
		code, err := plan.Encode(n, name)
		if err != nil {
			panic(err)
		}
		modules, _ := gozxing.NewSquareBitMatrix(code.Size)
		for i := range code.Size * code.Size {
			if x, y := i%code.Size, i/code.Size; code.Black(x, y) {
				modules.Set(x, y)
			}
		}
		var format gozxing.FormatException
		if read, err := decoder.NewDecoder().Decode(modules, nil); err != nil {
			fmt.Printf("ECI %d: FormatException %v\n", n, errors.As(err, &format))
		} else {
			fmt.Printf("ECI %d: %s\n", n, read.GetText())
		}
	}
}
GO
go mod init probe 2>/dev/null
go get github.com/makiuchi-d/gozxing/qrcode/decoder@v0.1.1 rsc.io/qr@v0.2.0 golang.org/x/text@v0.42.0 2>/dev/null || { echo "the packages cannot be had"; exit 2; }
go run . | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
ECI 29: 示例喆
ECI 31: FormatException true
ECI 32: FormatException true
WANT
