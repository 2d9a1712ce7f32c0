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

// A Channel is a mutually authenticated protocol that replaces TLS. It must be safe for concurrent use.
type Channel interface {
	// Secure wraps raw without I/O. The handshake must verify the peer's certificates, pass the
	// node that they identify to checkPeer, and fail if checkPeer fails.
	Secure(raw net.Conn, isServer bool, checkPeer func(p trust.Province, id string) error) SecureConn
	// ExpiresAt returns when this node's certificates expire.
	ExpiresAt() time.Time
}

// Errors that a Channel's handshake wraps, so that the operator gets the right remedy.
var (
	// ErrProtocolMismatch is returned when the peer does not speak the Channel's protocol.
	ErrProtocolMismatch = errors.New("tlcp.connections must include cluster either on all nodes or on none")
	// ErrExpired is returned when the peer's certificate is not in force.
	ErrExpired = errors.New("the peer's certificate is not in force")
	// ErrNoKeys is returned when either side cannot use its keys.
	ErrNoKeys = errors.New("one of the two nodes cannot use its keys")
	// ErrRejected is returned when the peer aborts the handshake.
	ErrRejected = errors.New("the peer rejected the handshake")
)
