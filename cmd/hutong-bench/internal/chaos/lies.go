package chaos

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A hello is the first message of a handshake; see docs/operate/cluster.md.
type hello struct {
	_           struct{} `cbor:",toarray"`
	Version     uint64
	Purpose     uint64
	Cluster     trust.Digest
	ID          string
	Address     string
	Incarnation state.Incarnation
	Process     [16]byte
	Founding    bool
	Admitted    bool
	Nonce       [16]byte
	Agreed      uint64
}

// A forwarded is a request to the leader. One of Input, Events, Change and Directory is set.
type forwarded struct {
	_         struct{} `cbor:",toarray"`
	Input     []any
	Position  bool
	Authority string
	Events    []statuslog.Event
	Change    []any
	Key       string
	Directory []any
	Access    string
}

// tellAll sends false handshakes and unauthorized requests to the other nodes. It returns an error for each one that is accepted.
func (l *liar) tellAll() (err error) {
	honest, err := l.hello()
	if err != nil {
		return err
	}
	for _, n := range l.nodes {
		if n != l.node {
			err = errors.Join(err, l.falseHandshakes(n, honest), l.falseRequests(n, honest))
		}
	}
	return err
}

// lie makes the liar lie for a while. The fault counts only if a lie reached another node.
func (t *injector) lie(ctx context.Context) error {
	before := t.liar.told.Load()
	t.liar.lying.Store(true)
	defer t.liar.lying.Store(false)
	if err := t.liar.tellAll(); err != nil {
		return fmt.Errorf("%w: %w", ErrWrong, err)
	}
	sleep(ctx, t.rng, t.last, 4*t.last)
	if t.liar.told.Load() > before {
		t.count(lie, false)
	}
	return nil
}

func (l *liar) falseHandshakes(n *node, honest hello) (wrong error) {
	for what, falsify := range map[string]func(*hello){
		"another data directory": func(g *hello) { g.Incarnation = state.Incarnation(newHandle()) },
		"another cluster":        func(g *hello) { g.Cluster[0]++ },
		"another node":           func(g *hello) { g.ID = n.Config.Node },
		"another address":        func(g *hello) { g.Address = "192.0.2.1:7000" },
	} {
		g := honest
		falsify(&g)
		if conn, err := l.connect(n, g); err == nil {
			conn.Close()
			wrong = errors.Join(wrong, fmt.Errorf("node %s accepted a handshake with %s", n.Name, what))
		} else if errors.Is(err, errRejected) {
			l.told.Add(1)
		}
	}
	return wrong
}

// falseRequests sends requests that neither a leader nor a follower may accept.
func (l *liar) falseRequests(n *node, honest hello) (wrong error) {
	forged := l.signer.Batch(1, revocation(newHandle()))
	forged[len(forged)-1]++ // in the signature
	for what, request := range map[string]forwarded{
		"events with another authority's token": {Authority: l.operated.Code, Events: []statuslog.Event{revocation(newHandle())}, Access: l.signer.Token},
		"a forged batch":                        {Input: []any{3, [][]byte{forged}, nil, nil}},
		"the removal of a node":                 {Change: []any{4, consensus.NewMember{ID: n.Config.Node}, trust.Digest{}, true, 0}, Access: l.signer.Token},
		"another data directory of a node":      {Directory: []any{n.Config.Node, state.Incarnation(newHandle())}},
	} {
		accepted, err := l.forward(n, honest, request)
		if err != nil {
			continue // the node is down or unreachable, or rejected the handshake
		}
		l.told.Add(1)
		if accepted {
			wrong = errors.Join(wrong, fmt.Errorf("node %s accepted %s from the liar", n.Name, what))
		}
	}
	return wrong
}

var errRejected = errors.New("the handshake was rejected")

// connect performs a handshake with n. It claims to be a new process each time.
func (l *liar) connect(n *node, g hello) (net.Conn, error) {
	g.Process, g.Nonce = newHandle(), newHandle()
	conn, err := l.dial(n.member().Address, l.node.Config.Node)
	if err != nil {
		return nil, err
	}
	var f frames
	var theirs [5]cbor.RawMessage // the last element is the nonce to echo
	var result handshakeResult
	f.write(conn, g)
	f.read(conn, &theirs)
	f.write(conn, theirs[4:])
	f.read(conn, &result)
	if f.err != nil || result.Code != welcome {
		conn.Close()
		return nil, cmp.Or(f.err, errRejected)
	}
	return conn, nil
}

// forward sends a request on a new connection and reports whether n accepted it.
func (l *liar) forward(n *node, g hello, request forwarded) (accepted bool, err error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return l.connect(n, g) }
	c := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	resp, err := c.Post("http://node/forward", "application/cbor", bytes.NewReader(trusttest.Must(cbor.Marshal(request))))
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return false, nil
	}
	var response struct {
		_     struct{} `cbor:",toarray"`
		Fault uint8
		Text  string
		Reply []byte
	}
	if err := cbor.NewDecoder(resp.Body).Decode(&response); err != nil || response.Fault != 0 {
		return false, err
	}
	reply, err := state.DecodeReply(response.Reply)
	return err == nil && reply.Err() == nil, nil
}

// hello returns the message that the liar's own node would send.
func (l *liar) hello() (g hello, err error) {
	raw, err := os.ReadFile(filepath.Join(l.node.DataDir(), "identity.json"))
	if err != nil {
		return g, err
	}
	var id struct {
		Cluster     trust.Digest `json:"cluster"`
		Incarnation string       `json:"incarnation"`
	}
	if err := json.Unmarshal(raw, &id); err != nil {
		return g, err
	}
	g = hello{Version: 2, Purpose: forCall, Cluster: id.Cluster, ID: l.node.Config.Node, Address: l.node.member().Address, Admitted: true}
	_, err = hex.Decode(g.Incarnation[:], []byte(id.Incarnation))
	return g, err
}
