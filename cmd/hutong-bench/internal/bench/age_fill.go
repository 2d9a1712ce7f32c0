package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	agedSamples = 500 // places in a log whose events the checks ask for
	fillCache   = 2 << 30
)

// An AgedLog describes a status log of affirmations: first single ones, then full batches. Samples
// are spread evenly over it. Each is a revoked code, followed by a file whose digest is known.
type AgedLog struct {
	Events      int `json:"events"`
	Singles     int `json:"singles"`     // of Events; each is a batch of its own
	Authorities int `json:"authorities"` // they sign in turn

	SingleBytes float64 `json:"single_bytes"` // on disk, for one event
	BulkBytes   float64 `json:"bulk_bytes"`
}

// spacing returns the number of events from one sample to the next.
func (l *AgedLog) spacing() int { return max(l.Events/agedSamples, 2) }

// signer returns the index of the authority that signs an event.
func (l *AgedLog) signer(event int) int {
	batch := min(event, l.Singles) + max(event-l.Singles, 0)/statuslog.MaxEvents
	return liveAuthorities + batch%l.Authorities
}

func sampleHandle(event int) (h trusttest.Handle) {
	binary.BigEndian.PutUint64(h[:], uint64(event)+1)
	return h
}

func sampleFile(event int) (d trust.Digest) {
	binary.BigEndian.PutUint64(d[:], uint64(event)+1)
	return d
}

// A logFiller passes signed batches through the state machine of a stopped node. That saves HTTP,
// Raft's log and the syncs, and leaves the same tables.
type logFiller struct {
	*AgedLog
	own      *trusttest.Province
	subjects *statuslog.SubjectKey
	progress func(string)
}

// fill writes all events to the state in dir, and sets SingleBytes and BulkBytes.
func (f *logFiller) fill(ctx context.Context, dir string) (err error) {
	f.SingleBytes, err = f.write(ctx, dir, 0, f.Singles)
	if err != nil {
		return err
	}

	f.BulkBytes, err = f.write(ctx, dir, f.Singles, f.Events)
	return err
}

// write appends the events in [from, to), and returns the bytes that each has added to dir.
func (f *logFiller) write(ctx context.Context, dir string, from, to int) (float64, error) {
	before, err := flushedBytes(dir)
	if err != nil || from == to {
		return 0, err
	}

	s, err := store.Open(store.Config{Dir: dir, CacheSize: fillCache, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return 0, err
	}

	commands := make(chan []byte, 8)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return f.sign(ctx, from, to, commands) })
	group.Go(func() error { return f.apply(s, commands) })
	err = errors.Join(group.Wait(), s.Close())
	if err != nil {
		return 0, err
	}

	after, err := flushedBytes(dir)
	return round(float64(after-before)/float64(to-from), 1), err
}

// flushedBytes returns the size of a closed state. Opening it turns its write-ahead log into tables.
func flushedBytes(dir string) (int64, error) {
	s, err := openStore(dir)
	if err != nil {
		return 0, err
	}

	if err := s.Close(); err != nil {
		return 0, err
	}

	return diskBytes(dir)
}

// sign sends the commands with the events in [from, to), and closes the channel.
func (f *logFiller) sign(ctx context.Context, from, to int, commands chan<- []byte) error {
	defer close(commands)

	batches, size := state.MaxBatches, 1
	if from >= f.Singles {
		batches, size = 3, statuslog.MaxEvents // about a megabyte
	}

	var reported time.Time
	events := make([]statuslog.Event, 0, size)
	for next := from; next < to; {
		if time.Since(reported) > 30*time.Second {
			f.progress(fmt.Sprintf("the fill, at %d of %d events", next, f.Events))
			reported = time.Now()
		}

		command := &state.AppendBatches{Now: now()}
		for len(command.Batches) < batches && next < to {
			signer := f.own.Authorities[f.signer(next)]
			for events = events[:0]; len(events) < size && next < to; next++ {
				events = append(events, f.event(next, command.Now))
			}

			command.Batches = append(command.Batches, signer.NextBatch(events...))
		}

		select {
		case commands <- must(state.Encode(command)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	return nil
}

// event returns the i-th event. Affirmations have the fields that a connector fills in.
func (f *logFiller) event(i int, at trust.Time) statuslog.Event {
	if i%f.spacing() == 0 {
		return trusttest.Event(sampleHandle(i), statuslog.StatusRevoked)
	}

	const days = 5 * 365
	e := statuslog.Event{
		Kind:             statuslog.KindAffirmation,
		Subject:          anySubject(),
		Licence:          new(anySubject()),
		Status:           statuslog.StatusValid,
		SourceStatusCode: "sync",
		Effective:        at - rand.N[trust.Time](days)*trusttest.Day,
		Expires:          at + (365+rand.N[trust.Time](days))*trusttest.Day,
	}
	if i%f.spacing() == 1 {
		e.Subject = f.subjects.FileSubject(sampleFile(i))
	}

	return e
}

func anySubject() (s trust.Subject) {
	for at := 0; at < len(s); at += 8 {
		binary.LittleEndian.PutUint64(s[at:], rand.Uint64())
	}

	return s
}

// apply applies the commands. Raft knows nothing of them, so it then resets the applied index.
func (f *logFiller) apply(s *store.Store, commands <-chan []byte) error {
	index, term, err := s.LastApplied()
	if err != nil {
		return err
	}

	view, err := s.View()
	if err != nil {
		return err
	}

	digestKey := store.EntryDigestKey(index % state.RetainedDigests)
	digest, digestErr := view.Load(digestKey)
	machine, err := state.Load(f.own.Code, view)
	view.Close()
	if err != nil || digestErr != nil {
		return errors.Join(err, digestErr)
	}

	for command := range commands {
		b := s.NewBatch()
		reply, err := machine.Apply(b, machine.AppliedIndex()+1, term, command)
		if err == nil {
			err = reply.Err()
		}

		if err != nil {
			b.Discard()
			return err
		}

		if err := b.Commit(); err != nil {
			return err
		}
	}

	b := s.NewBatch()
	b.Set(digestKey, digest)
	b.SetApplied(index, term)
	return b.CommitDurably()
}
