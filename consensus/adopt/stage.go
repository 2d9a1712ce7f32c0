package adopt

import (
	"context"
	"fmt"
	"sync"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry"
)

// StageLeaves keeps leaves of a foreign log ahead of the update that adopts them, when the whole run is too large for
// one call: u is that update as far as it has come, with its head, the list that the head pins, and some leaves. The
// head and the list are checked as AdoptUpdate checks them, so nobody without the province's keys fills the disk; the
// leaves are verified under the pinned list, and once more when the head that is adopted in the end pins another.
// Staged leaves count for nothing until then; they stay, also over restarts and changes of leadership, until a head is
// adopted that pins them, or another log than theirs. A call continues what is staged; what of it is staged already is
// passed over when it is the same, and refused as root-mismatch when it is not. A call without leaves drops all.
func (c *Client) StageLeaves(ctx context.Context, u registry.Update) error {
	if _, err := c.hand(ctx, Input{Kind: KindLeaves, Update: updateOf(u)}); err != nil {
		return fmt.Errorf("staging leaves of %s: %w", u.Province, err)
	}
	return nil
}

func (a *Adopter) stageLeaves(ctx context.Context, u *parsedUpdate) error {
	if len(u.Leaves) == 0 {
		return a.dropStaged(ctx, u)
	}
	return a.stageRuns(ctx, u, u.From, split(u.Leaves, stageBytes))
}

// dropStaged drops all that is staged of a province, a part with each command: other writes go in between.
func (a *Adopter) dropStaged(ctx context.Context, u *parsedUpdate) error {
	for {
		reply, err := a.cfg.Write(ctx, func(d *reading.Reading) (any, error) { return a.verifyStage(d, u, u.From, nil) })
		if err == nil {
			err = a.cfg.Source.WaitApplied(ctx, reply.Index)
		}
		if err != nil {
			return err
		}
		d := a.cfg.Source.Reading()
		d.Close()
		if p := d.View.Provinces[u.Province]; p == nil || p.Staged.Size == 0 {
			return nil
		}
	}
}

// stageBytes is how many bytes of leaves one command brings: enough for it not to matter what a command costs, and so
// little that other writes hardly wait for it, and that one is verified while the one before is being applied.
const stageBytes = 256 << 10

// stageRuns proposes one piece after the other, and verifies the next ones meanwhile.
func (a *Adopter) stageRuns(ctx context.Context, u *parsedUpdate, from uint64, runs [][][]byte) error {
	type verified struct {
		command any
		err     error
	}
	ahead, cancel := context.WithCancel(ctx)
	ready := make(chan verified, 1)
	var group sync.WaitGroup
	retry, next := *u, from // the goroutine owns u and next
	group.Go(func() {
		for _, run := range runs {
			d := a.cfg.Source.Reading()
			command, err := a.verifyStage(d, u, next, run)
			next += uint64(len(run))
			d.Close()
			select {
			case ready <- verified{command, err}:
			case <-ahead.Done():
				return
			}
		}
	})
	defer group.Wait()
	defer cancel()
	for _, run := range runs {
		first := true
		_, err := a.cfg.Write(ctx, func(d *reading.Reading) (any, error) {
			if first {
				first = false
				select {
				case v := <-ready:
					return v.command, v.err
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
			return a.verifyStage(d, &retry, from, run)
		})
		if err != nil {
			return err
		}
		from += uint64(len(run))
	}
	return nil
}

func (a *Adopter) verifyStage(d *reading.Reading, u *parsedUpdate, from uint64, leaves [][]byte) (any, error) {
	p, pinned, err := a.verifyPinned(d, u)
	if err != nil {
		return nil, err
	}
	unverified, err := a.verifyLeaves(d, p, u.head, pinned, from, leaves)
	if err != nil {
		return nil, err
	}
	return &state.StageLeaves{
		Now: a.cfg.Now(), Province: u.Province, List: pinned.Digest, Generation: u.Generation,
		From: from, Leaves: leaves, Unverified: unverified,
	}, nil
}

// split divides documents into runs of at most limit bytes. A larger document gets a run of its own.
func split(documents [][]byte, limit int) (runs [][][]byte) {
	for len(documents) > 0 {
		n, size := 0, 0
		for n < len(documents) && (n == 0 || size+len(documents[n]) <= limit) {
			size += len(documents[n])
			n++
		}
		runs, documents = append(runs, documents[:n]), documents[n:]
	}
	return runs
}
