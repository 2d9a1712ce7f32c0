package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

const (
	local   = consensustest.LocalProvince
	foreign = consensustest.ForeignProvince
)

// listenTLS opens a node's TLS layer on a loopback port, and closes it when the test ends.
func listenTLS(t testing.TB, c Credentials, members *[]raft.Server) *mutualTLSLayer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { l.Close() })
	return &mutualTLSLayer{
		Listener:      l,
		localProvince: local,
		credentials:   c,
		members:       func() []raft.Server { return *members },
	}
}

// exchangeByte sends a byte and its echo, and returns the errors of both ends.
func exchangeByte(t testing.TB, from, to *mutualTLSLayer) (dialErr, acceptErr error) {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		c, err := to.Accept()
		if err != nil {
			done <- err
			return
		}
		defer c.Close()

		b := make([]byte, 1)
		if _, err = io.ReadFull(c, b); err == nil {
			_, err = c.Write(b)
		}

		done <- err
	}()

	c, err := from.Dial(t.Context(), raft.ServerAddress(to.Listener.Addr().String()))
	if err == nil {
		_, err = c.Write([]byte{7})
		if err == nil {
			_, err = io.ReadFull(c, make([]byte, 1))
		}

		c.Close()
	}

	return err, <-done
}

// No data passes unless both ends have valid member certificates.
func TestMutualRefuses(t *testing.T) {
	ca := consensustest.NewCA()
	other := consensustest.NewCA()
	withURIs := func(uris ...*url.URL) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.URIs = uris }
	}

	for _, test := range []struct {
		name     string
		bad      *consensustest.Credentials
		wantText string
	}{
		{"another cluster's certificate", func() *consensustest.Credentials {
			s := other.Issue(NodeURI(local, "n2"), nil)
			s.TrustOnly(ca)
			return s
		}(), "unknown authority"},
		{
			"an expired certificate",
			ca.Issue(NodeURI(local, "n2"), func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }),
			"expired",
		},
		{
			"a certificate that is not yet good",
			ca.Issue(NodeURI(local, "n2"), func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) }),
			"not yet valid",
		},
		{"the certificate of no member", ca.Issue(NodeURI(local, "n7"), nil), "n7"},
		{
			"another province's certificate",
			ca.Issue(NodeURI(local, "n2"), withURIs(NodeURI(foreign, "n2"))),
			string(foreign),
		},
		{"a certificate without a name", ca.Issue(NodeURI(local, "n2"), withURIs()), "0 names"},
		{
			"a certificate with two names",
			ca.Issue(NodeURI(local, "n2"), withURIs(NodeURI(local, "n2"), NodeURI(local, "n1"))),
			"2 names",
		},
		{
			"a certificate with a name of another kind",
			ca.Issue(NodeURI(local, "n2"), withURIs(&url.URL{Scheme: "https", Host: string(local), Path: "/n2"})),
			"https",
		},
		{
			"a certificate for another use",
			ca.Issue(NodeURI(local, "n2"), func(c *x509.Certificate) {
				c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageEmailProtection}
			}),
			"incompatible key usage",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			var members []raft.Server
			good := listenTLS(t, ca.Issue(NodeURI(local, "n1"), nil), &members)
			bad := listenTLS(t, test.bad, &members)
			members = []raft.Server{
				{ID: "n1", Address: raft.ServerAddress(good.Listener.Addr().String())},
				{ID: "n2", Address: raft.ServerAddress(bad.Listener.Addr().String())},
			}
			err, _ := exchangeByte(t, good, bad)
			if !errors.Is(err, ErrWrongPeer) || !strings.Contains(err.Error(), test.wantText) {
				t.Errorf("Dial(a node with %s) = %v, want ErrWrongPeer with %q", test.name, err, test.wantText)
			}

			dialErr, acceptErr := exchangeByte(t, bad, good)
			if !errors.Is(acceptErr, ErrWrongPeer) || !strings.Contains(acceptErr.Error(), test.wantText) {
				t.Errorf("reading from a node with %s = %v, want ErrWrongPeer with %q",
					test.name, acceptErr, test.wantText)
			}

			if dialErr == nil {
				t.Errorf("a node with %s had an answer", test.name)
			}
		})
	}
}

