package memnet

import (
	"context"
	"net"
	"slices"
	"time"
)

// A DialFunc opens a connection, like http.Transport.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Slow returns dial with connections that each send kbits kilobits a second. They receive at full
// speed.
func Slow(dial DialFunc, kbits int) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}

		return slowConn{conn, 8 * time.Millisecond / time.Duration(kbits)}, nil
	}
}

type slowConn struct {
	net.Conn
	perByte time.Duration
}

func (c slowConn) Write(b []byte) (sent int, _ error) {
	for piece := range slices.Chunk(b, 8<<10) {
		n, err := c.Conn.Write(piece)
		sent += n
		if err != nil {
			return sent, err
		}

		time.Sleep(time.Duration(n) * c.perByte)
	}

	return sent, nil
}
