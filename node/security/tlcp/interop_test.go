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

// gmtlsConfig configures an implementation that shares no code with this one, not even SM2, SM3 or
// SM4. It has only the CBC suite.
func gmtlsConfig(name string) *gmtls.Config {
	pool := theirx509.NewCertPool()
	pool.AddCert(must(theirx509.ParseCertificate(root.cert.Raw)))
	config := &gmtls.Config{
		GMSupport:    &gmtls.GMSupport{},
		RootCAs:      pool,
		ClientCAs:    pool,
		ServerName:   "server",
		CipherSuites: []uint16{uint16(CBC)},
	}
	for _, usage := range []smx509.KeyUsage{smx509.KeyUsageDigitalSignature, smx509.KeyUsageKeyEncipherment} {
		key := must(theirsm2.GenerateKey(rand.Reader))
		cert := root.certify(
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

func TestGmtlsServer(t *testing.T) {
	for _, policy := range []gmtls.ClientAuthType{gmtls.NoClientCert, gmtls.RequireAndVerifyClientCert} {
		a, b := sockets(t)
		cc, _ := configs()
		sc := gmtlsConfig("server")
		sc.ClientAuth = policy
		client := Client(a, cc)
		server := gmtls.Server(b, sc)
		mustShake(t, client, server)
		echo(t, client, server)
	}
}

func TestGmtlsClient(t *testing.T) {
	cc := gmtlsConfig("client")
	_, sc := configs()
	a, b := sockets(t)

	// Given the pair, gmtls sends only the first certificate.
	if _, err := shake(gmtls.Client(a, cc), Server(b, sc)); !errors.Is(err, errIncompletePair) {
		t.Errorf("Handshake() = %v, want %v", err, errIncompletePair)
	}

	cc.Certificates[0].Certificate = append(cc.Certificates[0].Certificate, cc.Certificates[1].Certificate...)
	for _, sc.ClientAuth = range []ClientAuth{NoClientCert, RequireClientCert} {
		a, b := sockets(t)
		client := gmtls.Client(a, cc)
		server := Server(b, sc)
		mustShake(t, client, server)
		echo(t, client, server)
	}
}
