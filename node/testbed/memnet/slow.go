package memnet

import (
	"context"
	"net"
	"slices"
	"time"
)

// A DialFunc opens a connection, like http.Transport.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Throttle wraps dial so that each connection sends kbps kilobits per second. The connections
// receive at full speed.
func Throttle(dial DialFunc, kbps int) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}

		return throttledConn{conn, 8 * time.Millisecond / time.Duration(kbps)}, nil
	}
}

type throttledConn struct {
	net.Conn
	delayPerByte time.Duration
}

func (c throttledConn) Write(b []byte) (written int, _ error) {
	for piece := range slices.Chunk(b, 8<<10) {
		n, err := c.Conn.Write(piece)
		written += n
		if err != nil {
			return written, err
		}

		time.Sleep(time.Duration(n) * c.delayPerByte)
	}

	return written, nil
}
