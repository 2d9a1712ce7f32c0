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
	store        *store.Store
	view         *store.View
	revokedCodes map[*document]bool

	province  registry.Province // the fixture's province, with the extent of this log
	leafCount uint64            // number of generated leaves
	positions []uint32          // see eventRef
}

func openStore(dir string) (*store.Store, error) {
	return store.Open(store.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
}

func newSyntheticLog(ctx context.Context, fix *fixture, dir string, eventCount int) (log *syntheticLog, err error) {
	log = &syntheticLog{fixture: fix, revokedCodes: map[*document]bool{}, leafCount: uint64(eventCount / eventsPerLeaf)}
	log.province = *fix.Registry.View().Provinces[sample.Code]
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	if log.store, err = openStore(dir); err != nil {
		return nil, err
	}

	if err := errors.Join(log.generate(ctx), log.store.Close()); err != nil {
		return nil, err
	}

	if log.store, err = openStore(dir); err != nil { // reopen, because the store sizes its cache when it opens
		return nil, err
	}

	log.view, err = log.store.View()
	return log, err
}

// timeLookups looks up random generated subjects, few of which are cached, and checks the results.
func (l *syntheticLog) timeLookups() (durations latencies, err error) {
	for range min(lookupSampleSize, l.leafCount*eventsPerLeaf/10) {
		rank := rand.Uint64N(l.leafCount * eventsPerLeaf)
		var entries []statuslog.Entry
		err := durations.measure(func() (err error) {
			entries, err = state.Events(l.view, &l.province, "", statuslog.KindCredential, l.subject(rank))
			return err
		})
		if err != nil {
			return nil, err
		}

		if ref := l.eventRef(rank); len(entries) != 1 || entries[0].Ref != ref {
			return nil, fmt.Errorf("%w: found %d events, expected one at %+v", errWrongResult, len(entries), ref)
		}
	}

	return durations, nil
}

// verify judges a code and checks the verdict against the synthetic log.
func (l *syntheticLog) verify(d *document) error {
	tx := l.Registry.ReadTx()
	defer tx.Close()

	v := verdict.Judge(tx.View, syntheticTx{tx, l}, must(qrcode.Decode(d.text)), verdict.Input{Now: now()})
	isRevoked := l.revokedCodes[d]
	if v.HasFinding(verdict.CredentialRevoked) != isRevoked || (v.Result == verdict.Valid) == isRevoked {
		return fmt.Errorf("%w: verdict is %s %v, expected revoked = %v", errWrongResult, v.Result, v.Reasons, isRevoked)
	}

	return nil
}

// A syntheticTx is a ReadTx whose credential events come from a synthetic log.
type syntheticTx struct {
	*consensus.ReadTx
	log *syntheticLog
}

// Events implements registry.StatusReader.
func (t syntheticTx) Events(
	province trust.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) ([]statuslog.Entry, error) {
	if kind != statuslog.KindCredential && kind != statuslog.KindDispute {
		return t.ReadTx.Events(province, authority, kind, subject)
	}

	return state.Events(t.log.view, &t.log.province, authority, kind, subject)
}
