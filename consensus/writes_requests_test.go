package consensus

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The access tokens of the tests in this file. Ann and Bob are officers of the police.
const (
	noToken       = ""
	operatorToken = "operator"
	annToken      = "police/ann"
	bobToken      = "police/bob"
	labourToken   = "labour/ann"
)

var (
	allTokens    = []string{noToken, operatorToken, annToken, bobToken, labourToken}
	policeTokens = []string{annToken, bobToken}
)

func permitTestTokens(cfg *Config) {
	cfg.OfficerOf = officerOfToken
	cfg.Authorize = func(token, authority string) error {
		if (authority == "" && token == operatorToken) || (authority != "" && strings.HasPrefix(token, authority+"/")) {
			return nil
		}

		return errors.New("unknown")
	}
}

func officerOfToken(token string) state.Officer {
	_, person, _ := strings.Cut(token, "/")
	return state.Officer{Name: person}
}

// sampleRequests states a second time, independently of the table, which tokens each request
// accepts and whether it is sent again.
var sampleRequests = []struct {
	request    any
	tokens     []string
	idempotent bool
}{
	{accept.NationalListsRequest{}, allTokens, true},
	{accept.TrustListRequest{}, allTokens, true},
	{accept.BatchRequest{}, allTokens, true},
	{accept.UpdateRequest{}, allTokens, true},
	{accept.StageLeavesRequest{}, allTokens, true},
	{evidence.Proof{}, allTokens, true},
	{accept.HeartbeatRequest{}, allTokens, true},
	{statuslog.Heartbeat{Authority: "police"}, policeTokens, true},
	{statuslog.Heartbeat{}, nil, true},
	{leader.EventsRequest{Authority: "police"}, policeTokens, false},
	{leader.EventsRequest{Authority: "police", IdempotencyKey: "k"}, policeTokens, true},
	{leader.EventsRequest{}, nil, false},
	{state.OpenProposal{Authority: "police", Officer: officerOfToken(annToken)}, []string{annToken}, true},
	{state.OpenProposal{}, nil, true},
	{state.DecideProposal{Authority: "police", Officer: officerOfToken(bobToken)}, []string{bobToken}, true},
	{state.DecideProposal{}, nil, true},
	{state.ClaimTTLKey{}, allTokens, true},
	{state.IncrementCounters{}, allTokens, true},
	{state.PutObjection{}, allTokens, true},
	{state.PutSettings{}, allTokens, true},
	{members.JoinRequest{}, allTokens, false}, // TestLeaderTrustsNoForwardingNode covers its join token
	{members.PromoteRequest{}, []string{operatorToken}, false},
	{members.DemoteRequest{}, []string{operatorToken}, false},
	{members.RemoveRequest{}, []string{operatorToken}, false},
	{members.TransferLeadershipRequest{}, []string{operatorToken}, false},
	{members.AddJoinTokenRequest{}, []string{operatorToken}, false},
	{members.MoveRequest{}, []string{operatorToken}, false},
	{members.FinalizeUpgradeRequest{}, []string{operatorToken}, false},
	{state.AcknowledgeLoss{}, []string{operatorToken}, true},
	{members.GiveUpRequest{}, []string{operatorToken}, false},
	// No such node confirms it; see TestDirectoryIsConfirmedByItsNode.
	{members.RegisterDataDirRequest{ID: "n9"}, nil, true},
	{commitIndexRequest{}, allTokens, true},
}

// newClosedRegistry returns a node that authorizes requests and then answers ErrNoLeader, so that no
// handler runs.
func newClosedRegistry(cfg Config) *Registry {
	cfg.Logger = slog.New(slog.DiscardHandler)
	core := replica.New(cfg)
	core.Supervisor().Drain(time.Second)
	r := &Registry{cfg: cfg, replica: core, ViewSource: core.StateSource(), network: &members.Network{}}
	transport.Handle(core.Endpoint().Handlers(), callForward, r.handleForward)
	return r
}

// forwardOnce sends q as a member would, but without its checks and retries.
func forwardOnce(ctx context.Context, link transport.Link, to string, request any) (state.Reply, error) {
	return forwardToLeader(ctx, link, to, consensustest.Must(specFor(request)), request)
}

// A directLink delivers every call to one node.
type directLink struct{ to *Registry }

