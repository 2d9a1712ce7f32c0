#!/usr/bin/env bash
# Software: github.com/tjfoc/gmsm v1.4.1, package gmtls (TLCP, GB/T 38636).
# Behaviour: Config.Certificates has two meanings. A server sends both entries, as its signing and its encryption certificate. A client with
#   the same two entries treats them as alternatives and sends only the first, without an error. It sends both only if the encryption
#   certificate is appended to the chain of the first entry.
# Affects: Go programs that use one configuration in both roles, and meet a TLCP server that requires the client's pair. A gmtls server
#   accepts the single certificate, so tests between two gmtls peers do not show it.
# Needs: Go. Works in a temporary directory.
set -euo pipefail
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
cat >main.go <<'GO'
package main

import (
	"crypto/rand"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"time"

	"github.com/tjfoc/gmsm/gmtls"
	"github.com/tjfoc/gmsm/sm2"
	"github.com/tjfoc/gmsm/x509"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func template(serial int64, name string, usage x509.KeyUsage) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, DNSNames: []string{"peer"}, KeyUsage: usage,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), SignatureAlgorithm: x509.SM2WithSM3,
		BasicConstraintsValid: true, IsCA: usage == x509.KeyUsageCertSign,
	}
}

func show(who string, c *gmtls.Conn) {
	fmt.Printf("  the %s received:", who)
	for _, cert := range c.ConnectionState().PeerCertificates {
		fmt.Print(" ", cert.Subject.CommonName)
	}
	fmt.Println()
}

func main() {
	caKey, ca, pool := must(sm2.GenerateKey(rand.Reader)), template(1, "ca", x509.KeyUsageCertSign), x509.NewCertPool()
	pool.AddCert(must(x509.ParseCertificate(must(x509.CreateCertificate(ca, ca, &caKey.PublicKey, caKey)))))
	issue := func(t *x509.Certificate) gmtls.Certificate {
		key := must(sm2.GenerateKey(rand.Reader))
		return gmtls.Certificate{Certificate: [][]byte{must(x509.CreateCertificate(t, ca, &key.PublicKey, caKey))}, PrivateKey: key}
	}
	sign, encrypt := issue(template(2, "signing", x509.KeyUsageDigitalSignature)), issue(template(3, "encryption", x509.KeyUsageKeyEncipherment))
	config := func(own ...gmtls.Certificate) *gmtls.Config {
		return &gmtls.Config{
			GMSupport: &gmtls.GMSupport{}, Certificates: own, RootCAs: pool, ClientCAs: pool, ServerName: "peer",
			ClientAuth: gmtls.RequireAndVerifyClientCert, CipherSuites: []uint16{gmtls.GMTLS_SM2_WITH_SM4_SM3},
		}
	}
	shake := func(what string, own ...gmtls.Certificate) {
		a, b := net.Pipe()
		client, server, done := gmtls.Client(a, config(own...)), gmtls.Server(b, config(sign, encrypt)), make(chan error)
		go func() { done <- server.Handshake() }()
		fmt.Println(what, "- errors:", client.Handshake(), <-done)
		show("client", client)
		show("server", server)
	}
	shake("two entries on both sides", sign, encrypt)
	shake("the client has one entry with both", gmtls.Certificate{Certificate: append(sign.Certificate, encrypt.Certificate...), PrivateKey: sign.PrivateKey})
}
GO
export GOFLAGS=-mod=mod GOWORK=off
go mod init probe 2>/dev/null
go get github.com/tjfoc/gmsm/gmtls@v1.4.1 2>/dev/null
go run . | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
two entries on both sides - errors: <nil> <nil>
  the client received: signing encryption
  the server received: signing
the client has one entry with both - errors: <nil> <nil>
  the client received: signing encryption
  the server received: signing encryption
WANT
