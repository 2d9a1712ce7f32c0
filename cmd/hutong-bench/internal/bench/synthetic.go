package bench

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/node/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	tableEvents  = 1 << 20 // events per table file
	revokedEvery = 16      // every 16th code of the fixture is revoked in a synthetic log
)

// A syntheticLog is a fully compacted store of generated events, with revocations of some of the fixture's codes on top. Verdicts read
// credential events from it with the registry's own functions. Lists, heads and certificate events still come from the registry.
type syntheticLog struct {
	*fixture
	store   *store.Store
	view    *store.View
	revoked map[*document]bool
}

func openStore(dir string) (*store.Store, error) {
	return store.Open(store.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
}

func newSyntheticLog(ctx context.Context, s *fixture, dir string, events int) (g *syntheticLog, err error) {
	g = &syntheticLog{fixture: s, revoked: map[*document]bool{}}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if g.store, err = openStore(dir); err != nil {
		return nil, err
	}
	if err := errors.Join(g.generate(ctx, events), g.store.Close()); err != nil {
		return nil, err
	}
	if g.store, err = openStore(dir); err != nil { // reopen, because the store sizes its cache when it opens
		return nil, err
	}
	b := g.store.NewBatch()
	for i := 0; i < len(s.good); i += revokedEvery {
		e := g.entry(0, uint64(i))
		e.Subject, g.revoked[s.good[i]] = statuslog.HandleSubject(s.good[i].handle[:]), true
		b.Set(state.StoredEvent(sample.Code, e))
	}
	if err := b.Commit(); err != nil {
		return nil, err
	}
	g.view, err = g.store.View()
	return g, err
}

// entry returns the n-th generated revocation, without a subject.
func (g *syntheticLog) entry(position, n uint64) *statuslog.Entry {
	at := now() - trust.Time(n%1_000_000)
	return &statuslog.Entry{
		Ref: statuslog.EventRef{Position: position, Index: uint32(n % statuslog.MaxEvents)}, Authority: g.Issuers[n%issuers].Code,
		Recorded: at, Number: position + 1,
		Event: statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusRevoked, Effective: at},
	}
}

// generate writes the events on all cores, sorted by subject. Each table covers its own key range.
func (g *syntheticLog) generate(ctx context.Context, events int) error {
	spacing := uint64(math.MaxUint64) / uint64(events)
	values := make([][]byte, 1<<14) // the events of one batch differ only in their subjects
	for i := range values {
		_, values[i] = state.StoredEvent(sample.Code, g.entry(uint64(i), uint64(i)))
	}
	var group errgroup.Group
	group.SetLimit(cores())
	for i := 0; i*tableEvents < events && ctx.Err() == nil; i++ {
		table := func(put func(key, value []byte) error) (err error) {
			random := rand.New(rand.NewPCG(uint64(i), 1))
			var subject trust.Subject
			for n := i * tableEvents; n < min(events, (i+1)*tableEvents) && err == nil; n++ {
				binary.BigEndian.PutUint64(subject[:], uint64(n)*spacing)
				for at := 8; at < len(subject); at += 8 {
					binary.BigEndian.PutUint64(subject[at:], random.Uint64())
				}
				batch := random.Uint64N(uint64(events/1000 + 1))
				value := batch % uint64(len(values))
				key := store.EventKey(sample.Code, uint8(statuslog.KindCredential), subject, g.Issuers[value%issuers].Code, 1+batch, uint32(n%1000))
				err = put(key, values[value])
			}
			return err
		}
		group.Go(func() error { return g.store.Fill(fmt.Sprint("generated-", i), table) })
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

// verify judges a code and checks the verdict against the synthetic log.
func (g *syntheticLog) verify(d *document) error {
	reading := g.Registry.Reading()
	defer reading.Close()
	v := verdict.Judge(reading.View, syntheticReading{reading, g.view}, must(qrcode.Decode(d.text)), verdict.Input{Now: now()})
	if revoked := g.revoked[d]; v.Has(verdict.CredentialRevoked) != revoked || (v.Result == verdict.Valid) == revoked {
		return fmt.Errorf("%w: %s %v, want revoked = %v", errWrongResult, v.Result, v.Reasons, revoked)
	}
	return nil
}

// A syntheticReading is a Reading whose credential events come from a synthetic log.
type syntheticReading struct {
	*consensus.Reading
	log *store.View
}

// Events implements registry.StatusReader.
func (r syntheticReading) Events(p trust.Province, authority string, kind statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error) {
	if kind != statuslog.KindCredential && kind != statuslog.KindDispute {
		return r.Reading.Events(p, authority, kind, s)
	}
	return state.Events(r.log, r.View.Provinces[p], authority, kind, s)
}
