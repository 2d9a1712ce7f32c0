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

type edit = func(*smx509.Certificate)

// certify issues a certificate. If ca has only a key, the certificate is self-signed.
func (ca keyPair) certify(name string, usage smx509.KeyUsage, public any, edits ...edit) *certs.Certificate {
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

func (ca keyPair) issue(name string, usage smx509.KeyUsage, edits ...edit) keyPair {
	key := must(sm2sig.Generate(nil))
	if ca.key == nil {
		ca.key = key
	}

	return keyPair{ca.certify(name, usage, key.CryptoSigner().Public(), edits...), key}
}

func (ca keyPair) identity(name string, edits ...edit) *Identity {
	s := ca.issue(name, smx509.KeyUsageDigitalSignature, edits...)
	e := ca.issue(name, smx509.KeyUsageKeyEncipherment, edits...)
	return &Identity{SignCert: s.cert, SignKey: s.key, EncryptCert: e.cert, EncryptKey: e.key}
}

func always[T any](v T) func() T { return func() T { return v } }

var (
	root       = keyPair{}.issue("root", smx509.KeyUsageCertSign)
	clientID   = root.identity("client")
	serverID   = root.identity("server")
	bothSuites = []Suite{GCM, CBC}
)

// configs returns the two sides of a mutual handshake.
func configs(suites ...Suite) (client, server *Config) {
	roots := always(NewCAPool([]*certs.Certificate{root.cert}))
	return &Config{Identity: always(clientID), Authorities: roots, ServerName: "server", Suites: suites},
		&Config{Identity: always(serverID), Authorities: roots, ClientAuth: RequireClientCert}
}

// A tap is a socket whose writes a test can watch and change.
type tap struct {
	net.Conn
	change func([]byte) []byte
}

func (w *tap) Write(b []byte) (int, error) {
	if w.change == nil {
		return w.Conn.Write(b)
	}

	_, err := w.Conn.Write(w.change(bytes.Clone(b)))
	return len(b), err
}

func sockets(t testing.TB) (a, b *tap) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()

	a = &tap{Conn: must(net.Dial("tcp", l.Addr().String()))}
	b = &tap{Conn: must(l.Accept())}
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

func shake(client, server handshaker) (clientErr, serverErr error) {
	done := make(chan error)
	go func() { done <- server.Handshake() }()
	clientErr = client.Handshake()
	return clientErr, <-done
}

func mustShake(t testing.TB, client, server handshaker) {
	t.Helper()
	if c, s := shake(client, server); c != nil || s != nil {
		t.Fatalf("handshake: client %v, server %v", c, s)
	}
}

func connect(t testing.TB, suite Suite) (client, server *Conn) {
	a, b := sockets(t)
	cc, sc := configs(suite)
	client = Client(a, cc)
	server = Server(b, sc)
	mustShake(t, client, server)
	return client, server
}

// echo sends data of many sizes through both directions at once, and closes the connections.
func echo(t *testing.T, client, server net.Conn) {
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
