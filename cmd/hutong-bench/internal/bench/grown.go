package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"sync"
	"time"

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
	tableEvents   = 1 << 20 // events of one table file
	revokedOfMany = 16      // each so many-th credential that is asked about is revoked in the made-up log
)

// A grown is a state of made-up events about other credentials, in the form and the order in which a node has them after
// all compactions, and a few revocations of the subject's own, which lie above them. Verdicts read it in the place of the
// registry's state and by the same functions; lists, heads and what is said of certificates are the registry's.
type grown struct {
	subject *subject
	dir     string
	store   *store.Store
	view    *store.View
}

func grow(ctx context.Context, s *subject, dir string, events int) (*grown, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	g := &grown{subject: s, dir: dir}
	var err error
	if g.store, err = store.Open(store.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}); err != nil {
		return nil, err
	}
	if err := g.fill(ctx, events); err != nil {
		return nil, err
	}
	if err := g.store.Close(); err != nil {
		return nil, err
	}
	if g.store, err = store.Open(store.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}); err != nil { // as a node is started: with memory by its size
		return nil, err
	}
	b := g.store.NewBatch()
	for i := 0; i < len(s.good); i += revokedOfMany {
		e := madeUp(s, 0, uint64(i))
		if e.Subject, err = subjectOf(s.good[i].text); err != nil {
			return nil, err
		}
		e.Authority = s.Issuers[i%len(s.Issuers)].Authority
		b.Set(state.StoredEvent(sample.Code, &e))
	}
	if err := b.Commit(); err != nil {
		return nil, err
	}
	g.view, err = g.store.View()
	return g, err
}

func subjectOf(text string) (trust.Subject, error) {
	c, err := qrcode.Decode(text)
	if err != nil {
		return trust.Subject{}, err
	}
	return statuslog.HandleSubject(c.Handle), nil
}

// madeUp is a revocation as an authority states it, without a subject.
func madeUp(s *subject, position, n uint64) statuslog.Entry {
	now := trust.TimeOf(time.Now()) - trust.Time(n%1_000_000)
	return statuslog.Entry{
		Ref: statuslog.EventRef{Position: position, Index: uint32(n % statuslog.MaxEvents)}, Authority: authorityOf(s, n),
		Recorded: now, Number: position + 1,
		Event: statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusRevoked, Effective: now},
	}
}

// authorityOf returns who tells of the n-th made-up event.
func authorityOf(s *subject, n uint64) string { return s.Issuers[n%uint64(len(s.Issuers))].Authority }

// fill writes the events in the order of their subjects, on all cores, each table's in its own range.
func (g *grown) fill(ctx context.Context, events int) error {
	tables := (events + tableEvents - 1) / tableEvents
	next := make(chan int, tables)
	for i := range tables {
		next <- i
	}
	close(next)
	apart := uint64(math.MaxUint64) / uint64(events)
	values := make([][]byte, 1<<14) // the events of one batch differ in their subjects alone
	for i := range values {
		e := madeUp(g.subject, uint64(i), uint64(i))
		_, values[i] = state.StoredEvent(sample.Code, &e)
	}
	var group sync.WaitGroup
	errs := make([]error, runtime.GOMAXPROCS(0))
	for worker := range errs {
		group.Go(func() {
			for i := range next {
				if errs[worker] = ctx.Err(); errs[worker] != nil {
					return
				}
				errs[worker] = g.store.Fill(fmt.Sprintf("made-%d", i), func(put func(key, value []byte) error) error {
					random := rand.New(rand.NewPCG(uint64(i), 1))
					var subject trust.Subject
					for n := i * tableEvents; n < min(events, (i+1)*tableEvents); n++ {
						binary.BigEndian.PutUint64(subject[:], uint64(n)*apart)
						for at := 8; at < len(subject); at += 8 {
							binary.BigEndian.PutUint64(subject[at:], random.Uint64())
						}
						batch := random.Uint64N(uint64(events/1000 + 1))
						value := batch % uint64(len(values))
						key := store.EventKey(sample.Code, uint8(statuslog.KindCredential), subject, authorityOf(g.subject, value), 1+batch, uint32(n%1000))
						if err := put(key, values[value]); err != nil {
							return err
						}
					}
					return nil
				})
				if errs[worker] != nil {
					return
				}
			}
		})
	}
	group.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *grown) close() error {
	if err := g.view.Close(); err != nil {
		return err
	}
	return g.store.Close()
}

// A grownReading is the newest moment of the registry with the made-up log in the place of its own.
type grownReading struct {
	*consensus.Reading
	log *store.View
}

// Events is registry.StatusReader.Events.
func (r grownReading) Events(p trust.Province, authority string, kind statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error) {
	if kind != statuslog.KindCredential {
		return r.Reading.Events(p, authority, kind, s)
	}
	return state.Events(r.log, r.View.Provinces[p], authority, kind, s)
}

// judge judges the n-th credential, and wants it revoked or valid as the made-up log says.
func (g *grown) judge(n int) error {
	c, err := qrcode.Decode(g.subject.good[n].text)
	if err != nil {
		return err
	}
	reading := g.subject.Registry.Reading()
	defer reading.Close()
	v := verdict.Judge(reading.View, grownReading{reading, g.view}, c, verdict.Input{Now: trust.TimeOf(time.Now())})
	if revoked := n%revokedOfMany == 0; v.Has(verdict.CredentialRevoked) != revoked || (v.Result == verdict.Valid) == revoked {
		return fmt.Errorf("%w: credential %d is %s %v", errWrongAnswer, n, v.Result, v.Reasons)
	}
	return nil
}

// ask asks about each credential once: a node that serves is warm.
func (g *grown) ask() error {
	for n := range g.subject.good {
		if err := g.judge(n); err != nil {
			return err
		}
	}
	return nil
}

func (g *grown) verdicts(worker int) (func() error, error) {
	at := worker * 131 % len(g.subject.good)
	return func() error {
		n := at
		at = (at + 1) % len(g.subject.good)
		return g.judge(n)
	}, nil
}
