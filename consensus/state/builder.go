package state

import (
	"fmt"
	"sync"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Builder builds the next generation of a log outside apply. It checks the statement, then hashes the remaining leaves piece by piece
// and copies their marks to unused keys. The leaves stay where they are. A restarted node starts over.
// Only one goroutine may call Advance; the other methods are safe for concurrent use.
type Builder struct {
	Province  trust.Province
	Since     uint64 // index of the entry with the Compact command
	Statement *compaction.Document

	lists  []trust.Digest
	before *compaction.Document // the statement that started the old generation, or nil
	piece  int                  // bytes of leaves per step

	mu          sync.Mutex
	ended       bool // abandoned or in force: no more writes
	judged      bool
	refusal     *trust.Refusal
	copied      uint64          // number of old leaves processed
	tree        *statuslog.Tree // of the copied leaves
	root        trust.Digest    // of the first Statement.New.Size leaves
	counted     *tally          // of the first countedSize copied leaves; nil: not counted yet
	countedSize uint64
}

// NewBuilder returns a Builder for d, which must be valid under one of the stored lists. before is the previous statement, or nil.
func NewBuilder(before, d *compaction.Document, since uint64, lists []trust.Digest) *Builder {
	return &Builder{Province: d.Province, Since: since, Statement: d, lists: lists, before: before, piece: pieceBytes, tree: statuslog.NewTree()}
}

// Builders returns the generations in progress, and the provinces whose logs still need sweeping.
func (m *Machine) Builders() (all []*Builder, sweep []trust.Province) {
	for _, p := range m.order {
		switch n := p.log.next; {
		case n == nil:
		case n.builder != nil:
			all = append(all, n.builder)
		case n.sweep > 0:
			sweep = append(sweep, p.code)
		}
	}
	return all, sweep
}

// pieceBytes bounds one step of copying, which a command that stops the builder may have to wait for.
const pieceBytes = 1 << 20

// Advance performs one step and reports whether more work is ready. New leaves need further calls. It polls stop and returns its error.
// All other errors come from the database.
func (g *Builder) Advance(s *store.Store, stop func() error) (more bool, err error) {
	v, err := s.View()
	if err != nil {
		return false, err
	}
	defer v.Close()
	g.mu.Lock()
	judged := g.judged
	g.mu.Unlock()
	if !judged {
		refusal, err := g.judge(v, stop)
		if err != nil && g.hasEnded() { // the log changed meanwhile
			return false, nil
		}
		if err != nil {
			return false, err
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		g.judged, g.refusal = true, refusal
		return refusal == nil, nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended || g.refusal != nil {
		return false, nil
	}
	return g.copyPiece(v, s.NewBulkBatch())
}

func (g *Builder) target() logStore { return logStore{g.Province, g.Statement.New.Generation} }

func (g *Builder) hasEnded() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.ended
}

// Outcome returns this node's result: the new root of the compacted part, or a refusal. done is false until it is known.
func (g *Builder) Outcome() (root trust.Digest, refusal *trust.Refusal, done bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.root, g.refusal, g.refusal != nil || g.counted != nil
}

// End stops all further writes.
func (g *Builder) End() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ended = true
}

// judge checks the statement against the log.
func (g *Builder) judge(r store.Reader, stop func() error) (refusal *trust.Refusal, err error) {
	log := &storedLog{r: r, db: logStore{g.Province, g.Statement.Old.Generation}, size: anySize, before: g.before, stop: stop}
	for _, digest := range g.lists {
		raw, err := r.Load(store.ListKey(g.Province, digest))
		if err != nil {
			return nil, err
		}
		l, err := ReadList(raw)
		if err != nil {
			return nil, fault(err)
		}
		err = g.Statement.Check(log, &l.List)
		if err == nil {
			return nil, nil
		}
		again, refused := trust.AsRefusal(err)
		if !refused {
			return nil, err
		}
		if refusal = again; refusal.Code != trust.WrongDrop {
			break
		}
	}
	return refusal, nil
}

// copyPiece copies the marks of the next remaining leaves and reports whether there are more. It commits or drops out.
func (g *Builder) copyPiece(r store.Reader, out *store.Batch) (more bool, err error) {
	d := g.Statement
	old, made := d.Old.Generation, g.target()
	if g.copied == 0 { // a restart may have left a partial copy
		made.dropAll(out)
	}
	read := 0
	err = EachLeaf(r, g.Province, old, g.copied, anySize, func(raw []byte) error {
		if read >= g.piece {
			return errEnough
		}
		read += len(raw)
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return fault(err)
		}
		if g.copied >= d.Old.Size || !d.Drops(leaf.Position) {
			mark, err := r.Load(store.MarkKey(g.Province, old, g.copied))
			if err != nil {
				return err
			}
			out.Set(made.markKey(g.tree.Size()), mark)
			g.tree.AppendNoting(raw, made.putNodes(out))
		}
		if g.copied++; g.copied == d.Old.Size {
			g.root = g.tree.Root()
		}
		return nil
	})
	if err != nil && err != errEnough {
		out.Drop()
		return false, err
	}
	return err == errEnough, out.Commit()
}

// Count counts the copied leaves ahead of the switch. v must contain all copied leaves, and held is the province in that view.
func (g *Builder) Count(v *store.View, held *registry.Province) error {
	t, size := new(tally), held.Log.Size-g.Statement.DropsBelow(held.Log.End)
	facts, err := StoredFacts(v, g.Province)
	if err != nil {
		return err
	}
	if held.List != nil {
		if facts == nil || facts.Summary.Digest != held.List.Digest {
			return nil // another list is in force by now
		}
		t.facts = facts
	}
	err = t.addStored(v, g.target(), 0, size)
	if err != nil && g.hasEnded() { // the copy was deleted
		return nil
	}
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.counted, g.countedSize = t, size
	return nil
}

// Counted reports whether Count has finished under the trust list of held.
func (g *Builder) Counted(held *registry.Province) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counted != nil && (held.List == nil || g.counted.under(held.List.Digest))
}

// finish copies the rest within apply. A node that has not checked the statement yet trusts the majority and only compares the root.
func (g *Builder) finish(b *store.Batch) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.judged = true
	if g.refusal != nil {
		return fmt.Errorf("most nodes have built generation %d of the log of %s, this one refuses it: %v", g.Statement.New.Generation, g.Province, g.refusal)
	}
	for more := true; more; {
		var err error
		if more, err = g.copyPiece(b, b.NewBulkBatch()); err != nil {
			return err
		}
	}
	if g.root != g.Statement.New.Root {
		return fmt.Errorf("generation %d of the log of %s has root %s on this node, most others have %s",
			g.Statement.New.Generation, g.Province, g.root.Short(), g.Statement.New.Root.Short())
	}
	g.ended = true
	return nil
}

// recount counts the leaves of l, which has just switched to this generation. It reuses the result of Count if possible.
func (g *Builder) recount(b *store.Batch, l *statusLog) error {
	if g.counted == nil || l.tally.facts == nil || !g.counted.under(l.tally.facts.Summary.Digest) || g.countedSize > l.tree.Size() {
		return l.recount(b)
	}
	l.tally = *g.counted
	return l.countFrom(b, g.countedSize)
}
