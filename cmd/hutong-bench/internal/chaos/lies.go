package chaos

import (
	"bufio"
	"bytes"
	"context"
	crand "crypto/rand"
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

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// lies lets the liar lie for a while, again and again until ctx ends. A fault counts when another node was told a lie. An error means that
// a lie was believed.
func (t *tormentor) lies(ctx context.Context) error {
	for t.next(ctx, t.pause/8, t.pause) {
		before := t.liar.told.Load()
		t.liar.lying.Store(true)
		err := t.liar.tellAll()
		t.wait(ctx, t.last, 4*t.last)
		t.liar.lying.Store(false)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrWrong, err)
		}
		if t.liar.told.Load() > before {
			t.count(lie)
		}
	}
	return nil
}

// A greeting is what a node says first on each connection: docs/cluster.md.
type greeting struct {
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

// A handed is what a node hands over to the leader: one of Input, Events, Change and Directory.
type handed struct {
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

// tellAll greets the other nodes falsely, and hands over to each what it has no right to. An error says what was believed.
func (l *liar) tellAll() error {
	honest, err := l.greeting()
	if err != nil {
		return err
	}
	var wrong []error
	for i, n := range l.nodes {
		if n == l.node {
			continue
		}
		for what, falsify := range map[string]func(*greeting){
			"another data folder": func(g *greeting) { g.Incarnation = state.Incarnation(newHandle()) },
			"another cluster":     func(g *greeting) { g.Cluster[0]++ },
			"another node":        func(g *greeting) { g.ID = n.id },
			"another address":     func(g *greeting) { g.Address = "192.0.2.1:7000" },
		} {
			g := honest
			falsify(&g)
			conn, answer, err := l.greet(l.announced(i), g)
			if err != nil {
				if answer != nil { // turned away
					l.told.Add(1)
				}
				continue
			}
			conn.Close()
			wrong = append(wrong, fmt.Errorf("node %s welcomed the liar with %s", n.id, what))
		}
		wrong = append(wrong, l.handOver(i, n, honest)...)
	}
	return errors.Join(wrong...)
}

// greeting is what the liar's own node would say, of another run of the program each time.
func (l *liar) greeting() (g greeting, err error) {
	raw, err := os.ReadFile(filepath.Join(l.node.data, "identity.json"))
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
	g = greeting{Version: 2, Purpose: forCall, Cluster: id.Cluster, ID: l.node.id, Address: l.announced(l.node.number), Admitted: true}
	_, err = hex.Decode(g.Incarnation[:], []byte(id.Incarnation))
	return g, err
}

// greet connects to another node. It returns an error unless that welcomes the liar; the answer is nil where there was none.
func (l *liar) greet(address string, g greeting) (_ net.Conn, answer []any, err error) {
	_, _ = crand.Read(g.Process[:])
	_, _ = crand.Read(g.Nonce[:])
	conn, err := l.dial(address, l.node.id)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			conn.Close()
		}
	}()
	say := func(v any) error {
		raw, err := cbor.Marshal(v)
		if err != nil {
			return err
		}
		return writeFrame(conn, raw)
	}
	var theirs [5]cbor.RawMessage // the last is the random value to repeat
	if err := say(g); err != nil {
		return nil, nil, err
	}
	raw, err := readFrame(conn)
	if err == nil {
		err = cbor.Unmarshal(raw, &theirs)
	}
	if err == nil {
		err = say([1]cbor.RawMessage{theirs[4]})
	}
	if err == nil {
		raw, err = readFrame(conn)
	}
	if err == nil {
		err = cbor.Unmarshal(raw, &answer)
	}
	if err == nil && (len(answer) != 2 || answer[0] != uint64(welcome)) {
		err = fmt.Errorf("turned away: %v", answer)
	}
	return conn, answer, err
}

// handOver asks a node for what the liar has no right to. Whether that leads or not: none of it may be taken.
func (l *liar) handOver(i int, n *node, honest greeting) (wrong []error) {
	forged, err := l.signs.Batch([]statuslog.Event{revocation(newHandle())}, 1, now())
	if err != nil {
		return []error{err}
	}
	forged[len(forged)-1]++ // of the signature
	for what, request := range map[string]handed{
		"events with another authority's token": {Authority: l.signed.Request.Authority, Events: []statuslog.Event{revocation(newHandle())}, Access: l.signs.Token},
		"a batch that nobody signed":            {Input: []any{3, [][]byte{forged}, nil, nil}},
		"the removal of a node":                 {Change: []any{4, consensus.NewMember{ID: n.id}, trust.Digest{}, true, 0}, Access: l.signs.Token},
		"another data folder of a node":         {Directory: []any{n.id, state.Incarnation(newHandle())}},
	} {
		answer, err := l.ask(l.announced(i), honest, request)
		if err != nil {
			continue // it is down, or cut off, or refuses
		}
		l.told.Add(1)
		if answer.taken() {
			wrong = append(wrong, fmt.Errorf("node %s took %s from the liar", n.id, what))
		}
	}
	return wrong
}

// An answer is what a node says to what was handed over.
type handedAnswer struct {
	_       struct{} `cbor:",toarray"`
	Fault   uint8
	Text    string
	Reply   []byte
	refused string
}

func (a *handedAnswer) taken() bool {
	if a.refused != "" || a.Fault != 0 {
		return false
	}
	reply, err := state.DecodeReply(a.Reply)
	return err == nil && reply.Err() == nil
}

// ask hands a request over, on a connection of its own.
func (l *liar) ask(address string, g greeting, request handed) (*handedAnswer, error) {
	conn, _, err := l.greet(address, g)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	raw, err := cbor.Marshal(request)
	if err != nil {
		return nil, err
	}
	q, err := http.NewRequest(http.MethodPost, "http://node/forward", bytes.NewReader(raw))
	if err != nil {
		return nil, err
	}
	if err := q.Write(conn); err != nil {
		return nil, err
	}
	a, err := http.ReadResponse(bufio.NewReader(conn), q)
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	if err != nil {
		return nil, err
	}
	answer := &handedAnswer{}
	if a.StatusCode != http.StatusOK {
		answer.refused = string(body)
		return answer, nil
	}
	return answer, cbor.Unmarshal(body, answer)
}
