package scenarios_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A refusalCase is a request that a node must reject, with the expected response.
type refusalCase struct {
	name   string
	send   func() error
	status int
	code   string
}

// assertRefusedWithoutEffect sends each request, checks the response, and checks that the nodes' state is unchanged.
func assertRefusedWithoutEffect(t *testing.T, ctx context.Context, p *twoProvinces, table []refusalCase) {
	t.Helper()
	before := [2]api.NodeState{stableState(t, ctx, p.homeNode), stableState(t, ctx, p.otherNode)}
	for _, test := range table {
		err := test.send()
		if got, ok := errors.AsType[*client.ProblemError](err); !ok {
			t.Errorf("%s: error = %v, want the problem %d %s", test.name, err, test.status, test.code)
		} else if got.Status != test.status || got.Code != test.code {
			t.Errorf("%s: problem = %d %s (%v), want %d %s",
				test.name, got.Status, got.Code, err, test.status, test.code)
		}

		if now := stableState(t, ctx, p.homeNode); !reflect.DeepEqual(now, before[0]) {
			t.Fatalf("%s: changed what %s believes:\n%+v, want\n%+v", test.name, p.homeNode.Name, now, before[0])
		}
	}

	if now := stableState(t, ctx, p.otherNode); !reflect.DeepEqual(now, before[1]) {
		t.Errorf("what %s believes changed:\n%+v, want\n%+v", p.otherNode.Name, now, before[1])
	}
}

// stableState returns a node's state without the fields that change over time.
func stableState(t *testing.T, ctx context.Context, n *nodetest.Node) api.NodeState {
	t.Helper()
	state, err := n.Client.Node(ctx)
	if err != nil {
		t.Fatal(err)
	}

	state.Applied = 0
	state.Connected = 0
	state.Leader = ""
	state.Leading = false
	state.Deadlines = nil // heads are renewed automatically
	for i := range state.Provinces {
		p := &state.Provinces[i]
		p.Sequence = 0
		p.Issued = 0
		p.AgeSeconds = 0
		p.Source = ""
		p.LastError = ""
	}

	return state
}

func newKey(t *testing.T) *sm2sig.PrivateKey {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	return key
}

