package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/trust"
)

// Credentials authenticate this node to the other members. They must be safe for concurrent use.
type Credentials interface {
	// Current returns the node's certificate and the trusted CAs. It is called for every handshake,
	// so a renewal needs no restart.
	Current() (*tls.Certificate, *x509.CertPool, error)
}

// NodeURI is the name that a node's certificate carries: hutong-node://<province>/<id>.
func NodeURI(p trust.Province, id string) *url.URL {
	return &url.URL{Scheme: nodeScheme, Host: string(p), Path: "/" + id}
}

const nodeScheme = "hutong-node"

// ErrWrongPeer is returned when the other end of a connection is not the expected member.
var ErrWrongPeer = errors.New("the peer is not the expected node")

// mutual is TCP with mutual TLS 1.3. The dialer verifies that it reached the member at that
// address, and the listener that the dialer is a member. Sessions are not resumed, so every
// connection is checked.
type mutual struct {
	net.Listener
	network     Network // nil: TCP
	advertise   string
	own         trust.Province
	credentials Credentials
	channel     Channel // if set, it replaces TLS and credentials
	members     Members
	removed     func(id string) bool // may be nil
	recheck     time.Duration        // how long a connection is trusted before its member is looked up again
}

// memberRecheck is how long a node that was removed may still use a connection that it has.
const memberRecheck = time.Second

// Addr returns the address under which the other nodes reach this one.
func (m *mutual) Addr() net.Addr { return address(m.advertise) }

// Dial connects to the member at an address, and to nobody else.
func (m *mutual) Dial(ctx context.Context, to raft.ServerAddress) (net.Conn, error) {
	want, err := m.members.At(to)
	if err != nil {
		return nil, err
	}

	raw, err := OrTCP(m.network).Dial(ctx, string(to))
	if err != nil {
		return nil, fmt.Errorf("connecting to %s: %w", want, err)
	}

	conn, err := m.client(raw, func(id string) error {
		if id != want {
			return fmt.Errorf("%w: %s is at %s, want %s", ErrWrongPeer, id, to, want)
		}

		return nil
	})
	if err == nil {
		err = conn.HandshakeContext(ctx)
	}

	if err != nil {
		raw.Close()
		return nil, fmt.Errorf("connecting to %s: %w", want, err)
	}

	return conn, nil
}

// Accept returns the next connection. The handshake happens on the first Read, so a silent client
// does not block the listener.
func (m *mutual) Accept() (net.Conn, error) {
	raw, err := m.Listener.Accept()
	if err != nil {
		return nil, err
	}

	a := &accepted{from: m}
	a.SecureConn = m.server(raw, func(id string) error {
		a.id = id
		a.checked = time.Now()
		if m.removed != nil && m.removed(id) {
			return nil
		}

		_, err := m.members.ServerAddr(raft.ServerID(id))
		return err
	})

	return a, nil
}

func (m *mutual) client(raw net.Conn, check func(id string) error) (SecureConn, error) {
	if m.channel != nil {
		return m.channel.Secure(raw, false, m.inProvince(check)), nil
	}

	c, err := m.settings(x509.ExtKeyUsageServerAuth, check)
	if err != nil {
		return nil, err
	}

	return tls.Client(raw, c), nil
}

func (m *mutual) server(raw net.Conn, check func(id string) error) SecureConn {
	if m.channel != nil {
		return m.channel.Secure(raw, true, m.inProvince(check))
	}

	return tls.Server(raw, &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return m.settings(x509.ExtKeyUsageClientAuth, check)
		},
	})
}

// inProvince extends check to reject the nodes of other provinces.
func (m *mutual) inProvince(check func(id string) error) func(trust.Province, string) error {
	return func(p trust.Province, id string) error {
		if p != m.own {
			return fmt.Errorf("%w: its certificate is for %.100q, want %s",
				ErrWrongPeer, NodeURI(p, id), NodeURI(m.own, "…"))
		}

		return check(id)
	}
}

// settings returns the TLS configuration of one handshake. check receives the id from the verified
// certificate.
func (m *mutual) settings(usage x509.ExtKeyUsage, check func(id string) error) (*tls.Config, error) {
	certificate, roots, err := m.credentials.Current()
	if err != nil {
		return nil, fmt.Errorf("opening the certificate of the cluster: %w", err)
	}

	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{*certificate},
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // the names are not host names; VerifyConnection verifies on both sides
		SessionTicketsDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			id, err := m.verify(s.PeerCertificates, roots, usage)
			if err != nil {
				return err
			}

			return check(id)
		},
	}, nil
}

// verify verifies a certificate chain and returns its node id.
func (m *mutual) verify(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) (string, error) {
	if len(chain) == 0 {
		return "", fmt.Errorf("%w: it presents no certificate", ErrWrongPeer)
	}

	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}

	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: between,
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrWrongPeer, err)
	}

	return nodeOf(chain[0], m.own)
}

// nodeOf returns the id in a certificate, which must have exactly one name, in the given province.
func nodeOf(c *x509.Certificate, own trust.Province) (string, error) {
	if len(c.URIs) != 1 {
		return "", fmt.Errorf("%w: its certificate has %d names, want 1", ErrWrongPeer, len(c.URIs))
	}

	u := c.URIs[0]
	id := strings.TrimPrefix(u.Path, "/")
	if id == "" || *u != *NodeURI(own, id) {
		return "", fmt.Errorf("%w: its certificate is for %.100q, want %s", ErrWrongPeer, u, NodeURI(own, "…"))
	}

	return id, nil
}

// accepted is an incoming connection. Its handshake has a timeout, and reads fail once its member
// is removed. One goroutine reads it.
type accepted struct {
	SecureConn
	from       *mutual
	handshaken bool
	id         string
	checked    time.Time // when id was last found to be a member
}

// PeerID returns the id in the peer's certificate. It is valid after the first Read.
func (a *accepted) PeerID() string { return a.id }

// Read performs the handshake first.
func (a *accepted) Read(b []byte) (int, error) {
	if !a.handshaken {
		ctx, cancel := context.WithTimeout(context.Background(), StepTimeout)
		defer cancel()

		if err := a.HandshakeContext(ctx); err != nil {
			return 0, err
		}

		a.handshaken = true
	}

	n, err := a.SecureConn.Read(b)
	if err != nil {
		return n, err
	}

	// The read may have blocked for a long time, so check afterwards that the peer is still a member.
	if now := time.Now(); now.Sub(a.checked) >= a.from.recheck {
		if _, err := a.from.members.ServerAddr(raft.ServerID(a.id)); err != nil {
			return 0, err
		}

		a.checked = now
	}

	return n, nil
}
