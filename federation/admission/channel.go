package admission

import (
	"net"

	"github.com/hutong-project/hutong/trust"
)

// A SecureConn is a connection whose handshake has not started. Close interrupts the handshake.
type SecureConn interface {
	net.Conn
	Handshake() error
}

// A SecureChannel wraps all libp2p traffic in a mutually authenticated protocol, TLCP. It must be
// safe for concurrent use.
type SecureChannel interface {
	// Secure wraps rawConn without performing any I/O. The handshake must verify the peer's
	// certificates and pass their province to onVerified. A server without a national list cannot
	// verify the certificates, and passes "".
	Secure(rawConn net.Conn, isServer bool, onVerified func(trust.Province)) SecureConn
}
