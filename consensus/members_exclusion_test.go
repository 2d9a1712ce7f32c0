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

// A lyingMember completes the handshake and sends an arbitrary result.
type lyingMember struct {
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

// helloNonceIndex is the position of the nonce in the dialer's hello.
const helloNonceIndex = 9

// serve accepts handshakes until the test ends.
func (l *lyingMember) serve(t *testing.T, address string) {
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
				ours := []any{l.id, state.Incarnation{9}, nonce, theirs[helloNonceIndex], nonce}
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

// The fake member n3 tells the others in its handshakes that they must leave, for each possible
// reason. They report that, but keep running and writing. While n3 is the only member that n1 can
// reach, n1 isolates itself, until n2 returns.
func TestOneMemberStopsNoNode(t *testing.T) {
	for _, answer := range []uint8{answerRemoved, answerDuplicate, answerElsewhere, answerWiped} {
		c := newTCPCluster(t, "n1", "n2", "n3")
		liar := &lyingMember{id: "n3"}
		liar.answer.Store(&handshakeResult{Answer: answerNoted})
		liar.serve(t, c.configs["n3"].BindAddr)

		// n1 and n2 have already noted the third founder.
		noted := state.Incarnation{9}
		for _, id := range []string{"n1", "n2"} {
			err := consensustest.Must(replica.ClaimDataDir(c.configs[id])).UpdateIdentity(func(own *datadir.Identity) {
				own.Met = map[string]state.Incarnation{"n3": noted}
			})
			if err != nil {
				t.Fatal(err)
			}
		}

		c.start("n1", "n2")
		c.publishInitialLists()
		liar.answer.Store(&handshakeResult{Answer: answer, Text: "you must go"})
		for _, id := range []string{"n1", "n2"} {
			c.waitFor(id+" was told to go", func() bool {
				return strings.Contains(c.nodes[id].Health().ExclusionReasons, "n3 says: you must go")
			})
		}

		c.appendBatch(1, consensustest.Revocation("a"))
		c.stop("n2")
		c.waitForIsolation("n1", "n3 says: you must go")
		c.start("n2")
		c.waitFor("n1 takes part again", func() bool { return c.nodes["n1"].Health().IsolationReason == "" })
		c.appendBatch(2, consensustest.Revocation("b"))
		for _, id := range []string{"n1", "n2"} {
			select {
			case err := <-c.runErrs[id]:
				t.Errorf("%s ended with %v on the word of one member", id, err)
			default:
			}
		}

		c.stop("n1")
		c.stop("n2")
	}
}
