package bulletin

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// One round with one source ends after roundTime, or after maxMisses documents that were of no use.
const (
	roundTime = 30 * time.Second
	maxMisses = 8
)

// A Source is another node. It is not trusted, and returns the result of its Store.Serve.
type Source = func(ctx context.Context, path string, held trust.Digest) ([]byte, error)

// Serve returns the document "kind/name", or the index if path is empty. It returns nil if there is none, or if its SM3 is held.
func (st *Store) Serve(path string, held trust.Digest) ([]byte, error) {
	if path != "" {
		if st.digest(path) == held {
			return nil, nil
		}
		return st.get(path)
	}
	if index := st.index(); sm3.Sum(index) != held {
		return index, nil
	}
	return nil, nil
}

// index returns one line for each document: its path, a space and its SM3.
func (st *Store) index() []byte {
	var index bytes.Buffer
	for _, path := range st.paths() {
		fmt.Fprintf(&index, "%s %s\n", path, st.digest(path))
	}
	return index.Bytes()
}

// differing returns the wanted paths of another node's index whose documents this store lacks.
func (st *Store) differing(index []byte) (paths []string, _ error) {
	last := ""
	for line := range strings.Lines(string(index)) {
		line, ended := strings.CutSuffix(line, "\n")
		path, hex, _ := strings.Cut(line, " ")
		digest, err := trust.ParseDigest(hex)
		if err != nil || !ended || path <= last || !validPath.MatchString(path) {
			return nil, trust.Refuse(trust.Malformed, "the index of bulletins has an invalid line")
		}
		last = path
		if _, _, wanted := st.rule(path); wanted && digest != st.digest(path) {
			paths = append(paths, strings.Clone(path)) // a stored path must not keep the whole index alive
		}
	}
	return paths, nil
}

// pull fetches what source has and this store lacks. It returns how many documents it stored, and the last failure.
func (st *Store) pull(ctx context.Context, source Source) (stored int, failure error) {
	ctx, cancel := context.WithTimeout(ctx, roundTime)
	defer cancel()
	index, err := source(ctx, "", sm3.Sum(st.index()))
	if err != nil {
		return 0, err
	}
	paths, err := st.differing(index)
	if err != nil {
		return 0, err
	}
	// In a fixed order, the same rejected documents would end every round.
	rand.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
	for i := 0; i < len(paths) && i-stored < maxMisses; i++ {
		raw, err := source(ctx, paths[i], st.digest(paths[i]))
		if err != nil {
			return stored, err
		}
		if len(raw) == 0 {
			continue
		}
		switch ok, err := st.put(paths[i], raw); {
		case err != nil:
			failure = err
		case ok:
			stored++
		}
	}
	return stored, failure
}

// A Network is the other nodes. Its methods are called concurrently.
type Network interface {
	// Members returns the other nodes of the cluster.
	Members() []Source
	// Provinces returns the nodes of other provinces that this node asks in one round.
	Provinces() []Source
	// Announce makes the other nodes of the cluster call Wake. It may fail silently.
	Announce(ctx context.Context)
	// Current reports whether the rules can tell which names are wanted. A node that still replays its log cannot.
	Current() bool
}

// Wake makes Run ask the other nodes of the cluster now.
func (st *Store) Wake() { signal(st.woken) }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run exchanges documents with the network and deletes old ones, once in each interval, until ctx ends. It announces new documents
// to the cluster at once. Call it after the last Shelf.
func (st *Store) Run(ctx context.Context, network Network, interval time.Duration, log *slog.Logger) {
	pull := func(sources []Source, gained func()) {
		var pulls sync.WaitGroup
		for _, source := range sources {
			pulls.Go(func() {
				stored, err := st.pull(ctx, source)
				if err != nil {
					log.Debug("cannot fetch bulletins", "error", err)
				}
				if stored > 0 {
					gained()
				}
			})
		}
		pulls.Wait()
	}
	// Separate loops, so that a slow province does not delay the cluster.
	var loops sync.WaitGroup
	loop := func(tick <-chan time.Time, wake <-chan struct{}, step func()) {
		loops.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-tick:
				case <-wake:
				}
				step()
			}
		})
	}
	loop(nil, st.changed, func() { network.Announce(ctx) })
	loop(time.Tick(interval), st.woken, func() { pull(network.Members(), func() {}) })
	loop(time.Tick(interval), nil, func() {
		pull(network.Provinces(), func() { signal(st.changed) })
		if !network.Current() {
			return
		}
		if err := st.prune(""); err != nil {
			log.Warn("cannot delete an old bulletin", "error", err)
		}
	})
	loops.Wait()
}