// A node refuses each invalid attempt to revoke a credential with the given HTTP status and problem
// code. The police signs its own batches, the cluster signs for the hospital, and the bureau is in
// another province.
func TestBatchesRefused(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, oneNode)
		claims := p.police.Claims()
		event := trusttest.Event(claims.Handle, statuslog.StatusRevoked)
		text := p.police.Encode(claims)

		// Signs a batch of the police after a change, and pushes it with a token.
		push := func(token string, key *sm2sig.PrivateKey, change func(b *statuslog.Batch)) func() error {
			return func() error {
				b := p.police.DraftBatch(p.police.Number+1, event)
				if change != nil {
					change(b)
				}

				signed, err := b.Sign(key)
				if err != nil {
					return err
				}

				_, err = p.homeNode.Client.PushBatch(ctx, token, signed)
				return err
			}
		}

		policeToken := p.police.Token
		key := p.police.StatusKey
		stranger := newKey(t)
		pushRaw := func(n *nodetest.Node, token, kind string, body []byte) func() error {
			return func() error { return postRaw(ctx, n, "/v1/status-batches", token, kind, body) }
		}

		signed, err := p.police.DraftBatch(p.police.Number+1, event).Sign(key)
		if err != nil {
			t.Fatal(err)
		}

		flipped := bytes.Clone(signed)
		flipped[len(flipped)-1] ^= 1
		events := `{"authority":"` + p.hospital.Code +
			`","events":[{"handle":"00112233445566778899aabbccddeeff","status":"revoked"}]}`
		assertRefusedWithoutEffect(t, ctx, p, []refusalCase{
			{"without a token", push("", key, nil), 401, "unauthorized"},
			{"with a wrong token", push("ht_wrong", key, nil), 401, "unauthorized"},
			{"with another province's token", push(p.bureau.Token, key, nil), 401, "unauthorized"},
			{"with another authority's token", push(p.hospital.Token, key, nil), 403, "forbidden"},
			{
				"for another authority",
				push(policeToken, key, func(b *statuslog.Batch) { b.Authority = p.hospital.Code }),
				403,
				"forbidden",
			},
			{"signed by another authority", push(policeToken, p.bureau.StatusKey, nil), 403, "unknown-key"},
			{"signed by the key of its credentials", push(policeToken, p.police.Key, nil), 403, "unknown-key"},
			{"signed by no listed key", push(policeToken, stranger, nil), 403, "unknown-key"},
			{"signed by the operator", push(policeToken, p.homeProvince.OperatorKey(), nil), 403, "unknown-key"},
			{
				"signed by the operator, and marked so",
				push(policeToken, p.homeProvince.OperatorKey(), func(b *statuslog.Batch) { b.Operator = true }),
				403,
				"unknown-key",
			},
			{
				"of another province",
				push(policeToken, key, func(b *statuslog.Batch) { b.Province = elsewhere }),
				403,
				"foreign-province",
			},
			{"number 2 first", push(policeToken, key, func(b *statuslog.Batch) { b.Number = 2 }), 409, "wrong-number"},
			{
				"an hour in the future",
				push(policeToken, key, func(b *statuslog.Batch) { b.Time = b.Time.Add(time.Hour) }),
				422,
				"from-future",
			},
			{"effective an hour in the future", push(policeToken, key, func(b *statuslog.Batch) {
				b.Events = []statuslog.Event{event}
				b.Events[0].Effective = b.Time.Add(time.Hour)
			}), 422, "from-future"},
			{"one flipped bit", pushRaw(p.homeNode, policeToken, api.BatchMediaType, flipped), 403, "bad-signature"},
			{
				"broken off",
				pushRaw(p.homeNode, policeToken, api.BatchMediaType, signed[:len(signed)-1]),
				400,
				"malformed",
			},
			{
				"with more behind it",
				pushRaw(p.homeNode, policeToken, api.BatchMediaType, append(bytes.Clone(signed), 0)),
				400,
				"malformed",
			},
			{"at another province", pushRaw(p.otherNode, p.bureau.Token, api.BatchMediaType, signed), 403, "forbidden"},
			{"as another type", pushRaw(p.homeNode, policeToken, "text/plain", signed), 415, "unsupported-media-type"},
			{
				"over a megabyte",
				pushRaw(p.homeNode, policeToken, api.BatchMediaType, make([]byte, statuslog.MaxBatchBytes+1)),
				413,
				"too-large",
			},
			{"a credential", pushRaw(p.homeNode, policeToken, api.BatchMediaType, []byte(text)), 400, "malformed"},

			{
				"events of who signs itself",
				pushRaw(p.homeNode, policeToken, "application/json",
					[]byte(strings.ReplaceAll(events, p.hospital.Code, p.police.Code))),
				403,
				"unknown-key",
			},
			{
				"events with another's token",
				pushRaw(p.homeNode, policeToken, "application/json", []byte(events)),
				403,
				"forbidden",
			},
			{
				"events with a key that stands twice",
				pushRaw(p.homeNode, p.hospital.Token, "application/json",
					[]byte(strings.Replace(events, `"status"`, `"status":"valid","status"`, 1))),
				400,
				"malformed",
			},
			{
				"events with an unknown field",
				pushRaw(p.homeNode, p.hospital.Token, "application/json",
					[]byte(strings.Replace(events, `"status"`, `"states":1,"status"`, 1))),
				400,
				"malformed",
			},
			{
				"events with other letter case",
				pushRaw(p.homeNode, p.hospital.Token, "application/json",
					[]byte(strings.Replace(events, `"status"`, `"Status"`, 1))),
				400,
				"malformed",
			},
			{
				"events with more behind them",
				pushRaw(p.homeNode, p.hospital.Token, "application/json", []byte(events+"{}")),
				400,
				"malformed",
			},
			{
				"events with an unknown status",
				pushRaw(p.homeNode, p.hospital.Token, "application/json",
					[]byte(strings.Replace(events, "revoked", "gone", 1))),
				400,
				"malformed",
			},
			{
				"no events",
				pushRaw(p.homeNode, p.hospital.Token, "application/json",
					[]byte(`{"authority":"`+p.hospital.Code+`","events":[]}`)),
				400,
				"malformed",
			},
		})

		if v := verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: text}); v.Result != "valid" {
			t.Errorf("after all refusals: Verify() = %s, want valid", describeVerdict(v))
		}
	})
}

