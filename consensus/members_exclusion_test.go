//go:build integration

package consensus

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
)

// A liar completes the handshake and sends an arbitrary result.
type liar struct {
	id     string
	answer atomic.Pointer[handshakeResult]
}

// handshakeResult is the last frame of a handshake; see package members.
type handshakeResult struct {
	_      struct{} `cbor:",toarray"`
	Answer uint8
	Text   string
}

const (
	answerRemoved   = 3
	answerWiped     = 4
	answerDuplicate = 5
	answerElsewhere = 6
	answerNoted     = 7
)

// nonceOf is the position of the nonce in the dialer's hello.
const nonceOf = 9

// serve accepts handshakes until the test ends.
func (l *liar) serve(t *testing.T, address string) {
	t.Helper()
	port, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { port.Close() })
	go func() {
		for {
			conn, err := port.Accept()
			if err != nil {
				return
			}

			go func() {
				defer conn.Close()

				conn.SetDeadline(time.Now().Add(time.Minute))
				var theirs, confirmation []any
				if readFrame(conn, &theirs) != nil {
					return
				}

				nonce := [16]byte{9}
				ours := []any{l.id, state.Incarnation{9}, nonce, theirs[nonceOf], nonce}
				if sendFrame(conn, ours) != nil || readFrame(conn, &confirmation) != nil {
					return
				}

				_ = sendFrame(conn, l.answer.Load())
			}()
		}
	}()
}

// sendFrame sends a handshake frame.
func sendFrame(w io.Writer, v any) error {
	body := consensustest.Must(transport.Marshal(v))
	_, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

// readFrame reads a handshake frame.
func readFrame(r io.Reader, v any) error {
	var length uint16
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return err
	}

	body := make([]byte, length)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}

	return transport.Unmarshal(body, v)
}

// One member cannot stop another by excluding it. If that member is the only reachable one, the
// node stays apart and reports the objection until another accepts it.
func TestOneMemberStopsNoNode(t *testing.T) {
	for _, says := range []uint8{answerRemoved, answerDuplicate, answerElsewhere, answerWiped} {
		w := newTCPCluster(t, "n1", "n2", "n3")
		l := &liar{id: "n3"}
		l.answer.Store(&handshakeResult{Answer: answerNoted})
		l.serve(t, w.configs["n3"].BindAddr)

		// n1 and n2 have already noted the third founder.
		noted := state.Incarnation{9}
		for _, id := range []string{"n1", "n2"} {
			err := consensustest.Must(replica.ClaimDataDir(w.configs[id])).UpdateIdentity(func(own *datadir.Identity) {
				own.Met = map[string]state.Incarnation{"n3": noted}
			})
			if err != nil {
				t.Fatal(err)
			}
		}

		w.start("n1", "n2")
		w.begin()
		l.answer.Store(&handshakeResult{Answer: says, Text: "you must go"})
		for _, id := range []string{"n1", "n2"} {
			w.until(id+" was told to go", func() bool {
				return strings.Contains(w.nodes[id].Health().ExclusionReasons, "n3 says: you must go")
			})
		}

		w.append(1, consensustest.Revocation("a"))
		w.stop("n2")
		w.wantApart("n1", "n3 says: you must go")
		w.start("n2")
		w.until("n1 takes part again", func() bool { return w.nodes["n1"].Health().IsolationReason == "" })
		w.append(2, consensustest.Revocation("b"))
		for _, id := range []string{"n1", "n2"} {
			select {
			case err := <-w.ended[id]:
				t.Errorf("%s ended with %v on the word of one member", id, err)
			default:
			}
		}

		w.stop("n1")
		w.stop("n2")
	}
}
