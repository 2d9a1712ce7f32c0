package chaos

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/clustertls"
)

// A liar stands at the address of one node and has its certificate, as whoever broke into that machine would. What the other nodes send
// goes on to the node itself, which listens elsewhere and is honest, and its answers go back; while the liar lies, it changes some of them:
// what a greeting is answered, what the clock shows, what was decided. Raft's own messages it leaves alone: Raft is for nodes that fail,
// not for nodes that lie. What it says on its own account is in lies.go.
//
// To hand a connection on under its sender's name, it has the certificates of all nodes. That is a means of the test and tells it nothing
// that its own node would not.
type liar struct {
	*cluster
	node     *node
	behind   string // where the node itself listens
	listener net.Listener
	names    map[string]*tls.Certificate // by node id
	lying    atomic.Bool
	told     atomic.Int64 // lies

	open sync.WaitGroup
}

const (
	behindHost = "127.0.0.3" // where a node listens whose address the liar has
	// dialWithin bounds how long the liar tries to reach a node.
	dialWithin = 2 * time.Second
)

// What connections between nodes are for, and answers to a greeting: docs/cluster.md.
const (
	forRoll, forCall               = 2, 3
	welcome, firstWorst, lastWorst = 0, 3, 6 // removed, wiped, twin, elsewhere
)

// newLiar takes the address of a node that has not been started yet.
func newLiar(c *cluster, n *node) (*liar, error) {
	l := &liar{cluster: c, node: n, names: map[string]*tls.Certificate{}}
	for i := range c.configs {
		cfg := c.province.Cluster.NodeConfig(i)
		in := func(file string) string { return filepath.Join(c.province.Dir(), file) }
		files, err := clustertls.Open(clustertls.Config{
			Province: code, Node: cfg.Node, Certificate: in(cfg.Cluster.TLS.Certificate), Key: in(cfg.Cluster.TLS.Key), CA: in(cfg.Cluster.TLS.CA),
			Passphrase: []byte(passphrase), Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return nil, err
		}
		if l.names[cfg.Node], _, err = files.Current(); err != nil {
			return nil, err
		}
	}
	_, port, err := net.SplitHostPort(c.announced(n.number))
	if err != nil {
		return nil, err
	}
	l.behind = net.JoinHostPort(behindHost, port)
	if err := n.inside(func() error {
		l.listener, err = net.Listen("tcp", c.announced(n.number))
		return err
	}); err != nil {
		return nil, err
	}
	l.open.Go(l.accept)
	return l, nil
}

// close ends the liar. The nodes have ended, and with them all connections.
func (l *liar) close() error {
	err := l.listener.Close()
	l.open.Wait()
	return err
}

func (l *liar) accept() {
	for {
		conn, err := l.listener.Accept()
		if err != nil {
			return
		}
		l.open.Go(func() {
			defer conn.Close()
			_ = l.pass(conn) // who was cut off tries again
		})
	}
}

// pass hands on what another node sends, and what it is answered, until either ends.
func (l *liar) pass(raw net.Conn) error {
	raw.SetDeadline(time.Now().Add(dialWithin))
	there := tls.Server(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*l.names[l.node.id]}, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
	})
	if err := there.Handshake(); err != nil {
		return err
	}
	name := filepath.Base(there.ConnectionState().PeerCertificates[0].URIs[0].Path)
	here, err := l.dial(l.behind, name)
	if err != nil {
		return err
	}
	defer here.Close()
	purpose, answer, err := l.passGreeting(there, here)
	if err != nil || answer != welcome {
		return err
	}
	raw.SetDeadline(time.Time{})
	here.SetDeadline(time.Time{})
	if purpose == forCall {
		return l.passCalls(there, here)
	}
	ended := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{there, here}, {here, there}} {
		l.open.Go(func() {
			_, _ = io.Copy(way[0], way[1])
			ended <- struct{}{}
		})
	}
	<-ended
	return nil
}

// passCalls hands on calls, one after the other, and their answers.
func (l *liar) passCalls(there, here net.Conn) error {
	asked, answered := bufio.NewReader(there), bufio.NewReader(here)
	for {
		q, err := http.ReadRequest(asked)
		if err != nil {
			return err
		}
		if err := q.Write(here); err != nil {
			return err
		}
		next := make(chan struct{}) // closed when the caller asks on, or has given up
		l.open.Go(func() {
			defer close(next)
			if _, err := asked.Peek(1); err != nil {
				here.Close()
			}
		})
		a, err := http.ReadResponse(answered, q)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(a.Body)
		if err != nil {
			return err
		}
		if l.lying.Load() && a.StatusCode == http.StatusOK {
			body = l.twist(q.URL.Path, body)
		}
		a.Body, a.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		if err := a.Write(there); err != nil {
			return err
		}
		<-next
	}
}

// twist returns another answer to a call about which the liar lies: what the clock shows, and what was decided.
func (l *liar) twist(kind string, body []byte) []byte {
	var clock [1]int64
	var decided state.Decided
	var lie any
	switch {
	case kind == "/clock" && cbor.Unmarshal(body, &clock) == nil:
		clock[0] += (rand.Int64N(16) - 8) * time.Hour.Milliseconds()
		lie = clock
	case kind == "/decided" && cbor.Unmarshal(body, &decided) == nil && decided.Index > 0:
		decided.Digest[0]++
		lie = decided
	default:
		return body
	}
	twisted, err := cbor.Marshal(lie)
	if err != nil {
		return body
	}
	l.told.Add(1)
	return twisted
}

// dial connects to a port of the cluster with the certificate of a node.
func (l *liar) dial(address, name string) (*tls.Conn, error) {
	var conn net.Conn
	err := l.node.inside(func() (err error) {
		conn, err = net.DialTimeout("tcp", address, dialWithin)
		return err
	})
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(dialWithin))
	return tls.Client(conn, &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*l.names[name]}, InsecureSkipVerify: true}), nil
}

// passGreeting hands on the four messages of a greeting, and changes the last one when the liar lies. Greetings for Raft it leaves alone.
func (l *liar) passGreeting(there, here net.Conn) (purpose, answer uint64, err error) {
	var hello [12]cbor.RawMessage
	var end [2]any
	for i, way := range []struct{ from, to net.Conn }{{there, here}, {here, there}, {there, here}, {here, there}} {
		raw, err := readFrame(way.from)
		if err != nil {
			return 0, 0, err
		}
		switch i {
		case 0:
			if err = cbor.Unmarshal(raw, &hello); err == nil {
				err = cbor.Unmarshal(hello[1], &purpose)
			}
		case 3:
			if err = cbor.Unmarshal(raw, &end); err == nil {
				answer, _ = end[0].(uint64)
				if purpose == forRoll && l.lying.Load() {
					raw, err = cbor.Marshal([2]any{firstWorst + rand.N(lastWorst-firstWorst+1), "a lie"})
					l.told.Add(1)
				}
			}
		}
		if err != nil {
			return 0, 0, err
		}
		if err := writeFrame(way.to, raw); err != nil {
			return 0, 0, err
		}
	}
	return purpose, answer, nil
}

func readFrame(r io.Reader) ([]byte, error) {
	var length [2]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	body := make([]byte, binary.BigEndian.Uint16(length[:]))
	_, err := io.ReadFull(r, body)
	return body, err
}

func writeFrame(w io.Writer, body []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}
