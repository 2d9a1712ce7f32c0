package tlcp

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"net"
	"testing"
	"time"
)

// newTLSConfig is the cheapest mutual TLS 1.3 with P-256 certificates: no ML-KEM and no tickets.
func newTLSConfig() *tls.Config {
	caKey := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	ca := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "root"},
		NotAfter:              time.Unix(4e9, 0),
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	pool := x509.NewCertPool()
	pool.AddCert(must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)))))
	leaf := must(x509.CreateCertificate(
		rand.Reader,
		&x509.Certificate{DNSNames: []string{"server"}, NotAfter: ca.NotAfter},
		ca,
		key.Public(),
		caKey,
	))
	return &tls.Config{
		Certificates:           []tls.Certificate{{Certificate: [][]byte{leaf}, PrivateKey: key}},
		RootCAs:                pool,
		ClientCAs:              pool,
		ServerName:             "server",
		ClientAuth:             tls.RequireAndVerifyClientCert,
		SessionTicketsDisabled: true,
		CurvePreferences:       []tls.CurveID{tls.CurveP256},
	}
}

// Run it with -cpu 1 to compare the work of both ends.
func BenchmarkHandshake(b *testing.B) {
	clientCfg, serverCfg := newMutualAuthConfigs()
	tlsCfg := newTLSConfig()
	run := func(name string, newEndpoints func(x, y net.Conn) (handshaker, handshaker)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				client, server := newEndpoints(net.Pipe())
				mustHandshake(b, client, server)
			}
		})
	}

	run("TLS", func(x, y net.Conn) (handshaker, handshaker) { return tls.Client(x, tlsCfg), tls.Server(y, tlsCfg) })
	run("TLCP", func(x, y net.Conn) (handshaker, handshaker) { return Client(x, clientCfg), Server(y, serverCfg) })
	run("TLCP-first-contact", func(x, y net.Conn) (handshaker, handshaker) {
		clientCfg, serverCfg := newMutualAuthConfigs()
		return Client(x, clientCfg), Server(y, serverCfg)
	})
}

func BenchmarkRecords(b *testing.B) {
	for _, suite := range bothSuites {
		b.Run(suite.String(), func(b *testing.B) {
			client, server := newConnectedPair(b, suite)
			data := make([]byte, maxPlaintext)
			b.SetBytes(maxPlaintext)
			b.ReportAllocs()
			for b.Loop() {
				must(client.Write(data))
				must(io.ReadFull(server, data))
			}
		})
	}
}
