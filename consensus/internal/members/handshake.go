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
	protocolVersion = 3
	maxFrameBytes   = 1 << 10
)

// connPurpose is what a connection carries after the handshake.
type connPurpose uint8

const (
	purposeRaft  connPurpose = 1
	purposeCheck connPurpose = 2 // nothing follows the handshake
	purposeCall  connPurpose = 3 // see transport.CallPort
)

// handshakeStatus is the listener's decision.
type handshakeStatus uint8

const (
	statusAccepted            handshakeStatus = 0
	statusRetryLater          handshakeStatus = 1
	statusUnknownNode         handshakeStatus = 2 // not a member, or a different protocol version
	statusRemoved             handshakeStatus = 3
	statusWiped               handshakeStatus = 4 // the cluster knows a different data directory under this id
	statusDuplicate           handshakeStatus = 5 // two processes run under this id
	statusWrongAddress        handshakeStatus = 6 // the cluster knows this id at a different address
	statusRecordedByFounder   handshakeStatus = 7 // accepted; the listener, a founder, has stored this directory
	statusRegisteredInCluster handshakeStatus = 8 // accepted; the cluster has committed this directory
)

func (s handshakeStatus) isAccepted() bool {
	return s == statusAccepted || s == statusRecordedByFounder || s == statusRegisteredInCluster
}

// A processID is a random id of one run of the program.
type processID [16]byte

// hello is the dialer's first frame. Version, ID and Nonce keep their positions in all versions;
// see readHello.
type hello struct {
	_           struct{} `cbor:",toarray"`
	Version     uint64
	Purpose     connPurpose
	Cluster     trust.Digest
	ID          string
	Address     string
	Incarnation state.Incarnation
	Process     processID
	IsFounding  bool
	IsAdmitted  bool
	Nonce       [16]byte
	// ConfigIndex is the index of the dialer's latest Raft configuration if that lists the dialer
	// at Address, and otherwise 0.
	ConfigIndex uint64
	Origin      trust.Digest // see datadir.Identity
}

type helloReply struct {
	_           struct{} `cbor:",toarray"`
	ID          string
	Incarnation state.Incarnation
	Process     processID
	Echo, Nonce [16]byte
}

type helloAck struct {
	_    struct{} `cbor:",toarray"`
	Echo [16]byte
}

type handshakeResult struct {
	_      struct{} `cbor:",toarray"`
	Status handshakeStatus
	Text   string
}

func handshakeResultf(s handshakeStatus, format string, args ...any) handshakeResult {
	return handshakeResult{Status: s, Text: fmt.Sprintf(format, args...)}
}

func newNonce() (n [16]byte) {
	rand.Read(n[:])
	return n
}

func sendFrame(w io.Writer, v any) error {
	body, err := transport.Marshal(v)
	if err != nil {
		return err
	}

	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

// readFrame reads exactly one frame, because the following bytes may belong to Raft.
func readFrame(r io.Reader, v any) error {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return err
	}

	if size > maxFrameBytes {
		return fmt.Errorf("%w: handshake frame is %d bytes, must be at most %d",
			transport.ErrWrongPeer, size, maxFrameBytes)
	}

	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}

	return transport.Unmarshal(body, v)
}

func roundTrip(conn net.Conn, req, resp any) error {
	if err := sendFrame(conn, req); err != nil {
		return err
	}

	return readFrame(conn, resp)
}

// readHello reads a hello. If the hello has a different protocol version, it decodes only the
// fields that are needed to send the dialer a rejection.
func readHello(r io.Reader) (msg hello, err error) {
	var raw cbor.RawMessage
	if err := readFrame(r, &raw); err != nil {
		return msg, err
	}

	var fields [10]cbor.RawMessage
	if err := transport.Unmarshal(raw, &fields); err != nil {
		return msg, err
	}

	if err := transport.Unmarshal(fields[0], &msg.Version); err != nil {
		return msg, err
	}

	if msg.Version == protocolVersion {
		err = transport.Unmarshal(raw, &msg)
		return msg, err
	}

	if err := transport.Unmarshal(fields[3], &msg.ID); err != nil {
		return msg, err
	}

	err = transport.Unmarshal(fields[9], &msg.Nonce)
	return msg, err
}

// Connect opens a connection for calls to the member id.
func (n *Network) Connect(id string, timeout time.Duration) (net.Conn, error) {
	addr, err := transport.MembersFunc(n.Servers).ServerAddr(raft.ServerID(id))
	if err != nil {
		return nil, err
	}

	return n.connect(addr, purposeCall, timeout)
}

func (n *Network) connect(addr raft.ServerAddress, purpose connPurpose, timeout time.Duration) (net.Conn, error) {
	if !n.IsParticipating() {
		return nil, errIsolated
	}

	conn, _, res, err := n.dialAndHandshake(addr, purpose, timeout)
	if err != nil {
		return nil, err
	}

	if res.Status != statusAccepted {
		_ = conn.Close()
		return nil, fmt.Errorf("connecting to %s: %s", addr, res.Text)
	}

	return &outboundConn{conn, n}, nil
}

