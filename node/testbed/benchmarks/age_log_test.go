//go:build release

package benchmarks

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const agedSampleCount = 500

// An agedLog describes a status log of affirmations, which starts with batches of one event and
// continues with full batches. agedSampleCount samples are spread evenly over the log. Each sample
// is a revoked code, followed by a file whose digest is known.
type agedLog struct {
	eventCount  int
	singleCount int                    // how many of the events are in batches of one
	signers     []*trusttest.Authority // sign the batches in turn
	subjectKey  *statuslog.SubjectKey
}

// sampleSpacing returns the number of events from one sample to the next.
func (l *agedLog) sampleSpacing() int { return max(l.eventCount/agedSampleCount, 2) }

func (l *agedLog) signerOf(eventIndex int) *trusttest.Authority {
	batch := min(eventIndex, l.singleCount) + max(eventIndex-l.singleCount, 0)/statuslog.MaxEvents
	return l.signers[batch%len(l.signers)]
}

func sampleFileDigest(eventIndex int) (d trust.Digest) {
	binary.BigEndian.PutUint64(d[:], uint64(eventIndex)+1)
	return d
}

// newEvent returns the i-th event. Affirmations have the fields that a connector fills in.
func (l *agedLog) newEvent(i int, now trust.Time) statuslog.Event {
	if i%l.sampleSpacing() == 0 {
		return newRevocation(uint64(i))
	}

	const days = 5 * 365
	event := statuslog.Event{
		Kind:             statuslog.KindAffirmation,
		Licence:          new(trust.Subject),
		Status:           statuslog.StatusValid,
		SourceStatusCode: "sync",
		Effective:        now - mathrand.N[trust.Time](days)*trusttest.Day,
		Expires:          now + (365+mathrand.N[trust.Time](days))*trusttest.Day,
	}
	trusttest.Must(rand.Read(event.Subject[:]))
	trusttest.Must(rand.Read(event.Licence[:]))
	if i%l.sampleSpacing() == 1 {
		event.Subject = l.subjectKey.FileSubject(sampleFileDigest(i))
	}

	return event
}

// fill passes the events in [from, to) through the state machine of a stopped node, and returns the
// growth of stateDir in bytes per event. This bypasses HTTP, the Raft log and disk syncs, but
// produces the same tables.
func (l *agedLog) fill(b *testing.B, stateDir string, from, to int) float64 {
	sizeBefore := flushedBytes(b, stateDir)
	stateStore := openAgedStore(b, stateDir)

	commands := make(chan []byte, 8)
	group, ctx := errgroup.WithContext(b.Context())
	group.Go(func() error { return l.signBatches(ctx, from, to, commands) })
	group.Go(func() error { return applyCommands(stateStore, commands) })
	if err := errors.Join(group.Wait(), stateStore.Close()); err != nil {
		b.Fatal(err)
	}

	return float64(flushedBytes(b, stateDir)-sizeBefore) / float64(to-from)
}

func openAgedStore(b *testing.B, dir string) *store.Store {
	s, err := store.Open(store.Config{Dir: dir, CacheBytes: 2 << 30, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}

	return s
}

// flushedBytes returns the size of a closed state store. It first opens the store, which turns its
// write-ahead log into tables.
func flushedBytes(b *testing.B, dir string) int64 {
	if err := openAgedStore(b, dir).Close(); err != nil {
		b.Fatal(err)
	}

	return trusttest.Must(diskBytes(dir))
}

// signBatches signs the events in [from, to), sends them to commands, and closes that channel.
func (l *agedLog) signBatches(ctx context.Context, from, to int, commands chan<- []byte) error {
	defer close(commands)

	batchesPerCommand := state.MaxBatchesPerCommand
	batchSize := 1
	if from >= l.singleCount {
		batchesPerCommand = 3 // about a megabyte
		batchSize = statuslog.MaxEvents
	}

	events := make([]statuslog.Event, 0, batchSize)
	for next := from; next < to; {
		command := &state.AppendBatches{Now: now()}
		for len(command.Batches) < batchesPerCommand && next < to {
			signer := l.signerOf(next)
			for events = events[:0]; len(events) < batchSize && next < to; next++ {
				events = append(events, l.newEvent(next, command.Now))
			}

			command.Batches = append(command.Batches, signer.NextBatch(events...))
		}

		select {
		case commands <- trusttest.Must(state.EncodeCommand(command)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	return nil
}

// applyCommands applies the commands and then resets the applied index, because Raft knows nothing
// about them.
func applyCommands(stateStore *store.Store, commands <-chan []byte) error {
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
	machine, loadErr := state.Load(sample.Code, view)
	if err := errors.Join(digestErr, loadErr, view.Close()); err != nil {
		return err
	}

	for command := range commands {
		batch := stateStore.NewBatch()
		reply, err := machine.Apply(batch, machine.AppliedIndex()+1, term, command)
		if err == nil {
			err = reply.Err()
		}

		if err != nil {
			batch.Discard()
			return err
		}

		if err := batch.Commit(); err != nil {
			return err
		}
	}

	batch := stateStore.NewBatch()
	batch.Set(digestKey, digest)
	batch.SetLastApplied(index, term)
	return batch.CommitDurably()
}

// assertSamples checks count samples at n, from the first sample of the log to the last. A sample's
// code must be revoked, and a new code of the same authority must be valid. With an operator's
// token, it also checks that the sample's file is affirmed.
func (l *agedLog) assertSamples(b *testing.B, n *localnet.Node, count int, operatorToken string) {
	for i := range count {
		eventIndex := i * (agedSampleCount - 1) / (count - 1) * l.sampleSpacing()
		signer := l.signerOf(eventIndex)
		claims := signer.Claims()
		assertVerdict(b, n, signer.Encode(claims), expectValid)

		claims.Handle = handleAt(uint64(eventIndex))
		assertVerdict(b, n, signer.Encode(claims), expectRevoked)
		if operatorToken == "" {
			continue
		}

		request := api.StatusRequest{Province: sample.Code, File: sampleFileDigest(eventIndex + 1)}
		status, err := n.Client.LookupStatus(b.Context(), operatorToken, request)
		if err != nil {
			b.Fatal(err)
		}

		if err := expectAffirmed(status.Affirmations); err != nil {
			b.Fatalf("event %d at %s: %v", eventIndex+1, n.Name, err)
		}
	}
}

// assertVerdict is like waitForVerdict, but the first verdict must pass.
func assertVerdict(b *testing.B, n *localnet.Node, code string, check func(*verdict.Verdict) error) {
	b.Helper()
	v, err := n.Client.Verify(b.Context(), verdict.Request{Credential: code})
	if err != nil {
		b.Fatal(err)
	}

	if err := check(v); err != nil {
		b.Fatalf("%s: %v", n.Name, err)
	}
}

func expectAffirmed(affirmations []api.AuthorityStatus) error {
	if len(affirmations) != 1 || affirmations[0].Status != statuslog.StatusValid {
		return fmt.Errorf("%w: affirmations = %+v, want one that is valid", errWrongResult, affirmations)
	}

	return nil
}

func TestAffirmationsAreChecked(t *testing.T) {
	for _, affirmations := range [][]api.AuthorityStatus{nil, {{Status: statuslog.StatusRevoked}}} {
		if err := expectAffirmed(affirmations); !errors.Is(err, errWrongResult) {
			t.Errorf("expectAffirmed(%+v) = %v, want %v", affirmations, err, errWrongResult)
		}
	}
}
