package chaos

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The liar has its own copy of the cluster protocol, as an attacker would. The control in
// liar_control.go fails when the copy is outdated.
const protocolVersion = 2

// Numbers of forwarded requests; see consensus/requests.go.
const (
	askBatch       = 3
	askEvents      = 20
	askRemove      = 43
	askRegister    = 60
	askCommitIndex = 61
)

// A hello is the first message of a handshake, as in consensus/internal/members/handshake.go.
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
	Origin      trust.Digest
}

// An envelope carries a request to the leader.
type envelope struct {
	_      struct{} `cbor:",toarray"`
	Number uint8
	Body   []byte
	Access string
}

// An attempt is a lie and the response to it.
type attempt struct {
	what string
	got  error // nil if the lie was accepted
	seen bool  // it was rejected for what is false in it
}

// tellAll sends false handshakes and unauthorized requests to the other nodes. It returns an error
// for each one that is accepted.
func (l *liar) tellAll() (err error) {
	honest, err := l.hello()
	if err != nil {
		return err
	}

	for _, n := range l.nodes {
		if n != l.node {
			err = errors.Join(err, l.judge(n, l.falseHandshakes(n, honest)), l.judge(n, l.falseRequests(n, honest)))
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

// judge counts the lies that n saw through, and returns an error for each one that it accepted.
// Under faults, the others prove nothing.
func (l *liar) judge(n *node, attempts []attempt) (wrong error) {
	for _, a := range attempts {
		if a.got == nil {
			wrong = errors.Join(wrong, fmt.Errorf("node %s accepted %s from the liar", n.Name, a.what))
		} else if a.seen {
			l.told.Add(1)
		}
	}

	return wrong
}

// falseHandshakes sends handshakes that differ from the honest one in one field.
func (l *liar) falseHandshakes(n *node, honest hello) (attempts []attempt) {
	for _, h := range []struct {
		what    string
		falsify func(*hello)
		want    error
	}{
		{"another data directory", func(g *hello) { g.Incarnation = state.Incarnation(newHandle()) }, rejection(wiped)},
		{"another cluster", func(g *hello) { g.Cluster[0]++ }, rejection(stranger)},
		// contradicts the certificate, and gets no reply
		{"another node", func(g *hello) { g.ID = n.Config.Node }, io.EOF},
		{"another address", func(g *hello) { g.Address = "192.0.2.1:7000" }, rejection(elsewhere)},
	} {
		g := honest
		h.falsify(&g)
		conn, err := l.connect(n, g)
		if err == nil {
			conn.Close()
		}

		attempts = append(attempts, attempt{"a handshake with " + h.what, err, errors.Is(err, h.want)})
	}

	return attempts
}

// falseRequests sends requests that neither a leader nor a follower may accept.
func (l *liar) falseRequests(n *node, honest hello) (attempts []attempt) {
	forged := l.signer.SignBatch(1, revocation(newHandle()))
	forged[len(forged)-1]++ // in the signature
	for _, q := range []struct {
		what   string
		number uint8
		body   []any
		want   trust.RefusalCode
	}{
		{
			"events with another authority's token",
			askEvents,
			[]any{l.operated.Code, "", []statuslog.Event{revocation(newHandle())}, 0},
			trust.BadToken,
		},
		{"a forged batch", askBatch, []any{forged}, trust.BadSignature},
		{"the removal of a node", askRemove, []any{n.Config.Node, true}, trust.BadToken},
		{
			"another data directory of a node",
			askRegister,
			[]any{n.Config.Node, state.Incarnation(newHandle())},
			trust.Contradiction,
		},
	} {
		err := l.forward(n, honest, q.number, q.body)
		refusal, refused := trust.AsRefusal(err)
		attempts = append(attempts, attempt{q.what, err, refused && refusal.Code == q.want})
	}

	return attempts
}

// A rejection is the result of a handshake that was not accepted.
type rejection uint64

// Error implements error.
func (r rejection) Error() string { return fmt.Sprintf("handshake result %d", uint64(r)) }

// connect performs a handshake with n. It claims to be a new process each time.
func (l *liar) connect(n *node, g hello) (net.Conn, error) {
	g.Process = newHandle()
	g.Nonce = newHandle()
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
		if f.err != nil {
			return nil, f.err
		}

		return nil, fmt.Errorf("%w: %s", rejection(result.Code), result.Text)
	}

	return conn, nil
}

// call makes a call on a new connection. A rejection by n is a *trust.Refusal.
func (l *liar) call(n *node, g hello, path string, request any) ([]byte, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return l.connect(n, g) }
	c := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	resp, err := c.Post("http://node"+path, "application/cbor", bytes.NewReader(trusttest.Must(cbor.Marshal(request))))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil || resp.StatusCode == http.StatusOK:
		return body, err
	case resp.StatusCode == http.StatusUnprocessableEntity:
		return nil, trust.Refuse(trust.RefusalCode(resp.Header.Get("Refusal")), "%s", body)
	}

	return nil, fmt.Errorf("%s: %s", resp.Status, body)
}

// forward sends a request with the signing authority's access token. It returns nil if n accepted it.
func (l *liar) forward(n *node, g hello, number uint8, body []any) error {
	raw, err := l.call(n, g, "/forward", envelope{
		Number: number,
		Body:   trusttest.Must(cbor.Marshal(body)),
		Access: l.signer.Token,
	})
	if err != nil {
		return err
	}

	var response struct {
		_     struct{} `cbor:",toarray"`
		Fault uint8
		Text  string
		Reply []byte
	}
	if err := cbor.Unmarshal(raw, &response); err != nil {
		return err
	}

	if response.Fault != 0 {
		return fmt.Errorf("fault %d: %s", response.Fault, response.Text)
	}

	reply, err := state.DecodeReply(response.Reply)
	if err != nil {
		return err
	}

	return reply.Err()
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

	g = hello{
		Version:  protocolVersion,
		Purpose:  forCall,
		Cluster:  id.Cluster,
		ID:       l.node.Config.Node,
		Address:  l.node.member().Address,
		Admitted: true,
	}
	_, err = hex.Decode(g.Incarnation[:], []byte(id.Incarnation))
	return g, err
}
