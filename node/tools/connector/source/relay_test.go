//go:build integration

package source_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// startRelay returns db's address with the port of a proxy. The proxy connects each client to the server that
// chooseServer returns, and has forward pass on the client's bytes.
func startRelay(
	t *testing.T,
	db *servers.Database,
	chooseServer func() *servers.Database,
	forward func(server, client net.Conn),
) string {
	listener := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			server, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", chooseServer().Port))
			if err != nil {
				client.Close()
				continue
			}

			go func() {
				forward(server, client)
				server.Close()
			}()
			go forwardAndClose(client, server)
		}
	}()

	return strings.Replace(db.Address, fmt.Sprint("127.0.0.1:", db.Port), listener.Addr().String(), 1)
}

func forwardAndClose(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	to.Close()
}

// refuseReadOnly forwards MySQL's packets, but answers a read-only transaction as TiDB does by default.
func refuseReadOnly(server, client net.Conn) {
	const refusal = "\xff\xd3\x04#42000function READ ONLY has only noop implementation"
	for {
		packet := make([]byte, 4)
		if _, err := io.ReadFull(client, packet); err != nil {
			return
		}

		packet = append(packet, make([]byte, int(packet[0])|int(packet[1])<<8)...)
		if _, err := io.ReadFull(client, packet[4:]); err != nil {
			return
		}

		if bytes.HasSuffix(packet, []byte("READ ONLY")) {
			_, _ = client.Write(append([]byte{byte(len(refusal)), 0, 0, 1}, refusal...))
		} else {
			_, _ = server.Write(packet)
		}
	}
}
