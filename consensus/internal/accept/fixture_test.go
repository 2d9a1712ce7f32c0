package accept

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Names such as H5 and N11 in these tests are those of the rules in docs/spec.md.

const (
	local   = consensustest.LocalProvince
	foreign = consensustest.ForeignProvince

	now          = consensustest.StartTime
	policeAnchor = 1 // index in the anchors of a trust list

	accepted trust.RefusalCode = ""
)

var attackerKey = consensustest.Key("attacker")

func must[T any](v T, err error) T { return consensustest.Must(v, err) }

// refusalCode returns the code of a refusal, accepted for nil, and the text of any other error.
func refusalCode(err error) trust.RefusalCode {
	if err == nil {
		return accepted
	}

	if refusal, ok := trust.AsRefusal(err); ok {
		return refusal.Code
	}

	return trust.RefusalCode(err.Error())
}

// A cluster is a Verifier in front of a real state machine, without Raft. It implements Proposer.
type cluster struct {
	*Verifier
	t       *testing.T
	world   *consensustest.World
	local   *consensustest.Province
	foreign *consensustest.Province

	db        *store.Store
	machine   *state.Machine
	publisher *state.Publisher
	commands  []any // all that were proposed
}

// newEmptyCluster returns a cluster that has not accepted a national list.
func newEmptyCluster(t *testing.T) *cluster {
	c := newVersionOneCluster(t)
	must(0, c.cfg.RaiseToListBlocks(t.Context()))
	c.commands = nil
	return c
}

func newVersionOneCluster(t *testing.T) *cluster {
	world := consensustest.NewWorld()
	c := &cluster{t: t, world: world, local: world.Provinces[local], foreign: world.Provinces[foreign]}
	c.db = must(store.Open(store.Config{
		FS:        consensustest.NewMemFS(),
		Dir:       "state",
		Logger:    slog.New(slog.DiscardHandler),
		LowMemory: true,
	}))

	source, publisher := state.NewSource(local, func(v *registry.View) (_, _ *registry.View) { return v, v })
	c.publisher = publisher
	c.restart()

	c.Verifier = New(Config{
		Pin:            world.National().Digest,
		Now:            func() trust.Time { return now },
		Source:         source,
		Proposer:       c,
		LocalProvince:  local,
		BacklogLimiter: backlog.New(func() backlog.Progress { return backlog.Progress{} }),
		RaiseToListBlocks: func(ctx context.Context) error {
			_, err := c.Commit(ctx, &state.RaiseClusterVersion{Version: state.VersionListBlocks})
			return err
		},
	})
	t.Cleanup(func() {
		c.Close()
		must(0, publisher.Close())
		must(0, c.db.Close())
	})

	return c
}

// newCluster returns a cluster that has accepted the first national list.
func newCluster(t *testing.T) *cluster {
	c := newEmptyCluster(t)
	must(0, c.acceptNational(c.world.National()))
	return c
}

// newClusterWithHead returns a cluster that has also accepted the foreign province's first head,
// which pins trust list 1 and one leaf with the revocation "first".
func newClusterWithHead(t *testing.T) *cluster {
	c := newCluster(t)
	trustList := c.foreign.NextList(nil)
	c.revoke("first", c.foreign.StatusKey())
	must(0, c.acceptUpdate(c.nextUpdate(trustList, 0)))
	return c
}

// restart loads the state from the database.
func (c *cluster) restart() {
	view := must(c.db.View())
	c.machine = must(state.Load(local, view))
	must(0, c.publisher.Publish(c.machine.View(), view))
}

func (c *cluster) VerifyAndCommit(_ context.Context, verify func(*state.ReadTx) (any, error)) (state.Reply, error) {
	tx := c.cfg.Source.ReadTx()
	command, err := verify(tx)
	_ = tx.Close()
	if err != nil || command == nil {
		return state.Reply{}, err
	}

	c.commands = append(c.commands, command)
	batch := c.db.NewBatch()
	reply := must(c.machine.Apply(batch, c.machine.AppliedIndex()+1, 1, must(state.EncodeCommand(command))))
	must(0, batch.Commit())
	must(0, c.publisher.Publish(c.machine.View(), must(c.db.View())))
	if reply.Outcome == state.Stale { // nothing runs concurrently
		return reply, fmt.Errorf("the %T does not match the state that it was verified against", command)
	}

	return reply, reply.Err()
}

