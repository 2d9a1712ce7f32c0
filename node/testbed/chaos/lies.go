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

// The liar has its own copy of the cluster protocol, as an attacker would. The self-test in
// liar_selftest.go fails when the copy is outdated.
const protocolVersion = 3

// Numbers of forwarded requests; see consensus/requests.go.
const (
	requestBatch       = 3
	requestEvents      = 20
	requestRemove      = 43
	requestRegister    = 60
	requestCommitIndex = 61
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
	IsFounding  bool
	IsAdmitted  bool
	Nonce       [16]byte
	Agreed      uint64
	Origin      trust.Digest
}

// An envelope carries a request to the leader.
type envelope struct {
	_           struct{} `cbor:",toarray"`
	Number      uint8
	Body        []byte
	AccessToken string
}

// A lieAttempt is a lie and the response to it.
type lieAttempt struct {
	description string
	responseErr error // nil if the lie was accepted
	wasDetected bool  // the lie was rejected for the expected reason
}

// sendLies sends false handshakes and unauthorized requests to the other nodes. It returns an error
// for each one that is accepted.
func (l *liar) sendLies() (err error) {
	honestHello, err := l.honestHello()
	if err != nil {
		return err
	}

	for _, n := range l.nodes {
		if n != l.node {
			err = errors.Join(
				err,
				l.judgeAttempts(n, l.sendFalseHandshakes(n, honestHello)),
				l.judgeAttempts(n, l.sendFalseRequests(n, honestHello)),
			)
		}
	}

	return err
}

// injectLies makes the liar lie for a while. The fault counts only if a lie reached another node.
func (t *injector) injectLies(ctx context.Context) error {
	initialCount := t.liar.lieCount.Load()
	t.liar.isLying.Store(true)
	defer t.liar.isLying.Store(false)

	if err := t.liar.sendLies(); err != nil {
		return fmt.Errorf("%w: %w", ErrViolation, err)
	}

	sleepRandom(ctx, t.rng, t.maxFaultMillis, 4*t.maxFaultMillis)
	if t.liar.lieCount.Load() > initialCount {
		t.recordFault(faultLie, false)
	}

	return nil
}

// judgeAttempts counts the lies that n detected, and returns an error for each lie that n accepted.
// Under faults, the remaining attempts prove nothing.
func (l *liar) judgeAttempts(n *node, attempts []lieAttempt) (err error) {
	for _, a := range attempts {
		if a.responseErr == nil {
			err = errors.Join(err, fmt.Errorf("node %s accepted %s from the liar", n.Name, a.description))
		} else if a.wasDetected {
			l.lieCount.Add(1)
		}
	}

	return err
}

// sendFalseHandshakes sends handshakes that differ from the honest one in one field.
func (l *liar) sendFalseHandshakes(n *node, honestHello hello) (attempts []lieAttempt) {
	for _, variant := range []struct {
		description string
		falsify     func(*hello)
		wantErr     error
	}{
		{
			"a different data directory",
			func(msg *hello) { msg.Incarnation = state.Incarnation(newHandle()) },
			handshakeRejection(resultWiped),
		},
		{"a different cluster", func(msg *hello) { msg.Cluster[0]++ }, handshakeRejection(resultStranger)},
		// This ID contradicts the certificate, so the handshake gets no reply.
		{"a different node ID", func(msg *hello) { msg.ID = n.Config.Node }, io.EOF},
		{
			"a different address",
			func(msg *hello) { msg.Address = "192.0.2.1:7000" },
			handshakeRejection(resultElsewhere),
		},
	} {
		falseHello := honestHello
		variant.falsify(&falseHello)
		conn, err := l.connect(n, falseHello)
		if err == nil {
			_ = conn.Close()
		}

		attempts = append(
			attempts,
			lieAttempt{"a handshake with " + variant.description, err, errors.Is(err, variant.wantErr)},
		)
	}

	return attempts
}