// The certificate must belong to the member at the dialed address.
func TestMutualRefusesADifferentMember(t *testing.T) {
	ca := consensustest.NewCA()
	var members []raft.Server
	n1 := listenTLS(t, ca.Issue(NodeURI(local, "n1"), nil), &members)
	n2 := listenTLS(t, ca.Issue(NodeURI(local, "n2"), nil), &members)
	n3 := listenTLS(t, ca.Issue(NodeURI(local, "n3"), nil), &members)
	addressOf := func(m *mutualTLSLayer) raft.ServerAddress { return raft.ServerAddress(m.Listener.Addr().String()) }
	members = []raft.Server{
		{ID: "n1", Address: addressOf(n1)},
		{ID: "n2", Address: addressOf(n2)},
		{ID: "n3", Address: addressOf(n3)},
	}
	if dialErr, acceptErr := exchangeByte(t, n1, n2); dialErr != nil || acceptErr != nil {
		t.Errorf("exchangeByte(n1, n2) = %v, %v, want no error", dialErr, acceptErr)
	}

	members[1].Address = addressOf(n3)
	members[2].Address = addressOf(n2)
	err, _ := exchangeByte(t, n1, n2)
	if !errors.Is(err, ErrWrongPeer) || !strings.Contains(err.Error(), "expected n3") {
		t.Errorf("Dial(the address of n3, where n2 is) = %v, want ErrWrongPeer that names n3", err)
	}

	if _, err := n1.Dial(t.Context(), "127.0.0.1:1"); !errors.Is(err, ErrWrongPeer) {
		t.Errorf("Dial(nobody's address) = %v, want ErrWrongPeer", err)
	}

	members = members[:2] // n2, with a good certificate, was removed
	members[1] = raft.Server{ID: "n3", Address: addressOf(n3)}
	_, acceptErr := exchangeByte(t, n2, n1)
	if !errors.Is(acceptErr, ErrWrongPeer) || !strings.Contains(acceptErr.Error(), "n2") {
		t.Errorf("reading from a removed member = %v, want ErrWrongPeer that names it", acceptErr)
	}
}

// A node that is removed loses the connections that it has, too.
func TestMutualEndsWithTheMembership(t *testing.T) {
	ca := consensustest.NewCA()
	var mu sync.Mutex
	var members []raft.Server
	n1 := listenTLS(t, ca.Issue(NodeURI(local, "n1"), nil), &members)
	n2 := listenTLS(t, ca.Issue(NodeURI(local, "n2"), nil), &members)
	members = []raft.Server{{ID: "n1", Address: raft.ServerAddress(n1.Listener.Addr().String())}, {ID: "n2"}}
	n1.members = func() []raft.Server {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(members)
	}

	readErrs := make(chan error)
	go func() {
		c, err := n1.Accept()
		for err == nil {
			_, err = io.ReadFull(c, make([]byte, 1))
			readErrs <- err
		}
	}()

	c, err := n2.Dial(t.Context(), members[0].Address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	sendByte := func() error {
		if _, err := c.Write([]byte{7}); err != nil {
			t.Fatal(err)
		}

		return <-readErrs
	}

	if err := sendByte(); err != nil {
		t.Errorf("reading from a member = %v, want no error", err)
	}

	mu.Lock()
	members = members[:1]
	mu.Unlock()
	if err := sendByte(); !errors.Is(err, ErrWrongPeer) {
		t.Errorf("reading from a node that was removed = %v, want ErrWrongPeer", err)
	}
}

// Clients without TLS 1.3 or without a certificate are rejected.
func TestMutualRefusesPlainClients(t *testing.T) {
	ca := consensustest.NewCA()
	var members []raft.Server
	n1 := listenTLS(t, ca.Issue(NodeURI(local, "n1"), nil), &members)
	members = []raft.Server{{ID: "n1", Address: raft.ServerAddress(n1.Listener.Addr().String())}}
	address := n1.Listener.Addr().String()
	for name, dial := range map[string]func() (net.Conn, error){
		"plain TCP": func() (net.Conn, error) { return net.Dial("tcp", address) },
		"no certificate": func() (net.Conn, error) {
			return tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		},
		"TLS 1.2": func() (net.Conn, error) {
			own, _, _ := n1.credentials.Current()
			return tls.Dial("tcp", address, &tls.Config{
				InsecureSkipVerify: true,
				MaxVersion:         tls.VersionTLS12,
				Certificates:       []tls.Certificate{*own},
			})
		},
	} {
		done := make(chan error, 1)
		go func() {
			c, err := n1.Accept()
			if err == nil {
				defer c.Close()
				_, err = io.ReadFull(c, make([]byte, 1))
			}

			done <- err
		}()

		if c, err := dial(); err == nil {
			_, _ = c.Write([]byte("\x00an AppendEntries of Raft"))
			_, _ = io.ReadAll(c)
			c.Close()
		}

		if err := <-done; err == nil {
			t.Errorf("a client with %s was heard, want an error", name)
		}
	}
}

// A renewed certificate is shown with the next connection; the CA can be replaced, too.
func TestMutualTakesUpNewCertificates(t *testing.T) {
	ca := consensustest.NewCA()
	next := consensustest.NewCA()
	var members []raft.Server
	first := ca.Issue(NodeURI(local, "n1"), nil)
	second := ca.Issue(NodeURI(local, "n2"), nil)
	n1 := listenTLS(t, first, &members)
	n2 := listenTLS(t, second, &members)
	members = []raft.Server{
		{ID: "n1", Address: raft.ServerAddress(n1.Listener.Addr().String())},
		{ID: "n2", Address: raft.ServerAddress(n2.Listener.Addr().String())},
	}
	second.UseCertificateOf(next.Issue(NodeURI(local, "n2"), nil))
	if err, _ := exchangeByte(t, n1, n2); !errors.Is(err, ErrWrongPeer) {
		t.Errorf("Dial(a node under a new CA) = %v, want ErrWrongPeer", err)
	}

	first.Trust(next)
	if err, acceptErr := exchangeByte(t, n1, n2); err != nil || acceptErr != nil {
		t.Errorf("exchangeByte() with both CAs believed = %v, %v, want no error", err, acceptErr)
	}
}
