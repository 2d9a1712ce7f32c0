package tlcp

import (
	"bytes"
	"crypto/rand"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"net"
	"testing"
	"time"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// A keyPair is a certificate with its key.
type keyPair struct {
	cert *certs.Certificate
	key  *sm2sig.PrivateKey
}

type certEdit = func(*smx509.Certificate)

// certify issues a certificate. If ca has only a key, the certificate is self-signed.
func (ca keyPair) certify(name string, usage smx509.KeyUsage, public any, edits ...certEdit) *certs.Certificate {
	t := &smx509.Certificate{
		SerialNumber:          must(rand.Int(rand.Reader, big.NewInt(1<<62))),
		Subject:               pkix.Name{CommonName: name},
		DNSNames:              []string{name},
		NotBefore:             time.Unix(9e8, 0),
		NotAfter:              time.Unix(4e9, 0),
		KeyUsage:              usage,
		BasicConstraintsValid: true,
		IsCA:                  usage == smx509.KeyUsageCertSign,
	}
	for _, e := range edits {
		e(t)
	}

	parent := t
	if ca.cert != nil {
		parent = must(smx509.ParseCertificate(ca.cert.Raw))
	}

	return must(certs.Parse(must(smx509.CreateCertificate(rand.Reader, t, parent, public, ca.key.CryptoSigner()))))
}

func (ca keyPair) issueKeyPair(name string, usage smx509.KeyUsage, edits ...certEdit) keyPair {
	key := must(sm2sig.Generate(nil))
	if ca.key == nil {
		ca.key = key
	}

	return keyPair{ca.certify(name, usage, key.CryptoSigner().Public(), edits...), key}
}

func (ca keyPair) issueIdentity(name string, edits ...certEdit) *Identity {
	s := ca.issueKeyPair(name, smx509.KeyUsageDigitalSignature, edits...)
	e := ca.issueKeyPair(name, smx509.KeyUsageKeyEncipherment, edits...)
	return &Identity{SignCert: s.cert, SignKey: s.key, EncryptCert: e.cert, EncryptKey: e.key}
}

func always[T any](v T) func() T { return func() T { return v } }

var (
	rootCA         = keyPair{}.issueKeyPair("root", smx509.KeyUsageCertSign)
	clientIdentity = rootCA.issueIdentity("client")
	serverIdentity = rootCA.issueIdentity("server")
	bothSuites     = []Suite{GCM, CBC}
)

// newMutualAuthConfigs returns the two sides of a mutual handshake.
func newMutualAuthConfigs(suites ...Suite) (client, server *Config) {
	roots := always(NewCAPool([]*certs.Certificate{rootCA.cert}))
	return &Config{Identity: always(clientIdentity), Authorities: roots, ServerName: "server", Suites: suites},
		&Config{Identity: always(serverIdentity), Authorities: roots, ClientAuth: RequireClientCert}
}

// A tappedConn is a socket whose writes a test can watch and change.
type tappedConn struct {
	net.Conn
	onWrite func([]byte) []byte
}

func (w *tappedConn) Write(b []byte) (int, error) {
	if w.onWrite == nil {
		return w.Conn.Write(b)
	}

	_, err := w.Conn.Write(w.onWrite(bytes.Clone(b)))
	return len(b), err
}

func newSocketPair(t testing.TB) (a, b *tappedConn) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()

	a = &tappedConn{Conn: must(net.Dial("tcp", l.Addr().String()))}
	b = &tappedConn{Conn: must(l.Accept())}
	t.Cleanup(func() {
		a.Close()
		b.Close()
	})

	return a, b
}

type handshaker interface {
	net.Conn
	Handshake() error
}

func runHandshake(client, server handshaker) (clientErr, serverErr error) {
	done := make(chan error)
	go func() { done <- server.Handshake() }()
	clientErr = client.Handshake()
	return clientErr, <-done
}

func mustHandshake(t testing.TB, client, server handshaker) {
	t.Helper()
	if clientErr, serverErr := runHandshake(client, server); clientErr != nil || serverErr != nil {
		t.Fatalf("handshake: client %v, server %v", clientErr, serverErr)
	}
}

func newConnectedPair(t testing.TB, suite Suite) (client, server *Conn) {
	a, b := newSocketPair(t)
	clientCfg, serverCfg := newMutualAuthConfigs(suite)
	client = Client(a, clientCfg)
	server = Server(b, serverCfg)
	mustHandshake(t, client, server)
	return client, server
}

// assertEchoWorks sends data of many sizes through both directions at once, and closes the
// connections.
func assertEchoWorks(t *testing.T, client, server net.Conn) {
	t.Helper()
	want := make([]byte, 100_000)
	rand.Read(want)
	done := make(chan error, 2)
	go func() {
		_, err := io.Copy(server, server)
		server.Close()
		done <- err
	}()

	go func() {
		rest := want
		for n := range 150 {
			client.Write(rest[:n])
			rest = rest[n:]
		}

		client.Write(rest)
		done <- client.(interface{ CloseWrite() error }).CloseWrite()
	}()

	if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, want) {
		t.Errorf("echo = %d bytes, %v; want the %d that were sent", len(got), err, len(want))
	}

	client.Close()
	a := <-done
	b := <-done
	if a != nil || b != nil {
		t.Errorf("echo: %v, %v", a, b)
	}
}