func (c *cluster) Commit(ctx context.Context, command any) (state.Reply, error) {
	return c.VerifyAndCommit(ctx, func(*state.ReadTx) (any, error) { return command, nil })
}

// assertOutcome checks the result of send, and whether it proposed anything. The state machine
// verifies no signatures, so refused input must not even be proposed.
func (c *cluster) assertOutcome(send func() error, want trust.RefusalCode, wantProposed bool) {
	c.t.Helper()
	c.commands = nil
	if got := refusalCode(send()); got != want {
		c.t.Errorf("refusal = %q, want %q", got, want)
	}

	if got := len(c.commands) > 0; got != wantProposed {
		c.t.Errorf("proposed a command = %t, want %t", got, wantProposed)
	}
}

// assertRevoked checks whether the foreign revocation of a handle counts.
func (c *cluster) assertRevoked(handle string, want bool) {
	c.t.Helper()
	tx := c.cfg.Source.ReadTx()
	defer tx.Close()

	subject := consensustest.Revocation(handle).Subject
	events := must(tx.Events(foreign, consensustest.Police, statuslog.KindCredential, subject))
	if got := slices.ContainsFunc(events, func(e statuslog.Entry) bool { return !e.Void }); got != want {
		c.t.Errorf("the revocation of %q counts = %t, want %t", handle, got, want)
	}
}

func (c *cluster) province(code trust.Province) *registry.Province {
	return c.cfg.Source.View().Provinces[code]
}

func (c *cluster) acceptNational(chain ...*national.Document) error {
	var request NationalListsRequest
	for _, doc := range chain {
		request.Chain = append(request.Chain, doc.Raw)
	}

	_, err := c.AcceptNationalLists(c.t.Context(), request)
	return err
}

// changeEntry accepts a national list in which the entry of a province is changed.
func (c *cluster) changeEntry(code trust.Province, change func(*national.Province)) {
	must(0, c.acceptNational(c.world.NextNational(func(l *national.List) {
		change(&l.Provinces[slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == code })])
	})))
}

func (c *cluster) publish(doc *list.Document) error {
	_, err := c.PublishTrustList(c.t.Context(), TrustListRequest{Raw: doc.Compressed()})
	return err
}

func (c *cluster) acceptUpdate(u registry.Update) error {
	return RetryWhileCounting(c.t.Context(), func() (state.Reply, error) {
		return c.AcceptUpdate(c.t.Context(), NewUpdateRequest(u))
	})
}

func (c *cluster) stage(u registry.Update) error {
	_, err := c.StageLeaves(c.t.Context(), StageLeavesRequest(NewUpdateRequest(u)))
	return err
}

// revoke appends the police's next batch to the foreign province's log, signed with key.
func (c *cluster) revoke(handle string, key *sm2sig.PrivateKey) {
	batch := c.foreign.Authorities[0].DraftBatch(c.foreign.Tree.Size()+1, consensustest.Revocation(handle))
	c.foreign.Append(now, must(batch.Sign(key)))
}

// nextUpdate signs the foreign province's next head. trustList may be nil.
func (c *cluster) nextUpdate(trustList *list.Document, firstLeaf uint64) registry.Update {
	u := registry.Update{
		Province:       foreign,
		Head:           c.foreign.NextHead(now, nil).Raw,
		FirstLeafIndex: firstLeaf,
		Leaves:         c.foreign.Leaves[firstLeaf:],
	}
	if trustList != nil {
		u.List = trustList.Compressed()
	}

	return u
}

// signRival signs a head that differs from h only in its time.
func signRival(h *head.Document, key *sm2sig.PrivateKey) []byte {
	rival := h.Head
	rival.Issued++
	return must(rival.Sign(key))
}

// addStatusKey returns a change that lists key for the police.
func addStatusKey(key *sm2sig.PrivateKey) func(*list.List) {
	return func(l *list.List) {
		anchor := &l.Anchors[policeAnchor]
		anchor.StatusKeys = append(slices.Clone(anchor.StatusKeys), list.StatusKey{Key: key.Public()})
	}
}
