package tlcpcert_test

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A slowKey is in a device that makes one signature at a time.
type slowKey struct {
	sm2sig.Remote
	key  *sm2sig.PrivateKey
	busy chan struct{}
}

func (k slowKey) Sign(message []byte) ([]byte, error) {
	k.busy <- struct{}{}
	time.Sleep(500 * time.Millisecond) // fake time
	<-k.busy
	return k.key.SignRaw(message)
}

type connFrom struct {
	net.Conn
	host byte
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.host)} }

// The server's slow key makes two signatures a second. While one address has 100 handshakes
// pending, a different address can still connect.
func TestFloodOfHandshakesLocksNobodyElseOut(t *testing.T) {
	const floodingHost, otherHost = 1, 2
	const clientCertOptional = false
	synctest.Test(t, func(t *testing.T) {
		f := tlcpcerttest.NewCA(t).IssueAndOpen(t, tlcpcert.Subject{Name: "server"})
		id := f.Identity()
		server := f.ServerConfig(clientCertOptional)
		id.SignKey = sm2sig.NewRemote(id.SignKey.Public(), slowKey{key: id.SignKey, busy: make(chan struct{}, 1)})
		var all sync.WaitGroup
		defer all.Wait()

		connect := func(host byte) error {
			a, b := net.Pipe()
			defer a.Close()

			all.Go(func() { _ = tlcp.Server(connFrom{b, host}, server).Handshake() })
			return tlcp.Client(a, &tlcp.Config{Authorities: f.CAPool}).Handshake()
		}

		for range 100 {
			all.Go(func() { _ = connect(floodingHost) })
		}

		synctest.Wait()
		if err := connect(otherHost); err != nil {
			t.Errorf("Handshake() during another address's flood = %v", err)
		}
	})
}
