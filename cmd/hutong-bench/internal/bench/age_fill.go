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
	agedSampleCount = 500 // number of positions in a log whose events are checked
	fillCacheBytes  = 2 << 30
)

// An AgedLog describes a status log of affirmations, which starts with batches of one event and
// continues with full batches. Samples are spread evenly over the log. Each sample is a revoked
// code, followed by a file whose digest is known.
type AgedLog struct {
	Events      int `json:"events"`
	Singles     int `json:"singles"`     // how many of Events are in batches of one
	Authorities int `json:"authorities"` // number of authorities, which sign in turn

	SingleBytes float64 `json:"single_bytes"` // disk space per event
	BulkBytes   float64 `json:"bulk_bytes"`
}

// sampleSpacing returns the number of events from one sample to the next.
func (l *AgedLog) sampleSpacing() int { return max(l.Events/agedSampleCount, 2) }

// signerIndex returns the index of the authority that signs an event.
func (l *AgedLog) signerIndex(eventIndex int) int {
	batch := min(eventIndex, l.Singles) + max(eventIndex-l.Singles, 0)/statuslog.MaxEvents
	return liveAuthorityCount + batch%l.Authorities
}

func sampleHandle(eventIndex int) (h trusttest.Handle) {
	binary.BigEndian.PutUint64(h[:], uint64(eventIndex)+1)
	return h
}

func sampleFileDigest(eventIndex int) (d trust.Digest) {
	binary.BigEndian.PutUint64(d[:], uint64(eventIndex)+1)
	return d
}

// A logFiller passes signed batches through the state machine of a stopped node. This bypasses
// HTTP, the Raft log and disk syncs, but produces the same tables.
type logFiller struct {
	*AgedLog
	province   *trusttest.Province
	subjectKey *statuslog.SubjectKey
	progress   func(string)
}

// fill writes all events to the state in dir, and sets SingleBytes and BulkBytes.
func (f *logFiller) fill(ctx context.Context, dir string) (err error) {
	f.SingleBytes, err = f.writeEvents(ctx, dir, 0, f.Singles)
	if err != nil {
		return err
	}

	f.BulkBytes, err = f.writeEvents(ctx, dir, f.Singles, f.Events)
	return err
}

// writeEvents appends the events in [from, to), and returns the growth of dir in bytes per event.
func (f *logFiller) writeEvents(ctx context.Context, dir string, from, to int) (float64, error) {
	sizeBefore, err := flushedBytes(dir)
	if err != nil {
		return 0, err
	}

	if from == to {
		return 0, nil // there is nothing to write
	}

	stateStore, err := store.Open(
		store.Config{Dir: dir, CacheBytes: fillCacheBytes, Logger: slog.New(slog.DiscardHandler)},
	)
	if err != nil {
		return 0, err
	}

	commands := make(chan []byte, 8)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return f.signBatches(ctx, from, to, commands) })
	group.Go(func() error { return f.applyCommands(stateStore, commands) })
	err = errors.Join(group.Wait(), stateStore.Close())
	if err != nil {
		return 0, err
	}

	sizeAfter, err := flushedBytes(dir)
	return round(float64(sizeAfter-sizeBefore)/float64(to-from), 1), err
}

// flushedBytes returns the size of a closed state store. It first opens the store, which turns its
// write-ahead log into tables.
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

// signBatches signs the events in [from, to), sends them to commands, and closes that channel.
func (f *logFiller) signBatches(ctx context.Context, from, to int, commands chan<- []byte) error {
	defer close(commands)

	batchesPerCommand, batchSize := state.MaxBatchesPerCommand, 1
	if from >= f.Singles {
		batchesPerCommand, batchSize = 3, statuslog.MaxEvents // about a megabyte
	}

	var reportedAt time.Time
	events := make([]statuslog.Event, 0, batchSize)
	for next := from; next < to; {
		if time.Since(reportedAt) > 30*time.Second {
			f.progress(fmt.Sprintf("filling the log, %d of %d events", next, f.Events))
			reportedAt = time.Now()
		}

		command := &state.AppendBatches{Now: now()}
		for len(command.Batches) < batchesPerCommand && next < to {
			signer := f.province.Authorities[f.signerIndex(next)]
			for events = events[:0]; len(events) < batchSize && next < to; next++ {
				events = append(events, f.newEvent(next, command.Now))
			}

			command.Batches = append(command.Batches, signer.NextBatch(events...))
		}

		select {
		case commands <- must(state.EncodeCommand(command)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	return nil
}

// newEvent returns the i-th event. Affirmations have the fields that a connector fills in.
func (f *logFiller) newEvent(i int, now trust.Time) statuslog.Event {
	if i%f.sampleSpacing() == 0 {
		return trusttest.Event(sampleHandle(i), statuslog.StatusRevoked)
	}

	const days = 5 * 365
	event := statuslog.Event{
		Kind:             statuslog.KindAffirmation,
		Subject:          randomSubject(),
		Licence:          new(randomSubject()),
		Status:           statuslog.StatusValid,
		SourceStatusCode: "sync",
		Effective:        now - rand.N[trust.Time](days)*trusttest.Day,
		Expires:          now + (365+rand.N[trust.Time](days))*trusttest.Day,
	}
	if i%f.sampleSpacing() == 1 {
		event.Subject = f.subjectKey.FileSubject(sampleFileDigest(i))
	}

	return event
}

func randomSubject() (s trust.Subject) {
	for offset := 0; offset < len(s); offset += 8 {
		binary.LittleEndian.PutUint64(s[offset:], rand.Uint64())
	}

	return s
}

// applyCommands applies the commands and then resets the applied index, because Raft knows nothing
// about them.
func (f *logFiller) applyCommands(stateStore *store.Store, commands <-chan []byte) error {
	index, term, err := stateStore.LastApplied()
	if err != nil {
		return err
	}

	view, err := stateStore.View()
	if err != nil {
		return err
	}

	digestKey := store.EntryDigestKey(index % state.RetainedDigestCount)
	digest, digestErr := view.Load(digestKey)
	machine, err := state.Load(f.province.Code, view)
	_ = view.Close()
	if err != nil || digestErr != nil {
		return errors.Join(err, digestErr)
	}

	for command := range commands {
		b := stateStore.NewBatch()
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

	b := stateStore.NewBatch()
	b.Set(digestKey, digest)
	b.SetLastApplied(index, term)
	return b.CommitDurably()
}
