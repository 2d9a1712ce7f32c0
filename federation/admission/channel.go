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

// A Channel is a mutually authenticated protocol, TLCP, around all bytes of libp2p. It must be safe
// for concurrent use.
type Channel interface {
	// Secure wraps raw without I/O. The handshake must verify the peer's certificates and pass their
	// province to verified. A server without a national list cannot verify them, and passes "".
	Secure(raw net.Conn, server bool, verified func(trust.Province)) SecureConn
}
