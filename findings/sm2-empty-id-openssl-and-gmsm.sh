#!/usr/bin/env bash
# Software: OpenSSL 3.0.20 (Debian openssl 3.0.20-1~deb12u2) and github.com/emmansun/gmsm v0.44.0.
# Behaviour: "no signer id" means two different things. OpenSSL hashes an id of zero bytes. gmsm replaces a nil or empty id by
#   1234567812345678, the default of GB/T 35276. No argument of VerifyASN1WithSM2 therefore accepts a signature that OpenSSL made with its
#   defaults. CalculateZA replaces the id too, although its documentation says that it does not. The caller must hash the curve and the
#   key itself (GB/T 32918.2, 5.5).
# Affects: Go programs that verify SM2 signatures of releases or documents that somebody made with `openssl dgst` and without
#   -sigopt distid. The usual remedy, to pass the signer's id, fails here in the same way as a forgery.
# Needs: Debian 12, apt-get, Go. Works in a temporary directory and installs nothing.
set -euo pipefail
version=3.0.20-1~deb12u2
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
apt-get download -qq "openssl=$version" "libssl3=$version" >/dev/null || { echo "openssl $version cannot be had: run apt-get update, or this release is gone"; exit 2; }
for package in *.deb; do dpkg-deb -x "$package" root; done
libs=$PWD/$(dirname "$(find root -name 'libcrypto.so.3')")
openssl() { LD_LIBRARY_PATH=$libs OPENSSL_CONF=/dev/null root/usr/bin/openssl "$@"; }
openssl version | grep '^OpenSSL 3.0.20'
echo "a message" >message
openssl genpkey -algorithm SM2 -out key.pem
openssl pkey -in key.pem -pubout -outform DER -out public.der
openssl dgst -sm3 -sign key.pem -out default.sig message
openssl dgst -sm3 -sign key.pem -sigopt distid:1234567812345678 -out distid.sig message
cat >main.go <<'GO'
package main

import (
	"crypto/ecdsa"
	"fmt"
	"math/big"
	"os"

	"github.com/emmansun/gmsm/sm2"
	"github.com/emmansun/gmsm/sm3"
	"github.com/emmansun/gmsm/smx509"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	key := must(smx509.ParsePKIXPublicKey(must(os.ReadFile("public.der")))).(*ecdsa.PublicKey)
	message := must(os.ReadFile("message"))
	c, z := key.Params(), []byte{0, 0} // the id's length in bits, and no id
	for _, n := range []*big.Int{new(big.Int).Sub(c.P, big.NewInt(3)), c.B, c.Gx, c.Gy, key.X, key.Y} {
		z = append(z, n.FillBytes(make([]byte, 32))...)
	}
	own := sm3.Sum(z)
	underZ := func(z, sig []byte) bool {
		digest := sm3.Sum(append(z, message...))
		return sm2.VerifyASN1(key, digest[:], sig)
	}
	for _, name := range []string{"default.sig", "distid.sig"} {
		sig := must(os.ReadFile(name))
		fmt.Printf("%s: nil id %v, empty id %v, CalculateZA of an empty id %v, own Z of an empty id %v\n", name,
			sm2.VerifyASN1WithSM2(key, nil, message, sig), sm2.VerifyASN1WithSM2(key, []byte{}, message, sig),
			underZ(must(sm2.CalculateZA(key, []byte{})), sig), underZ(own[:], sig))
	}
}
GO
export GOFLAGS=-mod=mod GOWORK=off
go mod init probe 2>/dev/null
go get github.com/emmansun/gmsm/smx509@v0.44.0 2>/dev/null
go run . | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
default.sig: nil id false, empty id false, CalculateZA of an empty id false, own Z of an empty id true
distid.sig: nil id true, empty id true, CalculateZA of an empty id true, own Z of an empty id false
WANT