func (l directLink) Call(ctx context.Context, _, kind string, request []byte) ([]byte, error) {
	return l.to.replica.Endpoint().Handlers().Serve(ctx, "n2", kind, request)
}

// Every request type has exactly one row in requestSpecs. A request is the struct that an exported
// method of the verifier, the manager or the event signer takes after its context.
func TestEveryRequestHasARow(t *testing.T) {
	unseen := map[reflect.Type]bool{}
	numbers := map[uint8]bool{0: true} // an empty envelope must select no row
	for _, row := range requestSpecs {
		if numbers[row.number] {
			t.Errorf("row %d, %s: the number is taken", row.number, row.bodyType)
		}

		if unseen[row.bodyType] {
			t.Errorf("row %d, %s: the type is taken", row.number, row.bodyType)
		}

		numbers[row.number] = true
		unseen[row.bodyType] = true
	}

	delete(unseen, reflect.TypeFor[commitIndexRequest]()) // its handler is in this package
	for _, part := range []any{&accept.Verifier{}, &members.Manager{}, &leader.EventSigner{}} {
		for m := range reflect.TypeOf(part).Methods() {
			if m.Type.NumIn() != 3 || m.Type.In(2).Kind() != reflect.Struct {
				continue
			}

			if !unseen[m.Type.In(2)] {
				t.Errorf("%T.%s takes %s, which has no row or a second handler", part, m.Name, m.Type.In(2))
			}

			delete(unseen, m.Type.In(2))
		}
	}

	for body := range unseen {
		t.Errorf("found no handler of %s: the test looks in the wrong place", body)
	}

	_, err := newClosedRegistry(Config{}).submit(t.Context(), &state.ResetTime{})
	if err == nil || !strings.Contains(err.Error(), "unknown request type") {
		t.Errorf("submit(a command without a row) = %v, want an error about the unknown type", err)
	}
}

// The leader accepts each forwarded request only with the tokens that sampleRequests lists for it.
// The registries are closed, so an authorized request ends with ErrNoLeader.
func TestEveryRowChecksItsSender(t *testing.T) {
	cfg := Config{
		Dir:           "data",
		FS:            vfs.NewMem(),
		NodeID:        "n1",
		LocalProvince: local,
		Pin:           trust.Digest{1},
		BindAddr:      "127.0.0.1:0",
	}
	withoutTokens := newClosedRegistry(cfg)
	permitTestTokens(&cfg)
	r := newClosedRegistry(cfg)
	r.network = members.OpenNetwork(r.replica, members.NetworkConfig{
		Config:  r.cfg,
		DataDir: consensustest.Must(replica.ClaimDataDir(r.cfg)),
	})
	consensustest.Must(r.network.Listen()) // without a port no data directory is checked
	defer r.network.Disconnect()

	withoutTokens.network = r.network

	isAuthorized := func(r *Registry, token string, request any) bool {
		_, err := forwardOnce(WithAccessToken(t.Context(), token), directLink{r}, "n1", request)
		_, refused := trust.AsRefusal(err)
		if !refused && !errors.Is(err, ErrNoLeader) {
			t.Fatalf("forwarding %T%+[1]v = %v, want a refusal or ErrNoLeader", request, err)
		}

		return !refused
	}

	tested := map[uint8]bool{}
	for _, s := range sampleRequests {
		row := consensustest.Must(specFor(s.request))
		tested[row.number] = true
		for _, token := range allTokens {
			if got, want := isAuthorized(r, token, s.request), slices.Contains(s.tokens, token); got != want {
				t.Errorf("%T%+[1]v with the token %q: accepted = %v, want %v", s.request, token, got, want)
			}

			want := slices.Contains(s.tokens, noToken)
			if got := isAuthorized(withoutTokens, token, s.request); got != want {
				t.Errorf("%T%+[1]v with the token %q, on a leader without tokens: accepted = %v, want %v",
					s.request, token, got, want)
			}
		}

		if got := row.isIdempotent(s.request); got != s.idempotent {
			t.Errorf("%T%+[1]v: idempotent = %v, want %v", s.request, got, s.idempotent)
		}
	}

	for _, row := range requestSpecs {
		if !tested[row.number] {
			t.Errorf("sampleRequests has no %s", row.bodyType)
		}
	}
}