// A node refuses trust lists and national lists that are wrongly signed, out of sequence, misdated,
// malformed or too large, and its state stays unchanged. So it does with a posted head and with
// malformed verification requests. Each case ends with the expected HTTP status and problem code.
func TestListsRefused(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, oneNode)
		if err := p.Publish(ctx, p.homeProvince.DraftList()); err != nil { // number 2, so that there is a lower one
			t.Fatal(err)
		}

		if err := p.WaitForLists(ctx, p.otherNode); err != nil {
			t.Fatal(err)
		}

		assertInvalidTrustListsRefused(t, ctx, p)
		assertInvalidNationalListsRefused(t, ctx, p)
		assertRefusedWithoutEffect(t, ctx, p, []refusalCase{
			{
				"a head has no way in over HTTP",
				func() error { return postRaw(ctx, p.homeNode, "/v1/heads", "", "application/json", []byte("{}")) },
				405,
				"method-not-allowed",
			},
			{"a query with a key that stands twice", func() error {
				return postRaw(ctx, p.homeNode, "/v1/verify", "", "application/json",
					[]byte(`{"credential":"HT1:","credential":"HT1:"}`))
			}, 400, "malformed"},
			{"a query with an unknown field", func() error {
				return postRaw(ctx, p.homeNode, "/v1/verify", "", "application/json",
					[]byte(`{"credential":"HT1:","now":"2026-01-01T00:00:00Z"}`))
			}, 400, "malformed"},
			{"a query with an unknown parameter", func() error {
				return postRaw(ctx, p.homeNode, "/v1/verify?now=2026-01-01T00:00:00Z", "", "text/plain", []byte("HT1:"))
			}, 400, "malformed"},
		})

		for _, text := range [][]byte{make([]byte, 65<<10), newZlibBomb(t, 1<<10)} { // they get a verdict: not-read
			if err := postRaw(ctx, p.homeNode, "/v1/verify", "", "text/plain", text); err != nil {
				t.Errorf("a text of %d bytes: answer %v, want a verdict", len(text), err)
			}
		}
	})
}

