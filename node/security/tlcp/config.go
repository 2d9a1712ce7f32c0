// Package tlcp implements TLCP 1.1 (GB/T 38636-2020), the Chinese protocol for transport security,
// with the cipher suites ECC_SM4_GCM_SM3 and ECC_SM4_CBC_SM3. Its API follows crypto/tls.
//
// TLCP resembles TLS 1.1 and 1.2 with the algorithms SM2, SM3 and SM4. The main difference is that
// a party authenticates with two certificates, one for signing and one for encryption. In the ECC
// suites the client encrypts the pre-master secret to the server's encryption key, so there is no
// forward secrecy: whoever obtains that key can decrypt recorded traffic.
//
// The package has no session resumption, renegotiation, compression or extensions, and it never
// falls back to TLS. docs/formats/tlcp.md lists its choices where the standard leaves them open.
package tlcp

import (
	"context"
	"fmt"
	"net"
	"time"
)

// A Suite is a cipher suite of GB/T 38636, table 2.
type Suite uint16

// The supported suites.
const (
	GCM Suite = 0xe053 // ECC_SM4_GCM_SM3
	CBC Suite = 0xe013 // ECC_SM4_CBC_SM3
)

// String returns the standard's name.
func (s Suite) String() string {
	switch s {
	case GCM:
		return "ECC_SM4_GCM_SM3"
	case CBC:
		return "ECC_SM4_CBC_SM3"
	}

	return fmt.Sprintf("%#04x", uint16(s))
}

// ClientAuth is a server's policy for client certificates. The server verifies all certificates
// that it receives.
type ClientAuth int

// The client certificate policies.
const (
	NoClientCert ClientAuth = iota
	OptionalClientCert
	RequireClientCert
)

// A Config configures a client or a server. Connections may share it and call its functions
// concurrently. It must not change after its first use.
type Config struct {
	// Identity returns this side's certificates and keys, once for each handshake. For an anonymous
	// client, either the function or its result is nil.
	Identity func() *Identity
	// Authorities returns the CAs that the peer's certificates must chain to. A nil result refuses
	// all certificates. The function is called once for each handshake. An open connection also
	// calls it for each Write and each received record, and fails with ErrRevoked once a key of the
	// peer is revoked.
	Authorities func() *CAPool
	// ServerName is the DNS name or IP address that a client requires in the server's certificate.
	// Empty skips this check.
	ServerName string
	// VerifyPeer can refuse certificates after the other checks. The peer has not yet proved that
	// it has the keys. Without Authorities, VerifyPeer decides alone. If neither is set, all
	// certificates are refused.
	VerifyPeer func(*Peer) error
	ClientAuth ClientAuth
	// OneClientCertificate makes a client omit its encryption certificate, which these suites do
	// not use, and makes a server accept such a client.
	OneClientCertificate bool
	// SignMessages makes a client sign the handshake messages instead of their digest. A server
	// always accepts both.
	SignMessages bool
	// Suites are in order of preference, and the server's order decides. Empty means GCM, then CBC.
	Suites []Suite
	// HandshakeTimeout applies in addition to the connection's deadlines. Zero means 10 seconds.
	HandshakeTimeout time.Duration
	// Now returns the time at which certificates must be in force. Nil means time.Now.
	Now func() time.Time
	// AcquireKey, if set, is called before each use of a key by a server, and release is called
	// afterwards. AcquireKey may block until ctx is done. An error aborts the handshake.
	AcquireKey func(ctx context.Context, remote net.Addr) (release func(), err error)
	// OnHandshakeError, if set, receives the error of each failed handshake. An http.Server would
	// otherwise discard the error.
	OnHandshakeError func(remote net.Addr, err error)
}

func (c *Config) suites() []Suite {
	if len(c.Suites) == 0 {
		return []Suite{GCM, CBC}
	}

	return c.Suites
}

func (c *Config) now() time.Time {
	if c.Now == nil {
		return time.Now()
	}

	return c.Now()
}

// NewListener returns a listener whose connections are *Conn. Accept does not wait for the handshake.
func NewListener(inner net.Listener, config *Config) net.Listener { return &listener{inner, config} }

type listener struct {
	net.Listener
	config *Config
}

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	return Server(conn, l.config), nil
}
