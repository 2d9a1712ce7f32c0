package transport

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// A SecureConn is a connection whose handshake has not started.
type SecureConn interface {
	net.Conn
	HandshakeContext(context.Context) error
}

// A SecureChannel is a mutually authenticated protocol that replaces TLS. It must be safe for
// concurrent use.
type SecureChannel interface {
	// Secure wraps raw without I/O. The handshake must verify the peer's certificates, pass the
	// node that they identify to checkPeer, and fail if checkPeer fails.
	Secure(raw net.Conn, isServer bool, checkPeer func(p trust.Province, id string) error) SecureConn
	// ExpiresAt returns when this node's certificates expire.
	ExpiresAt() time.Time
}

// Errors that a SecureChannel's handshake wraps, so that the operator gets the right remedy.
var (
	// ErrProtocolMismatch is returned when the peer does not speak the SecureChannel's protocol.
	ErrProtocolMismatch = errors.New("tlcp.connections must include \"cluster\" either on all nodes or on none")
	// ErrCertificateNotInForce is returned when the peer's certificate is not in force.
	ErrCertificateNotInForce = errors.New("the peer's certificate is not in force")
	// ErrKeysUnavailable is returned when either side cannot use its keys.
	ErrKeysUnavailable = errors.New("one of the two nodes cannot use its keys")
	// ErrHandshakeRejected is returned when the peer aborts the handshake.
	ErrHandshakeRejected = errors.New("the peer rejected the handshake")
)
