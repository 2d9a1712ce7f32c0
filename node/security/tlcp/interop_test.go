package tlcp

import (
	"crypto/ecdsa"
	"crypto/rand"
	"errors"
	"testing"

	"github.com/emmansun/gmsm/smx509"
	"github.com/tjfoc/gmsm/gmtls"
	theirsm2 "github.com/tjfoc/gmsm/sm2"
	theirx509 "github.com/tjfoc/gmsm/x509"
)

// newGmtlsConfig configures an implementation that shares no code with this one, not even SM2, SM3 or
// SM4. It has only the CBC suite.
func newGmtlsConfig(name string) *gmtls.Config {
	pool := theirx509.NewCertPool()
	pool.AddCert(must(theirx509.ParseCertificate(rootCA.cert.Raw)))
	config := &gmtls.Config{
		GMSupport:    &gmtls.GMSupport{},
		RootCAs:      pool,
		ClientCAs:    pool,
		ServerName:   "server",
		CipherSuites: []uint16{uint16(CBC)},
	}
	for _, usage := range []smx509.KeyUsage{smx509.KeyUsageDigitalSignature, smx509.KeyUsageKeyEncipherment} {
		key := must(theirsm2.GenerateKey(rand.Reader))
		cert := rootCA.certify(
			name,
			usage,
			must(smx509.ParsePKIXPublicKey(must(theirx509.MarshalSm2PublicKey(&key.PublicKey)))).(*ecdsa.PublicKey),
		)
		config.Certificates = append(config.Certificates, gmtls.Certificate{
			Certificate: [][]byte{cert.Raw},
			PrivateKey:  key,
		})
	}

	return config
}

// The client works with the server of gmtls, an independent implementation of TLCP.
func TestGmtlsServer(t *testing.T) {
	for _, policy := range []gmtls.ClientAuthType{gmtls.NoClientCert, gmtls.RequireAndVerifyClientCert} {
		a, b := newSocketPair(t)
		clientCfg, _ := newMutualAuthConfigs()
		serverCfg := newGmtlsConfig("server")
		serverCfg.ClientAuth = policy
		client := Client(a, clientCfg)
		server := gmtls.Server(b, serverCfg)
		mustHandshake(t, client, server)
		assertEchoWorks(t, client, server)
	}
}

// The server works with the client of gmtls, an independent implementation of TLCP.
func TestGmtlsClient(t *testing.T) {
	clientCfg := newGmtlsConfig("client")
	_, serverCfg := newMutualAuthConfigs()
	a, b := newSocketPair(t)

	// Given the pair, gmtls sends only the first certificate.
	if _, err := runHandshake(gmtls.Client(a, clientCfg), Server(b, serverCfg)); !errors.Is(err, errIncompletePair) {
		t.Errorf("Handshake() = %v, want %v", err, errIncompletePair)
	}

	clientCfg.Certificates[0].Certificate = append(clientCfg.Certificates[0].Certificate,
		clientCfg.Certificates[1].Certificate...)
	for _, serverCfg.ClientAuth = range []ClientAuth{NoClientCert, RequireClientCert} {
		a, b := newSocketPair(t)
		client := gmtls.Client(a, clientCfg)
		server := Server(b, serverCfg)
		mustHandshake(t, client, server)
		assertEchoWorks(t, client, server)
	}
}
