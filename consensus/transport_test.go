package consensus

import (
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

// Close does not wait for the response of a frozen or stopping node.
func TestCloseDoesNotWaitForPeers(t *testing.T) {
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	asked := make(chan net.Conn, 1)
	go func() {
		for {
			conn, err := mute.Accept()
			if err != nil {
				return
			}
			if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
				continue
			}
			select {
			case asked <- conn:
			default:
			}
		}
	}()
	cfg := onDisk(t, consensustest.New(), filepath.Join(t.TempDir(), "node"))
	cfg.Bind = freeports.Address()
	cfg.Members = []Member{{ID: cfg.NodeID, Address: cfg.Bind}, {ID: "mute", Address: mute.Addr().String()}}
	r, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-asked: // for its vote
	case <-time.After(time.Minute):
		t.Fatal("the other node was not asked for its vote")
	}
	closed := make(chan error, 1)
	go func() { closed <- r.Close() }()
	select {
	case err := <-closed:
		if err != nil {
			t.Errorf("Close() = %v", err)
		}
	case <-time.After(transport.StepTimeout * 3 / 4):
		t.Errorf("Close() still waits for an answer after %s", transport.StepTimeout*3/4)
		<-closed
	}
}