// dialAndHandshake performs the handshake with the member at an address. For purposeCheck it closes
// the connection afterwards.
func (n *Network) dialAndHandshake(
	addr raft.ServerAddress,
	purpose connPurpose,
	timeout time.Duration,
) (_ net.Conn, remote helloReply, res handshakeResult, err error) {
	wantID, err := transport.MembersFunc(n.Servers).IDByAddress(addr)
	if err != nil {
		return nil, remote, res, err
	}

	defer func() { n.handshakeErrors.record(addr, res, err) }()

	conn, err := n.port.Dial(addr, timeout)
	if err != nil {
		return nil, remote, res, err
	}

	defer func() {
		if err != nil || purpose == purposeCheck {
			_ = conn.Close()
		}
	}()

	_ = conn.SetDeadline(time.Now().Add(timeout))
	localHello := n.newHello(purpose)
	startSequence := n.processTracker.currentSequence()
	err = roundTrip(conn, localHello, &remote)
	switch knownIncarnation := n.incarnationOf(wantID); {
	case err != nil:
	case remote.ID != wantID || remote.Echo != localHello.Nonce:
		err = fmt.Errorf("%w: found %.100q at %s", transport.ErrWrongPeer, remote.ID, addr)
	case !knownIncarnation.IsZero() && knownIncarnation != remote.Incarnation:
		err = fmt.Errorf("%w: the peer's data directory is not the one that the cluster has on record",
			transport.ErrWrongPeer)
	default:
		err = roundTrip(conn, helloAck{Echo: remote.Nonce}, &res)
	}

	if err != nil {
		return nil, remote, res, fmt.Errorf("handshake with %s: %w", wantID, err)
	}

	n.processTracker.observeAndDetectDuplicate(wantID, remote.Process, startSequence)
	n.addressBook.recordSeenAddress(wantID, addr)
	return conn, remote, res, conn.SetDeadline(time.Time{})
}

// acceptHandshake performs the listener's side of the handshake. If no traffic follows, it returns
// io.EOF, which Raft treats as a clean close.
func (n *Network) acceptHandshake(conn net.Conn) (hello, error) {
	defer n.pendingConns.remove(conn)

	_ = conn.SetDeadline(time.Now().Add(transport.StepTimeout))
	remote, err := readHello(conn)
	if err != nil {
		return remote, err
	}

	if c, ok := conn.(interface{ PeerID() string }); ok && c.PeerID() != remote.ID {
		return remote, fmt.Errorf("%w: %.100q claims to be %.100q", transport.ErrWrongPeer, c.PeerID(), remote.ID)
	}

	reply := helloReply{
		ID:          n.cfg.NodeID,
		Incarnation: n.cfg.DataDir.Identity().Incarnation,
		Process:     n.processID,
		Echo:        remote.Nonce,
		Nonce:       newNonce(),
	}
	startSequence := n.processTracker.currentSequence()
	var ack helloAck
	if err := roundTrip(conn, reply, &ack); err != nil {
		return remote, err
	}

	if ack.Echo != reply.Nonce {
		return remote, fmt.Errorf("%w: the peer did not echo the nonce", transport.ErrWrongPeer)
	}

	res := n.evaluateHello(remote, startSequence)
	if res.Status.isAccepted() {
		n.replica.RecordContact(remote.ID)
	} else if res.Status != statusRetryLater {
		n.cfg.Logger.Warn("a node was rejected", "member", remote.ID, "why", res.Text)
	}

	err = sendFrame(conn, res)
	if err != nil {
		return remote, err
	}

	if res.Status != statusAccepted || (remote.Purpose != purposeRaft && remote.Purpose != purposeCall) {
		return remote, io.EOF
	}

	return remote, conn.SetDeadline(time.Time{})
}

// streamLayer adds the handshake to Raft's connections. They carry data only while this node
// participates.
type streamLayer struct {
	raft.StreamLayer
	network *Network
}

// Dial implements raft.StreamLayer.
func (s streamLayer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.network.connect(addr, purposeRaft, timeout)
}

// Accept implements raft.StreamLayer. The handshake happens on the first Read, so that it does not
// block the accepting goroutine.
func (s streamLayer) Accept() (net.Conn, error) {
	conn, err := s.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}

	s.network.pendingConns.add(conn)
	return &inboundConn{Conn: conn, network: s.network}, nil
}

type outboundConn struct {
	net.Conn
	network *Network
}

// Write implements net.Conn.
func (c *outboundConn) Write(b []byte) (int, error) {
	if !c.network.IsParticipating() {
		return 0, errIsolated
	}

	return c.Conn.Write(b)
}

// inboundConn is a connection from another node. One goroutine uses it and reads before it writes.
type inboundConn struct {
	net.Conn
	network *Network
	purpose connPurpose // 0 before the handshake
}

// Close closes the connection, unless the CallPort owns it.
func (c *inboundConn) Close() error {
	if c.purpose == purposeCall {
		return nil
	}

	c.network.pendingConns.remove(c.Conn)
	return c.Conn.Close()
}

// Read performs the handshake first. It returns io.EOF if the connection is not for Raft.
func (c *inboundConn) Read(b []byte) (int, error) {
	if c.purpose == 0 {
		remote, err := c.network.acceptHandshake(c.Conn)
		if err != nil {
			return 0, err
		}

		if c.purpose = remote.Purpose; c.purpose == purposeCall {
			if err := c.network.callPort.ServeConn(c.Conn, remote.ID); err != nil {
				return 0, err
			}

			return 0, io.EOF
		}
	}

	n, err := c.Conn.Read(b)
	if err != nil {
		return n, err
	}

	if !c.network.IsParticipating() { // checked afterwards, because the read may block for a long time
		return 0, io.EOF
	}

	return n, nil
}
