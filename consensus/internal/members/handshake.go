package members

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// Every connection between two nodes starts with a handshake, inside TLS if that is configured. The
// dialer names its node, data directory and process. The listener does the same and accepts or
// rejects the dialer. Each side echoes a nonce of the other, so that bytes from a process that has
// since exited are not mistaken for a response.

const (
	// protocolVersion changes whenever nodes of two builds can no longer form a cluster.
	protocolVersion = 2
	maxFrame        = 1 << 10
)

// purpose is what a connection carries after the handshake.
type purpose uint8

const (
	forRaft  purpose = 1
	forCheck purpose = 2 // nothing
	forCall  purpose = 3 // see transport.CallPort
)

// status is the listener's decision.
type status uint8

const (
	statusAccepted   status = 0
	statusLater      status = 1 // try again
	statusUnknown    status = 2 // not a member, or another protocol version
	statusRemoved    status = 3
	statusWiped      status = 4 // the cluster knows another data directory under this id
	statusDuplicate  status = 5 // two processes run under this id
	statusElsewhere  status = 6 // the cluster knows this id at another address
	statusNoted      status = 7 // accepted; the listener, a founder, has stored this directory
	statusRegistered status = 8 // accepted; the cluster has committed this directory
)

func (s status) accepts() bool {
	return s == statusAccepted || s == statusNoted || s == statusRegistered
}

// A process is a random id of one run of the program.
type process [16]byte

// hello is the dialer's first frame. Version, ID and Nonce keep their positions in all versions;
// see readHello.
type hello struct {
	_           struct{} `cbor:",toarray"`
	Version     uint64
	Purpose     purpose
	Cluster     trust.Digest
	ID          string
	Address     string
	Incarnation state.Incarnation
	Process     process
	Founding    bool
	Admitted    bool
	Nonce       [16]byte
	Agreed      uint64       // index of the dialer's latest Raft configuration if that has it at Address, else 0
	Origin      trust.Digest // see datadir.Identity
}

type helloReply struct {
	_           struct{} `cbor:",toarray"`
	ID          string
	Incarnation state.Incarnation
	Process     process
	Echo, Nonce [16]byte
}

type confirmation struct {
	_    struct{} `cbor:",toarray"`
	Echo [16]byte
}

type result struct {
	_      struct{} `cbor:",toarray"`
	Status status
	Text   string
}

func resultf(s status, format string, args ...any) result {
	return result{Status: s, Text: fmt.Sprintf(format, args...)}
}

func newNonce() (n [16]byte) {
	rand.Read(n[:])
	return n
}

func sendFrame(w io.Writer, v any) error {
	body, err := transport.Marshal(v)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	}

	return err
}

// readFrame reads exactly one frame, because the following bytes may belong to Raft.
func readFrame(r io.Reader, v any) error {
	var n uint16
	if err := binary.Read(r, binary.BigEndian, &n); err != nil {
		return err
	}

	if n > maxFrame {
		return fmt.Errorf("%w: a handshake frame of %d bytes, want at most %d", transport.ErrWrongPeer, n, maxFrame)
	}

	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}

	return transport.Unmarshal(body, v)
}

func roundTrip(conn net.Conn, send, receive any) error {
	if err := sendFrame(conn, send); err != nil {
		return err
	}

	return readFrame(conn, receive)
}

// readHello reads a hello. Of another version it decodes only the fields that are needed to send
// the dialer a rejection.
func readHello(r io.Reader) (h hello, err error) {
	var raw cbor.RawMessage
	if err := readFrame(r, &raw); err != nil {
		return h, err
	}

	var fields [10]cbor.RawMessage
	if err := transport.Unmarshal(raw, &fields); err != nil {
		return h, err
	}

	if err := transport.Unmarshal(fields[0], &h.Version); err != nil {
		return h, err
	}

	if h.Version == protocolVersion {
		err = transport.Unmarshal(raw, &h)
	} else {
		err = transport.Unmarshal(fields[3], &h.ID)
		if err == nil {
			err = transport.Unmarshal(fields[9], &h.Nonce)
		}
	}

	return h, err
}

// Connect opens a connection for calls to the member id.
func (n *Peers) Connect(id string, timeout time.Duration) (net.Conn, error) {
	at, err := transport.Members(n.Servers).ServerAddr(raft.ServerID(id))
	if err != nil {
		return nil, err
	}

	return n.connect(at, forCall, timeout)
}

func (n *Peers) connect(to raft.ServerAddress, p purpose, timeout time.Duration) (net.Conn, error) {
	if !n.Participates() {
		return nil, errApart
	}

	conn, _, res, err := n.dial(to, p, timeout)
	if err != nil {
		return nil, err
	}

	if res.Status != statusAccepted {
		conn.Close()
		return nil, fmt.Errorf("connecting to %s: %s", to, res.Text)
	}

	return &outbound{conn, n}, nil
}