func assertInvalidTrustListsRefused(t *testing.T, ctx context.Context, p *twoProvinces) {
	key := p.homeProvince.ListKey()
	publish := func(n *nodetest.Node, key *sm2sig.PrivateKey, change func(l *list.List)) func() error {
		return func() error {
			l := p.homeProvince.DraftList()
			if change != nil {
				change(l)
			}

			raw, err := l.Sign(key)
			if err != nil {
				return err
			}

			_, err = n.Client.PublishTrustList(ctx, raw)
			return err
		}
	}

	payload, err := p.homeProvince.DraftList().Payload()
	if err != nil {
		t.Fatal(err)
	}

	publishPayload := func(payload string) func() error {
		return postSigned(ctx, p.homeNode, "/v1/trust-lists", list.PayloadType, payload, key)
	}

	version := `"formatVersion":1`
	assertRefusedWithoutEffect(t, ctx, p, []refusalCase{
		{"a lower number", publish(p.homeNode, key, func(l *list.List) {
			l.Number = 1
			l.Previous = trust.Digest{}
		}), 409, "rollback"},
		{"another list under the number in force", publish(p.homeNode, key, func(l *list.List) {
			l.Number = 2
			l.Previous = trust.Digest{1}
		}), 409, "equivocation"},
		{
			"another list before it",
			publish(p.homeNode, key, func(l *list.List) { l.Previous = trust.Digest{1} }),
			409,
			"wrong-succession",
		},
		{
			"an earlier time",
			publish(p.homeNode, key, func(l *list.List) { l.Issued = l.Issued.Add(-time.Hour) }),
			409,
			"rollback",
		},
		{
			"an hour in the future",
			publish(p.homeNode, key, func(l *list.List) { l.Issued = l.Issued.Add(time.Hour) }),
			422,
			"from-future",
		},
		{"another epoch", publish(p.homeNode, key, func(l *list.List) { l.Epoch = 2 }), 409, "wrong-epoch"},
		{
			"without an anchor that it had",
			publish(p.homeNode, key, func(l *list.List) { l.Anchors = l.Anchors[1:] }),
			409,
			"wrong-succession",
		},
		{"signed by a stranger", publish(p.homeNode, newKey(t), nil), 403, "threshold-missed"},
		{
			"signed by another province",
			publish(p.homeNode, p.Provinces[elsewhere].ListKey(), nil),
			403,
			"threshold-missed",
		},
		{"signed by a head key", publish(p.homeNode, p.homeProvince.HeadKey(), nil), 403, "threshold-missed"},
		{"of another province", publish(p.otherNode, key, nil), 403, "foreign-province"},
		{
			"of an unknown province",
			publish(p.homeNode, key, func(l *list.List) { l.Province = "440000" }),
			403,
			"unknown-province",
		},
		{
			"with an unknown field",
			publishPayload(strings.Replace(string(payload), version, version+`,"extra":1`, 1)),
			400,
			"malformed",
		},
		{
			"with a key that stands twice",
			publishPayload(strings.Replace(string(payload), version, version+","+version, 1)),
			400,
			"malformed",
		},
		{
			"of another version",
			publishPayload(strings.Replace(string(payload), version, `"formatVersion":2`, 1)),
			422,
			"unsupported-version",
		},
		{
			"no envelope",
			func() error { return postRaw(ctx, p.homeNode, "/v1/trust-lists", "", "application/json", payload) },
			400,
			"malformed",
		},
		{"over 192 MiB", func() error {
			return postRaw(ctx, p.homeNode, "/v1/trust-lists", "", "application/json", make([]byte, list.MaxBytes+1))
		}, 413, "too-large"},
	})
}

func assertInvalidNationalListsRefused(t *testing.T, ctx context.Context, p *twoProvinces) {
	keys := p.NationalKeys
	current := p.National()
	publish := func(keys []*sm2sig.PrivateKey, change func(l *national.List)) func() error {
		return func() error {
			l := current.List
			l.Sequence++
			l.Previous = current.Digest
			if change != nil {
				change(&l)
			}

			raw, err := l.Sign(keys...)
			if err != nil {
				return err
			}

			_, err = p.homeNode.Client.PublishNationalList(ctx, raw)
			return err
		}
	}

	next := current.List
	next.Sequence = 2
	next.Previous = current.Digest
	payload, err := next.Payload()
	if err != nil {
		t.Fatal(err)
	}

	version := `"formatVersion":1`
	assertRefusedWithoutEffect(t, ctx, p, []refusalCase{
		{"one signature of two", publish(keys[:1], nil), 403, "threshold-missed"},
		{"one signature twice", publish([]*sm2sig.PrivateKey{keys[0], keys[0]}, nil), 403, "threshold-missed"},
		{"signed by strangers", publish([]*sm2sig.PrivateKey{newKey(t), newKey(t)}, nil), 403, "threshold-missed"},
		{"a number left out", publish(keys, func(l *national.List) { l.Sequence++ }), 422, "incomplete"},
		{
			"an earlier time",
			publish(keys, func(l *national.List) { l.Issued = l.Issued.Add(-time.Hour) }),
			409,
			"rollback",
		},
		{
			"an hour in the future",
			publish(keys, func(l *national.List) { l.Issued = l.Issued.Add(time.Hour) }),
			422,
			"from-future",
		},
		{
			"without a province that it had",
			publish(keys, func(l *national.List) { l.Provinces = l.Provinces[:1] }),
			409,
			"wrong-succession",
		},
		{
			"with an unknown field",
			postSigned(ctx, p.homeNode, "/v1/national-list",
				national.PayloadType, strings.Replace(string(payload), version, version+`,"extra":1`, 1), keys...),
			400,
			"malformed",
		},
		{
			"with a key that stands twice",
			postSigned(ctx, p.homeNode, "/v1/national-list",
				national.PayloadType, strings.Replace(string(payload), version, version+","+version, 1), keys...),
			400,
			"malformed",
		},
		{"over 2 MiB", func() error {
			return postRaw(ctx, p.homeNode, "/v1/national-list", "", "application/json",
				make([]byte, national.MaxBytes+1))
		}, 413, "too-large"},
	})
}