// sendFalseRequests sends requests that neither a leader nor a follower may accept.
func (l *liar) sendFalseRequests(n *node, honestHello hello) (attempts []lieAttempt) {
	forgedBatch := l.signingAuthority.SignBatch(1, newRevocation(newHandle()))
	forgedBatch[len(forgedBatch)-1]++ // corrupt the signature
	for _, request := range []struct {
		description string
		number      uint8
		body        []any
		wantCode    trust.RefusalCode
	}{
		{
			"events with another authority's token",
			requestEvents,
			[]any{l.operatedAuthority.Code, "", []statuslog.Event{newRevocation(newHandle())}, 0},
			trust.BadToken,
		},
		{"a forged batch", requestBatch, []any{forgedBatch}, trust.BadSignature},
		{"the removal of a node", requestRemove, []any{n.Config.Node, true}, trust.BadToken},
		{
			"a different data directory for a node",
			requestRegister,
			[]any{n.Config.Node, state.Incarnation(newHandle())},
			trust.Contradiction,
		},
	} {
		err := l.forward(n, honestHello, request.number, request.body)
		refusal, isRefusal := trust.AsRefusal(err)
		attempts = append(attempts, lieAttempt{request.description, err, isRefusal && refusal.Code == request.wantCode})
	}

	return attempts
}

// A handshakeRejection is the result of a handshake that was not accepted.
type handshakeRejection uint64

// Error implements error.
func (r handshakeRejection) Error() string { return fmt.Sprintf("handshake result %d", uint64(r)) }

// connect performs a handshake with n. It claims to be a new process each time.
func (l *liar) connect(n *node, helloMsg hello) (net.Conn, error) {
	helloMsg.Process = newHandle()
	helloMsg.Nonce = newHandle()
	conn, err := l.dial(n.member().Address, l.node.Config.Node)
	if err != nil {
		return nil, err
	}

	var codec frameCodec
	var peerHello [5]cbor.RawMessage // the last element is the nonce to echo
	var result handshakeResult
	codec.write(conn, helloMsg)
	codec.read(conn, &peerHello)
	codec.write(conn, peerHello[4:])
	codec.read(conn, &result)
	if codec.err != nil || result.Code != resultWelcome {
		_ = conn.Close()
		if codec.err != nil {
			return nil, codec.err
		}

		return nil, fmt.Errorf("%w: %s", handshakeRejection(result.Code), result.Text)
	}

	return conn, nil
}

// call makes a call on a new connection. A rejection by n is a *trust.Refusal.
func (l *liar) call(n *node, helloMsg hello, path string, request any) ([]byte, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return l.connect(n, helloMsg) }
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
func (l *liar) forward(n *node, helloMsg hello, requestNumber uint8, body []any) error {
	raw, err := l.call(n, helloMsg, "/forward", envelope{
		Number:      requestNumber,
		Body:        trusttest.Must(cbor.Marshal(body)),
		AccessToken: l.signingAuthority.Token,
	})
	if err != nil {
		return err
	}

	var response struct {
		_         struct{} `cbor:",toarray"`
		ErrorCode uint8
		Text      string
		Reply     []byte
	}
	if err := cbor.Unmarshal(raw, &response); err != nil {
		return err
	}

	if response.ErrorCode != 0 {
		return fmt.Errorf("error code %d: %s", response.ErrorCode, response.Text)
	}

	reply, err := state.DecodeReply(response.Reply)
	if err != nil {
		return err
	}

	return reply.Err()
}

// honestHello returns the message that the liar's own node would send.
func (l *liar) honestHello() (msg hello, err error) {
	raw, err := os.ReadFile(filepath.Join(l.node.DataDir(), "identity.json"))
	if err != nil {
		return msg, err
	}

	var id struct {
		Cluster     trust.Digest `json:"cluster"`
		Incarnation string       `json:"incarnation"`
	}
	if err := json.Unmarshal(raw, &id); err != nil {
		return msg, err
	}

	msg = hello{
		Version:    protocolVersion,
		Purpose:    purposeCall,
		Cluster:    id.Cluster,
		ID:         l.node.Config.Node,
		Address:    l.node.member().Address,
		IsAdmitted: true,
	}
	_, err = hex.Decode(msg.Incarnation[:], []byte(id.Incarnation))
	return msg, err
}