// dial performs the handshake with the member at an address. For forCheck it closes the connection
// afterwards.
func (n *Peers) dial(
	to raft.ServerAddress,
	p purpose,
	timeout time.Duration,
) (_ net.Conn, theirs helloReply, res result, err error) {
	want, err := transport.Members(n.Servers).At(to)
	if err != nil {
		return nil, theirs, res, err
	}

	defer func() { n.unreached.record(to, res, err) }()

	conn, err := n.port.Dial(to, timeout)
	if err != nil {
		return nil, theirs, res, err
	}

	defer func() {
		if err != nil || p == forCheck {
			conn.Close()
		}
	}()

	conn.SetDeadline(time.Now().Add(timeout))
	ours := n.hello(p)
	since := n.processes.now()
	err = roundTrip(conn, ours, &theirs)
	switch known := n.incarnationOf(want); {
	case err != nil:
	case theirs.ID != want || theirs.Echo != ours.Nonce:
		err = fmt.Errorf("%w: %.100q is at %s", transport.ErrWrongPeer, theirs.ID, to)
	case !known.IsZero() && known != theirs.Incarnation:
		err = fmt.Errorf("%w: its data directory is not the one that the cluster knows", transport.ErrWrongPeer)
	default:
		err = roundTrip(conn, confirmation{Echo: theirs.Nonce}, &res)
	}

	if err != nil {
		return nil, theirs, res, fmt.Errorf("handshake with %s: %w", want, err)
	}

	n.processes.observe(want, theirs.Process, since)
	n.addresses.meet(want, to)
	return conn, theirs, res, conn.SetDeadline(time.Time{})
}

// accept performs the listener's side of the handshake. If no traffic follows, it returns io.EOF,
// which Raft treats as a clean close.
func (n *Peers) accept(conn net.Conn) (hello, error) {
	defer n.pending.leave(conn)

	conn.SetDeadline(time.Now().Add(transport.StepTimeout))
	theirs, err := readHello(conn)
	if err != nil {
		return theirs, err
	}

	if c, ok := conn.(interface{ PeerID() string }); ok && c.PeerID() != theirs.ID {
		return theirs, fmt.Errorf("%w: %.100q claims to be %.100q", transport.ErrWrongPeer, c.PeerID(), theirs.ID)
	}

	ours := helloReply{
		ID:          n.cfg.NodeID,
		Incarnation: n.cfg.Data.Identity().Incarnation,
		Process:     n.process,
		Echo:        theirs.Nonce,
		Nonce:       newNonce(),
	}
	since := n.processes.now()
	var c confirmation
	if err := roundTrip(conn, ours, &c); err != nil {
		return theirs, err
	}

	if c.Echo != ours.Nonce {
		return theirs, fmt.Errorf("%w: it does not echo the nonce", transport.ErrWrongPeer)
	}

	res := n.decide(theirs, since)
	if res.Status.accepts() {
		n.core.Met(theirs.ID)
	} else if res.Status != statusLater {
		n.cfg.Logger.Warn("a node was rejected", "member", theirs.ID, "why", res.Text)
	}

	err = sendFrame(conn, res)
	if err != nil {
		return theirs, err
	}

	if res.Status != statusAccepted || (theirs.Purpose != forRaft && theirs.Purpose != forCall) {
		return theirs, io.EOF
	}

	return theirs, conn.SetDeadline(time.Time{})
}

// streamLayer adds the handshake to Raft's connections. They carry data only while this node
// participates.
type streamLayer struct {
	raft.StreamLayer
	n *Peers
}

// Dial implements raft.StreamLayer.
func (s streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.n.connect(to, forRaft, timeout)
}

// Accept implements raft.StreamLayer. The handshake happens on the first Read, so that it does not
// block the accepting goroutine.
func (s streamLayer) Accept() (net.Conn, error) {
	conn, err := s.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}

	s.n.pending.enter(conn)
	return &inbound{Conn: conn, n: s.n}, nil
}

type outbound struct {
	net.Conn
	n *Peers
}

// Write implements net.Conn.
func (c *outbound) Write(b []byte) (int, error) {
	if !c.n.Participates() {
		return 0, errApart
	}

	return c.Conn.Write(b)
}

// inbound is a connection from another node. One goroutine uses it and reads before it writes.
type inbound struct {
	net.Conn
	n       *Peers
	purpose purpose // 0 before the handshake
}

// Close closes the connection, unless the CallPort owns it.
func (c *inbound) Close() error {
	if c.purpose == forCall {
		return nil
	}

	c.n.pending.leave(c.Conn)
	return c.Conn.Close()
}

// Read performs the handshake first. It returns io.EOF if the connection is not for Raft.
func (c *inbound) Read(b []byte) (int, error) {
	if c.purpose == 0 {
		theirs, err := c.n.accept(c.Conn)
		if err != nil {
			return 0, err
		}

		if c.purpose = theirs.Purpose; c.purpose == forCall {
			if err := c.n.calls.ServeConn(c.Conn, theirs.ID); err != nil {
				return 0, err
			}

			return 0, io.EOF
		}
	}

	n, err := c.Conn.Read(b)
	if err == nil && !c.n.Participates() { // checked afterwards, because the read may block for a long time
		return 0, io.EOF
	}

	return n, err
}