// postSigned posts an envelope around a payload that no writer would write.
func postSigned(
	ctx context.Context,
	n *nodetest.Node,
	path, kind, payload string,
	keys ...*sm2sig.PrivateKey,
) func() error {
	return func() error {
		e := dsse.New(kind, []byte(payload))
		for _, key := range keys {
			if err := e.Sign(key); err != nil {
				return err
			}
		}

		raw, err := e.Marshal()
		if err != nil {
			return err
		}

		return postRaw(ctx, n, path, "", "application/json", raw)
	}
}

// postRaw sends a body that the client would not send. A refusal is a *client.ProblemError.
func postRaw(ctx context.Context, n *nodetest.Node, path, token, kind string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, n.Client.BaseURL()+path, bytes.NewReader(body))
	if err != nil {
		return err
	}

	req.Header.Set("Content-Type", kind)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}

	resp, err := n.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	answer, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode == http.StatusOK {
		return err
	}

	if kind := resp.Header.Get("Content-Type"); kind != "application/problem+json" {
		return errors.New("a problem of type " + kind)
	}

	problem := new(client.ProblemError)
	if err := strictjson.Unmarshal(answer, &problem.Problem); err != nil {
		return err
	}

	return problem
}

// The node closes a connection whose request body trickles in for longer than the ten seconds in
// docs/integrate/http.md.
func TestBodyThatNeverEnds(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartForTest(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: home}}})
		n := f.Clusters[0].Nodes[0]
		conn, err := f.Network.Dial(ctx, n.APIAddress())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		startedAt := time.Now()
		_, err = io.WriteString(conn,
			"POST /v1/verify HTTP/1.1\r\nHost: node\r\nContent-Type: text/plain\r\nTransfer-Encoding: chunked\r\n\r\n")
		if err != nil {
			t.Fatal(err)
		}

		ended := make(chan error, 1)
		go func() {
			_, err := io.Copy(io.Discard, conn) // the answer, until the node ends the connection
			ended <- err
		}()

		drip := time.NewTicker(250 * time.Millisecond)
		defer drip.Stop()

		const limit = 15 * time.Second
		for {
			select {
			case <-ended:
				if took := time.Since(startedAt); took > limit {
					t.Errorf("the connection ended after %v, want at most %v", took, limit)
				}

				if _, err := n.Client.Node(ctx); err != nil {
					t.Errorf("Node() = %v, want an answer as before", err)
				}

				return
			case <-drip.C:
				_, _ = io.WriteString(conn, "1\r\nA\r\n") // the node may have ended it meanwhile
				if time.Since(startedAt) > limit {
					t.Fatalf("the connection is open after %v, want it ended", limit)
				}
			}
		}
	})
}
