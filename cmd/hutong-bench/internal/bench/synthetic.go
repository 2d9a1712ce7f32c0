package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

const revokedEvery = 16 // every 16th code of the fixture is revoked in a synthetic log

// A syntheticLog is a fully compacted store of generated events, with revocations of some of the
// fixture's codes on top. Verdicts read credential events from it with the registry's own
// functions. Lists, heads and certificate events still come from the registry.
type syntheticLog struct {
	*fixture
	store   *store.Store
	view    *store.View
	revoked map[*document]bool

	province  registry.Province // the fixture's, with the extent of this log
	leaves    uint64            // generated ones
	positions []uint32          // see place
}

func openStore(dir string) (*store.Store, error) {
	return store.Open(store.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
}

func newSyntheticLog(ctx context.Context, s *fixture, dir string, events int) (g *syntheticLog, err error) {
	g = &syntheticLog{fixture: s, revoked: map[*document]bool{}, leaves: uint64(events / leafEvents)}
	g.province = *s.Registry.View().Provinces[sample.Code]
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	if g.store, err = openStore(dir); err != nil {
		return nil, err
	}

	if err := errors.Join(g.generate(ctx), g.store.Close()); err != nil {
		return nil, err
	}

	if g.store, err = openStore(dir); err != nil { // reopen, because the store sizes its cache when it opens
		return nil, err
	}

	g.view, err = g.store.View()
	return g, err
}

// ask looks up random generated subjects, few of which are cached, and checks the results.
func (g *syntheticLog) ask() (took latencies, err error) {
	for range min(lookupSample, g.leaves*leafEvents/10) {
		rank := rand.Uint64N(g.leaves * leafEvents)
		var entries []statuslog.Entry
		err := took.time(func() (err error) {
			entries, err = state.Events(g.view, &g.province, "", statuslog.KindCredential, g.subject(rank))
			return err
		})
		if err != nil {
			return nil, err
		}

		if at := g.place(rank); len(entries) != 1 || entries[0].Ref != at {
			return nil, fmt.Errorf("%w: %d events, want one at %+v", errWrongResult, len(entries), at)
		}
	}

	return took, nil
}

// verify judges a code and checks the verdict against the synthetic log.
func (g *syntheticLog) verify(d *document) error {
	tx := g.Registry.ReadTx()
	defer tx.Close()

	v := verdict.Judge(tx.View, syntheticTx{tx, g}, must(qrcode.Decode(d.text)), verdict.Input{Now: now()})
	if revoked := g.revoked[d]; v.HasFinding(verdict.CredentialRevoked) != revoked || (v.Result == verdict.Valid) == revoked {
		return fmt.Errorf("%w: %s %v, want revoked = %v", errWrongResult, v.Result, v.Reasons, revoked)
	}

	return nil
}

// A syntheticTx is a ReadTx whose credential events come from a synthetic log.
type syntheticTx struct {
	*consensus.ReadTx
	log *syntheticLog
}

// Events implements registry.StatusReader.
func (r syntheticTx) Events(
	p trust.Province,
	authority string,
	kind statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	if kind != statuslog.KindCredential && kind != statuslog.KindDispute {
		return r.ReadTx.Events(p, authority, kind, s)
	}

	return state.Events(r.log.view, &r.log.province, authority, kind, s)
}
