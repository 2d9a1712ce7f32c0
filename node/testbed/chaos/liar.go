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
	isLying      atomic.Bool
	lieCount     atomic.Int64 // lies delivered

	goroutines sync.WaitGroup
}

const (
	backendIP = "127.0.0.3" // the real node listens here
	// dialTimeout bounds connecting to a node.
	dialTimeout = 2 * time.Second
)

// Connection purposes and handshake results, as in consensus/internal/members/handshake.go.
const (
	purposeCheck   = 2
	purposeCall    = 3
	resultWelcome  = 0
	resultStranger = 2
	// All results in this range are fatal.
	resultRemoved   = 3
	resultWiped     = 4
	resultElsewhere = 6
)

// newLiar takes over the address of a node that has not been started, and moves the node's listener.
func newLiar(c *cluster, n *node) (*liar, error) {
	l := &liar{cluster: c, node: n, certificates: map[string]*tls.Certificate{}}
	for _, member := range c.nodes {
		id := member.Config.Node
		paths := member.Config.Cluster.TLS
		files, err := clustertls.Open(clustertls.Config{
			Province:        localProvince,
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

	n.Config.Cluster.Listen = withIP(n.member().Address, backendIP)
	err := n.host.Do(func() (err error) {
		l.listener, err = net.Listen("tcp", n.member().Address)
		return err
	})
	if err != nil {
		return nil, err
	}

	l.goroutines.Go(l.acceptConnections)
	return l, nil
}

// close stops the liar. The nodes must have exited, so that all connections are closed.
func (l *liar) close() error {
	err := l.listener.Close()
	l.goroutines.Wait()
	return err
}

func (l *liar) acceptConnections() {
	for {
		conn, err := l.listener.Accept()
		if err != nil {
			return
		}

		l.goroutines.Go(func() {
			defer conn.Close()
			_ = l.relay(conn) // the peer reconnects
		})
	}
}

// relay proxies one connection until either side closes it.
func (l *liar) relay(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	peer := tls.Server(conn, &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{*l.certificates[l.node.Config.Node]},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
	})
	if err := peer.Handshake(); err != nil {
		return err
	}

	peerID := filepath.Base(peer.ConnectionState().PeerCertificates[0].URIs[0].Path)
	backend, err := l.dial(l.node.Config.Cluster.Listen, peerID)
	if err != nil {
		return err
	}
	defer backend.Close()

	purpose, result, err := l.relayHandshake(peer, backend)
	if err != nil {
		return err
	}

	if result != resultWelcome {
		return nil
	}

	_ = conn.SetDeadline(time.Time{})
	_ = backend.SetDeadline(time.Time{})
	if purpose == purposeCall {
		return l.relayCalls(peer, backend)
	}

	copyDone := make(chan struct{}, 2)
	for _, direction := range [][2]net.Conn{{peer, backend}, {backend, peer}} {
		l.goroutines.Go(func() {
			_, _ = io.Copy(direction[0], direction[1])
			copyDone <- struct{}{}
		})
	}

	<-copyDone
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

		nextRequest := make(chan struct{}) // closed when the caller sends its next request or disconnects
		l.goroutines.Go(func() {
			defer close(nextRequest)
			if _, err := requests.Peek(1); err != nil {
				_ = backend.Close()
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

		if l.isLying.Load() && resp.StatusCode == http.StatusOK {
			body = l.falsify(req.URL.Path, body)
		}

		resp.Body = io.NopCloser(bytes.NewReader(body))
		resp.ContentLength = int64(len(body))
		if err := resp.Write(peer); err != nil {
			return err
		}

		<-nextRequest
	}
}

// falsify modifies clock readings and decision digests. It returns other responses unchanged.
func (l *liar) falsify(path string, body []byte) []byte {
	var clock [1]int64
	var decision state.EntryDigest
	var lie any
	switch {
	case path == "/clock" && cbor.Unmarshal(body, &clock) == nil:
		clock[0] += (rand.Int64N(16) - 8) * time.Hour.Milliseconds()
		lie = clock
	case path == "/decided" && cbor.Unmarshal(body, &decision) == nil && decision.Index > 0:
		decision.Digest[0]++
		lie = decision
	default:
		return body
	}

	l.lieCount.Add(1)
	return trusttest.Must(cbor.Marshal(lie))
}

// dial connects to a cluster port with the certificate of the named node.
func (l *liar) dial(address, nodeID string) (*tls.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()

	conn, err := l.node.host.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	return tls.Client(conn, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{*l.certificates[nodeID]},
		InsecureSkipVerify: true,
	}), nil
}

// relayHandshake relays the four messages of a handshake and returns the node's real result. While
// lying, it falsifies the result of a membership check.
func (l *liar) relayHandshake(peer, backend net.Conn) (purpose, result uint64, err error) {
	var codec frameCodec
	var peerHello hello
	var opaque cbor.RawMessage
	var reply handshakeResult
	codec.read(peer, &peerHello)
	codec.write(backend, peerHello)
	codec.read(backend, &opaque)
	codec.write(peer, opaque)
	codec.read(peer, &opaque)
	codec.write(backend, opaque)
	codec.read(backend, &reply)
	result = reply.Code
	if codec.err == nil && peerHello.Purpose == purposeCheck && l.isLying.Load() {
		reply.Code = resultRemoved + rand.Uint64N(resultElsewhere-resultRemoved+1)
		reply.Text = "a lie"
		l.lieCount.Add(1)
	}

	codec.write(peer, reply)
	return peerHello.Purpose, result, codec.err
}

type handshakeResult struct {
	_    struct{} `cbor:",toarray"`
	Code uint64
	Text string
}

// frameCodec reads and writes CBOR messages with a two-byte length prefix. After the first error,
// it does nothing.
type frameCodec struct{ err error }

func (f *frameCodec) read(r io.Reader, v any) {
	var length uint16
	if f.err == nil {
		f.err = binary.Read(r, binary.BigEndian, &length)
	}

	if f.err == nil {
		f.err = cbor.NewDecoder(io.LimitReader(r, int64(length))).Decode(v)
	}
}

func (f *frameCodec) write(w io.Writer, v any) {
	if f.err == nil {
		body := trusttest.Must(cbor.Marshal(v))
		_, f.err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	}
}
