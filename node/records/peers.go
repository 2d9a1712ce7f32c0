package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/node/records/local"
)

const (
	followInterval = time.Second
	// pushWithin bounds a writer's wait for one other node. It tries two.
	pushWithin = time.Second
	maxStreams = 1000 // in one request for batches
)

// A peer is another node of the cluster.
type peer struct {
	reading chan struct{} // held while its ledger is read
	pushed  ledger.Marks  // its responses to pushes, until state has them; guarded by Keeper.securing
	state   peerState     // guarded by Keeper.mu
}

// A peerState is what this node last heard from a peer. Its maps are replaced, never changed.
type peerState struct {
	id      string
	heard   time.Time
	failed  bool // the last call
	version local.Version
	marks   ledger.Marks
	disk    ledger.Run
	disks   ledger.Disks
	whole   map[ledger.Shelf]bool // its log no longer has what this node lacks of them
}

func (k *Keeper) peer(id string) (*peer, peerState) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.peers[id] == nil {
		k.peers[id] = &peer{reading: make(chan struct{}, 1), pushed: ledger.Marks{}, state: peerState{id: id, marks: ledger.Marks{}}}
	}
	return k.peers[id], k.peers[id].state
}

// responding returns the members that answered the last call, and the ids of the others.
func (k *Keeper) responding() (peers []peerState, silent []string) {
	for _, id := range k.cfg.Members.Others() {
		if _, p := k.peer(id); p.failed || p.heard.IsZero() {
			silent = append(silent, id)
		} else {
			peers = append(peers, p)
		}
	}
	return peers, silent
}

// writes reports whether run is the present run of a peer.
func writes(peers []peerState, run ledger.Run) bool {
	return slices.ContainsFunc(peers, func(p peerState) bool { return p.version.Run == run })
}

// refresh reads the changes of a member's ledger, and learns from them.
func (k *Keeper) refresh(ctx context.Context, id string) (s peerState, err error) {
	p, _ := k.peer(id)
	select {
	case p.reading <- struct{}{}:
		defer func() { <-p.reading }()
	case <-ctx.Done():
		return s, ctx.Err()
	}
	_, s = k.peer(id)
	news := ledger.Marks{}
	for more := true; more && err == nil; {
		var c local.Changes
		if c, err = transport.Ask[local.Changes](ctx, k.cfg.Members, id, callLedger, s.version); c.Version.Run != s.version.Run {
			s.marks, news = ledger.Marks{}, ledger.Marks{}
		}
		for _, e := range c.Entries {
			news[e.Stream] = e.Mark
		}
		s.version, s.disk, s.disks, more = c.Version, c.Disk, c.Disks, c.More
	}
	if err == nil {
		if _, own := k.store.Disks(); k.stopped.from < s.disks[own].Seen && s.disks[own].Seen < k.stopped.until { // this disk is an older copy
			k.setBack.Do(func() { k.loseAfter(s.disks[own], gapLost) })
		}
		_ = k.store.Learn(news, s.disks) // a store that fails here has logged why, and answers nobody
	}
	if len(news) > 0 {
		s.marks = maps.Clone(s.marks)
		maps.Copy(s.marks, news)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		s.heard, s.failed, s.whole = time.Now(), false, p.state.whole
		p.state = s
	} else if ctx.Err() == nil {
		p.state.failed = true
	}
	return s, err
}

// followAll copies the new batches of all members until ctx ends, and measures how long records stay on this node alone.
func (k *Keeper) followAll(ctx context.Context) {
	var following tasks
	defer following.Wait()
	var single ledger.Marks
	var since time.Time
	every(ctx, followInterval, func() {
		for _, id := range k.cfg.Members.Others() {
			following.start(id, func() {
				if err := k.follow(ctx, id); err != nil {
					k.cfg.Logger.Debug("copying records of use", "node", id, "error", err)
				}
			})
		}
		k.stay()
		if single = k.withFewerCopies(single, 1); len(single) == 0 && k.cfg.Own != "" {
			single, since = k.withFewerCopies(k.store.Marks(), 1), time.Now()
		}
		if !since.IsZero() {
			k.metrics.single.Store(int64(time.Since(since).Seconds()))
		}
	})
}

// withFewerCopies reduces marks to the streams of which this node has records that neither n responding members nor the database have.
func (k *Keeper) withFewerCopies(marks ledger.Marks, n int) ledger.Marks {
	peers, _ := k.responding()
	database, since := k.databaseState().marks, k.Since()
	maps.DeleteFunc(marks, func(s ledger.Stream, m ledger.Mark) bool {
		copies := 0
		for _, p := range peers {
			if theirs := p.marks[s]; theirs.Held >= m.Held && (s.Shelf.Outgoing() || theirs.Dropped <= max(m.Dropped, database[s].Held)) {
				copies++
			}
		}
		return copies >= n || m.Until < since || database[s].Held >= m.Held || k.store.Mark(s).Dropped >= m.Held
	})
	return marks
}

// follow copies the batches that a member has and this node lacks.
func (k *Keeper) follow(ctx context.Context, id string) error {
	theirs, err := k.refresh(ctx, id)
	trimmed, whole, since := map[ledger.Stream]bool{}, map[ledger.Shelf]bool{}, k.Since()
	for err == nil {
		lacking := ledger.Marks{}
		for s, m := range theirs.marks {
			if mine := k.store.Mark(s); m.Held > mine.Held && m.Until >= since && !trimmed[s] && len(lacking) < maxStreams {
				lacking[s] = mine
			}
		}
		if len(lacking) == 0 {
			break
		}
		var part logPart[ledger.Batch]
		var taken ledger.Marks
		if part, err = transport.Ask[logPart[ledger.Batch]](ctx, k.cfg.Members, id, callBatches, lacking); len(part.Batches) > 0 {
			taken, err = k.servePush(ctx, part.Batches)
		}
		before := len(trimmed)
		for _, s := range part.Trimmed {
			trimmed[s], whole[s.Shelf] = true, true
		}
		if len(trimmed) == before && lacking.Covers(taken) {
			break
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.peers[id].state.whole = whole
	return err
}

// secure pushes this run's batches up to the marks to one member, and reports whether it has them durably.
func (k *Keeper) secure(written ledger.Marks) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*pushWithin)
	defer cancel()
	select {
	case k.securing <- struct{}{}:
		defer func() { <-k.securing }()
	case <-ctx.Done():
		return false
	}
	for _, id := range k.cfg.Members.Others() {
		p, s := k.peer(id)
		if s.failed || ctx.Err() != nil {
			continue
		}
		if k.push(ctx, p, s, written) {
			return true
		}
		k.mu.Lock()
		p.state.failed = true
		k.mu.Unlock()
	}
	return len(written) == 0
}

func (k *Keeper) push(ctx context.Context, p *peer, state peerState, written ledger.Marks) bool {
	ctx, cancel := context.WithTimeout(ctx, pushWithin)
	defer cancel()
	maps.DeleteFunc(p.pushed, func(s ledger.Stream, m ledger.Mark) bool { return state.marks[s].Held >= m.Held })
	for s := range written {
		p.pushed[s] = p.pushed[s].Holding(state.marks[s])
	}
	for !p.pushed.Covers(written) {
		after := ledger.Marks{}
		for s := range written {
			after[s] = p.pushed[s]
		}
		part, _ := k.serveBatches(ctx, after) // an empty push fails
		marks, err := transport.Ask[ledger.Marks](ctx, k.cfg.Members, state.id, callPush, part.Batches)
		if err != nil || len(marks) == 0 {
			return false
		}
		maps.Copy(p.pushed, marks)
	}
	return true
}
