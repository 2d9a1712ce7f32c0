package chaos

import (
	"bufio"
	"bytes"
	"context"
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
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A liar imitates an attacker who controls one node's machine. It listens on that node's address
// and proxies connections to the real, honest node. While lying, it falsifies handshake results,
// clock readings and decision digests. It does not modify Raft messages, because Raft does not
// tolerate Byzantine faults. Its own requests are in lies.go.
//
// The liar has the certificates of all nodes, but uses those of the others only to proxy their
// connections.
type liar struct {
	*cluster
	node         *node
	listener     net.Listener
	certificates map[string]*tls.Certificate // by node ID
	lying        atomic.Bool
	told         atomic.Int64 // lies delivered

	open sync.WaitGroup
}

const (
	behindHost = "127.0.0.3" // the real node listens here
	// dialWithin bounds connecting to a node.
	dialWithin = 2 * time.Second
)

// Connection purposes and handshake results, as in consensus/internal/members/handshake.go.
const (
	forCheck = 2
	forCall  = 3
	welcome  = 0
	stranger = 2
	// all results in this range are fatal
	removed   = 3
	wiped     = 4
	elsewhere = 6
)

// newLiar takes over the address of a node that has not been started, and moves the node's listener.
func newLiar(c *cluster, n *node) (*liar, error) {
	l := &liar{cluster: c, node: n, certificates: map[string]*tls.Certificate{}}
	for _, member := range c.nodes {
		id := member.Config.Node
		paths := member.Config.Cluster.TLS
		files, err := clustertls.Open(clustertls.Config{
			Province:        code,
			NodeID:          id,
			CertificateFile: paths.CertificateFile,
			KeyFile:         paths.KeyFile,
			CAFile:          paths.CAFile,
			Protector:       nodetest.Protector,
			Logger:          slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return nil, err
		}

		if l.certificates[id], _, err = files.Current(); err != nil {
			return nil, err
		}
	}

	n.Config.Cluster.Listen = withIP(n.member().Address, behindHost)
	err := n.host.Do(func() (err error) {
		l.listener, err = net.Listen("tcp", n.member().Address)
		return err
	})
	if err != nil {
		return nil, err
	}

	l.open.Go(l.accept)
	return l, nil
}

// close stops the liar. The nodes must have exited, so that all connections are closed.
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
			_ = l.relay(conn) // the peer reconnects
		})
	}
}

// relay proxies one connection until either side closes it.
func (l *liar) relay(raw net.Conn) error {
	raw.SetDeadline(time.Now().Add(dialWithin))
	peer := tls.Server(raw, &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{*l.certificates[l.node.Config.Node]},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
	})
	if err := peer.Handshake(); err != nil {
		return err
	}

	name := filepath.Base(peer.ConnectionState().PeerCertificates[0].URIs[0].Path)
	backend, err := l.dial(l.node.Config.Cluster.Listen, name)
	if err != nil {
		return err
	}
	defer backend.Close()

	purpose, result, err := l.relayHandshake(peer, backend)
	if err != nil || result != welcome {
		return err
	}

	raw.SetDeadline(time.Time{})
	backend.SetDeadline(time.Time{})
	if purpose == forCall {
		return l.relayCalls(peer, backend)
	}

	ended := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{peer, backend}, {backend, peer}} {
		l.open.Go(func() {
			_, _ = io.Copy(way[0], way[1])
			ended <- struct{}{}
		})
	}

	<-ended
	return nil
}

// relayCalls proxies calls and their responses, one at a time.
func (l *liar) relayCalls(peer, backend net.Conn) error {
	requests := bufio.NewReader(peer)
	responses := bufio.NewReader(backend)
	for {
		req, err := http.ReadRequest(requests)
		if err != nil {
			return err
		}

		if err := req.Write(backend); err != nil {
			return err
		}

		next := make(chan struct{}) // closed when the caller sends its next request or disconnects
		l.open.Go(func() {
			defer close(next)
			if _, err := requests.Peek(1); err != nil {
				backend.Close()
			}
		})

		resp, err := http.ReadResponse(responses, req)
		if err != nil {
			return err
		}

		body, err := io.ReadAll(resp.Body)
		if err != nil {
			return err
		}

		if l.lying.Load() && resp.StatusCode == http.StatusOK {
			body = l.falsify(req.URL.Path, body)
		}

		resp.Body = io.NopCloser(bytes.NewReader(body))
		resp.ContentLength = int64(len(body))
		if err := resp.Write(peer); err != nil {
			return err
		}

		<-next
	}
}

// falsify modifies clock readings and decision digests. It returns other responses unchanged.
func (l *liar) falsify(kind string, body []byte) []byte {
	var clock [1]int64
	var decided state.EntryDigest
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

	l.told.Add(1)
	return trusttest.Must(cbor.Marshal(lie))
}

// dial connects to a cluster port with the certificate of the named node.
func (l *liar) dial(address, name string) (*tls.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), dialWithin)
	defer cancel()

	conn, err := l.node.host.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	conn.SetDeadline(time.Now().Add(dialWithin))
	return tls.Client(conn, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{*l.certificates[name]},
		InsecureSkipVerify: true,
	}), nil
}

// relayHandshake relays the four messages of a handshake and returns the node's real result. While
// lying, it falsifies the result of a membership check.
func (l *liar) relayHandshake(peer, backend net.Conn) (purpose, result uint64, err error) {
	var f frames
	var first hello
	var opaque cbor.RawMessage
	var last handshakeResult
	f.read(peer, &first)
	f.write(backend, first)
	f.read(backend, &opaque)
	f.write(peer, opaque)
	f.read(peer, &opaque)
	f.write(backend, opaque)
	f.read(backend, &last)
	result = last.Code
	if f.err == nil && first.Purpose == forCheck && l.lying.Load() {
		last.Code = removed + rand.Uint64N(elsewhere-removed+1)
		last.Text = "a lie"
		l.told.Add(1)
	}

	f.write(peer, last)
	return first.Purpose, result, f.err
}

type handshakeResult struct {
	_    struct{} `cbor:",toarray"`
	Code uint64
	Text string
}

// frames reads and writes CBOR messages with a two-byte length prefix. After the first error, it
// does nothing.
type frames struct{ err error }

func (f *frames) read(r io.Reader, v any) {
	var length uint16
	if f.err == nil {
		f.err = binary.Read(r, binary.BigEndian, &length)
	}

	if f.err == nil {
		f.err = cbor.NewDecoder(io.LimitReader(r, int64(length))).Decode(v)
	}
}

func (f *frames) write(w io.Writer, v any) {
	if f.err == nil {
		body := trusttest.Must(cbor.Marshal(v))
		_, f.err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	}
}
