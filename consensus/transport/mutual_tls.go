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

// mutualTLSLayer is TCP with mutual TLS 1.3. The dialer verifies that it reached the member at that
// address, and the listener that the dialer is a member. Sessions are not resumed, so every
// connection is checked.
type mutualTLSLayer struct {
	net.Listener
	network         Network // nil selects TCP
	advertiseAddr   string
	localProvince   trust.Province
	credentials     Credentials
	secureChannel   SecureChannel // if set, it replaces TLS and credentials
	members         MembersFunc
	isRemoved       func(id string) bool // may be nil
	recheckInterval time.Duration        // how long a connection is trusted before its member is looked up again
}

// memberRecheckInterval is how long a node that was removed may still use an existing connection.
const memberRecheckInterval = time.Second

// Addr returns the address under which the other nodes reach this one.
func (m *mutualTLSLayer) Addr() net.Addr { return hostPortAddr(m.advertiseAddr) }

// Dial connects to the member at an address, and to nobody else.
func (m *mutualTLSLayer) Dial(ctx context.Context, addr raft.ServerAddress) (net.Conn, error) {
	expectedID, err := m.members.IDByAddress(addr)
	if err != nil {
		return nil, err
	}

	rawConn, err := NetworkOrTCP(m.network).Dial(ctx, string(addr))
	if err != nil {
		return nil, fmt.Errorf("connecting to %s: %w", expectedID, err)
	}

	conn, err := m.wrapClient(rawConn, func(id string) error {
		if id != expectedID {
			return fmt.Errorf("%w: found %s at %s, expected %s", ErrWrongPeer, id, addr, expectedID)
		}

		return nil
	})
	if err != nil {
		_ = rawConn.Close()
		return nil, fmt.Errorf("connecting to %s: %w", expectedID, err)
	}

	if err := conn.HandshakeContext(ctx); err != nil {
		_ = rawConn.Close()
		return nil, fmt.Errorf("connecting to %s: %w", expectedID, err)
	}

	return conn, nil
}

// Accept returns the next connection. The handshake happens on the first Read, so a silent client
// does not block the listener.
func (m *mutualTLSLayer) Accept() (net.Conn, error) {
	rawConn, err := m.Listener.Accept()
	if err != nil {
		return nil, err
	}

	conn := &inboundConn{layer: m}
	conn.SecureConn = m.wrapServer(rawConn, func(id string) error {
		conn.peerID = id
		conn.membershipCheckedAt = time.Now()
		if m.isRemoved != nil && m.isRemoved(id) {
			return nil
		}

		_, err := m.members.ServerAddr(raft.ServerID(id))
		return err
	})

	return conn, nil
}

func (m *mutualTLSLayer) wrapClient(rawConn net.Conn, checkPeer func(id string) error) (SecureConn, error) {
	if m.secureChannel != nil {
		return m.secureChannel.Secure(rawConn, false, m.withProvinceCheck(checkPeer)), nil
	}

	cfg, err := m.tlsConfig(x509.ExtKeyUsageServerAuth, checkPeer)
	if err != nil {
		return nil, err
	}

	return tls.Client(rawConn, cfg), nil
}

func (m *mutualTLSLayer) wrapServer(rawConn net.Conn, checkPeer func(id string) error) SecureConn {
	if m.secureChannel != nil {
		return m.secureChannel.Secure(rawConn, true, m.withProvinceCheck(checkPeer))
	}

	return tls.Server(rawConn, &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return m.tlsConfig(x509.ExtKeyUsageClientAuth, checkPeer)
		},
	})
}

// withProvinceCheck extends checkPeer to reject the nodes of other provinces.
func (m *mutualTLSLayer) withProvinceCheck(checkPeer func(id string) error) func(trust.Province, string) error {
	return func(province trust.Province, id string) error {
		if province != m.localProvince {
			return fmt.Errorf("%w: its certificate is for %.100q, expected %s",
				ErrWrongPeer, NodeURI(province, id), NodeURI(m.localProvince, "…"))
		}

		return checkPeer(id)
	}
}

// tlsConfig returns the TLS configuration of one handshake. checkPeer receives the id from the
// verified certificate.
func (m *mutualTLSLayer) tlsConfig(usage x509.ExtKeyUsage, checkPeer func(id string) error) (*tls.Config, error) {
	certificate, roots, err := m.credentials.Current()
	if err != nil {
		return nil, fmt.Errorf("loading the cluster certificate: %w", err)
	}

	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{*certificate},
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // the names are not host names; VerifyConnection verifies on both sides
		SessionTicketsDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			id, err := m.verifyChain(s.PeerCertificates, roots, usage)
			if err != nil {
				return err
			}

			return checkPeer(id)
		},
	}, nil
}

// verifyChain verifies a certificate chain and returns its node id.
func (m *mutualTLSLayer) verifyChain(
	chain []*x509.Certificate,
	roots *x509.CertPool,
	usage x509.ExtKeyUsage,
) (string, error) {
	if len(chain) == 0 {
		return "", fmt.Errorf("%w: no certificate was presented", ErrWrongPeer)
	}

	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}

	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: intermediates,
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrWrongPeer, err)
	}

	return nodeIDFromCert(chain[0], m.localProvince)
}

// nodeIDFromCert returns the id in a certificate, which must have exactly one name, in the given
// province.
func nodeIDFromCert(cert *x509.Certificate, province trust.Province) (string, error) {
	if len(cert.URIs) != 1 {
		return "", fmt.Errorf("%w: its certificate has %d names, expected 1", ErrWrongPeer, len(cert.URIs))
	}

	u := cert.URIs[0]
	id := strings.TrimPrefix(u.Path, "/")
	if id == "" || *u != *NodeURI(province, id) {
		return "", fmt.Errorf("%w: its certificate is for %.100q, expected %s", ErrWrongPeer, u, NodeURI(province, "…"))
	}

	return id, nil
}

// inboundConn is an incoming connection. Its handshake has a timeout, and reads fail once its
// member is removed. One goroutine reads it.
type inboundConn struct {
	SecureConn
	layer               *mutualTLSLayer
	handshakeDone       bool
	peerID              string
	membershipCheckedAt time.Time
}

// PeerID returns the id in the peer's certificate. It is valid after the first Read.
func (c *inboundConn) PeerID() string { return c.peerID }

// Read performs the handshake first.
func (c *inboundConn) Read(b []byte) (int, error) {
	if !c.handshakeDone {
		ctx, cancel := context.WithTimeout(context.Background(), StepTimeout)
		defer cancel()

		if err := c.HandshakeContext(ctx); err != nil {
			return 0, err
		}

		c.handshakeDone = true
	}

	n, err := c.SecureConn.Read(b)
	if err != nil {
		return n, err
	}

	// The read may have blocked for a long time, so check afterwards that the peer is still a member.
	if now := time.Now(); now.Sub(c.membershipCheckedAt) >= c.layer.recheckInterval {
		if _, err := c.layer.members.ServerAddr(raft.ServerID(c.peerID)); err != nil {
			return 0, err
		}

		c.membershipCheckedAt = now
	}

	return n, nil
}
