package offline

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

var _ registry.StatusReader = (*Copy)(nil)

// A log has a province's leaves and an index by subject. Batches are parsed again on demand, because most are never needed.
type log struct {
	leaves      [][]byte
	bySubject   map[trust.Subject][]uint32        // indexes of leaves, ascending
	lastCRL     map[trust.Subject]statuslog.Entry // by series
	notCounting registry.Uncounted
	end         uint64
}

// chunk limits the parsed batches in memory.
const chunk = 4096

// readLog indexes the leaves that count under the list, and the void ones. As on a node, positions must increase, and times must neither
// decrease nor exceed the head's time, until.
func readLog(leaves [][]byte, under *list.List, until trust.Time) (*log, error) {
	l := &log{leaves: leaves, bySubject: map[trust.Subject][]uint32{}, lastCRL: map[trust.Subject]statuslog.Entry{}}
	counter := statuslog.NewCounter(under)
	var last trust.Time
	for from := 0; from < len(leaves); from += chunk {
		part := leaves[from:min(len(leaves), from+chunk)]
		batches, positions := make([]*statuslog.SignedBatch, len(part)), make([]uint64, len(part))
		for i, raw := range part {
			leaf, err := statuslog.ReadLeaf(raw)
			if err != nil {
				return nil, err
			}
			switch {
			case leaf.Position < l.end:
				return nil, trust.Refuse(trust.Malformed, "leaf %d has position %d, want at least %d", from+i, leaf.Position, l.end)
			case leaf.Recorded < last:
				return nil, trust.Refuse(trust.Rollback, "leaf %d recorded %s, want not before %s", from+i, leaf.Recorded, last)
			case leaf.Recorded > until:
				return nil, trust.Refuse(trust.FromFuture, "leaf %d recorded %s, after its head (%s)", from+i, leaf.Recorded, until)
			}
			l.end, last, positions[i] = leaf.Position+1, leaf.Recorded, leaf.Position
			if batches[i], err = statuslog.ReadBatch(leaf.Signed); err != nil {
				return nil, err
			}
		}
		good := verifySignatures(batches, positions, counter)
		for i, s := range batches {
			l.count(counter, s, uint32(from+i), positions[i], good[i])
		}
	}
	return l, nil
}

// count passes the next leaf to the counter and indexes its subjects if it counts or is void.
func (l *log) count(counter *statuslog.Counter, s *statuslog.SignedBatch, index uint32, position uint64, verified bool) {
	why := statuslog.NotVerified
	meta := s.Meta(position)
	if verified {
		_, why = counter.Next(meta)
	} else if _, listed := counter.Key(meta); listed != statuslog.Counts {
		why = listed
	}
	if why != statuslog.Counts {
		l.notCounting = append(l.notCounting, registry.UncountedLeaf{Position: position, Why: string(why)})
	}
	for i := range s.Events {
		if why != statuslog.Counts && !(why.Voids() && s.Events[i].Adverse()) {
			continue
		}
		subject := s.Events[i].Subject
		if s.Events[i].Kind == statuslog.KindCRL {
			l.lastCRL[subject] = statuslog.Entry{Ref: statuslog.EventRef{Position: position, Index: uint32(i)}, Authority: s.Authority, Event: s.Events[i]}
		} else if at := l.bySubject[subject]; len(at) == 0 || at[len(at)-1] != index {
			l.bySubject[subject] = append(at, index)
		}
	}
}

// A cutKey selects the events that new sessions removed about one subject.
type cutKey struct {
	province trust.Province
	kind     statuslog.Kind
	subject  trust.Subject
}

// cutEventBytes is the memory that one such event counts for, without its authority.
const cutEventBytes = 256

func (in *reader) addCut(cut *bundle.Cut) error {
	for i := range cut.Events {
		e := &cut.Events[i]
		if in.bytes += cutEventBytes + len(e.Authority); in.bytes > MaxLogBytes { // not a refusal: the log must not count without them
			return fmt.Errorf("the logs have more than %d bytes; ask a node", MaxLogBytes)
		}
		key := cutKey{cut.Province, e.Kind, e.Subject}
		in.copy.cut[key] = append(in.copy.cut[key], e.Entry())
	}
	return nil
}

// Events implements registry.StatusReader.
func (c *Copy) Events(p trust.Province, authority string, kind statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error) {
	l := c.logs[p]
	if l == nil {
		return nil, nil
	}
	if kind == statuslog.KindCRL {
		if last, known := l.lastCRL[s]; known {
			return []statuslog.Entry{last}, nil
		}
		return nil, nil
	}
	var found []statuslog.Entry
	for _, index := range l.bySubject[s] {
		leaf, err := statuslog.ReadLeaf(l.leaves[index])
		if err != nil {
			return nil, err
		}
		batch, err := statuslog.ReadBatch(leaf.Signed)
		if err != nil {
			return nil, err
		}
		if authority != "" && batch.Authority != authority {
			continue
		}
		for _, e := range batch.Entries(leaf.Position, leaf.Recorded) {
			e.Void = l.notCounting.Has(leaf.Position)
			if e.Kind == kind && e.Subject == s && (!e.Void || e.Adverse()) {
				found = append(found, e)
			}
		}
	}
	if statuslog.HistoryLength(found) > statuslog.MaxHistory && authority != "" {
		found = slices.DeleteFunc(found, func(e statuslog.Entry) bool { return e.Void })
		return statuslog.Overflow(authority, kind, s, found[0].Ref, &found[len(found)-1]), nil
	}
	for _, e := range c.cut[cutKey{p, kind, s}] { // Fold accepts void entries anywhere after the others
		if authority == "" || e.Authority == authority {
			found = append(found, e)
		}
	}
	return found, nil
}
