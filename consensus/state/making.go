package state

import (
	"fmt"
	"sync"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A Making is the next generation of a log as this node makes it, beside applying: it judges what is dropped, then copies what
// stays to keys that nothing reads yet, a piece at a time. A node that was restarted begins anew. Advance is called by one
// goroutine; all other methods may be called by any.
type Builder struct {
	Province  trust.Province
	Since     uint64 // index of the entry that took the statement
	Statement *compaction.Document

	lists  []trust.Digest
	before *compaction.Document // that started the old generation; nil: none did
	piece  int                  // bytes of leaves that are looked at at a time

	mu          sync.Mutex
	ended       bool // given up, or in force: nothing more is written
	judged      bool
	refusal     *trust.Refusal
	copied      uint64          // leaves of the old generation that were looked at
	tree        *statuslog.Tree // of what was copied
	root        trust.Digest    // of the first Statement.New.Size leaves
	counted     *tally          // of the first countedSize copied leaves; nil: not counted yet
	countedSize uint64
}

func newMaking(before, d *compaction.Document, since uint64, lists []trust.Digest) *Builder {
	return &Builder{Province: d.Province, Since: since, Statement: d, lists: lists, before: before, piece: pieceBytes, tree: statuslog.NewTree()}
}

// Makings returns the generations that are being made, for the goroutine that makes them, and the provinces whose logs are
// still to be swept.
func (m *Machine) Builders() (all []*Builder, sweep []trust.Province) {
	for _, p := range m.order {
		switch n := p.log.next; {
		case n == nil:
		case n.making != nil:
			all = append(all, n.making)
		case n.sweep > 0:
			sweep = append(sweep, p.code)
		}
	}
	return all, sweep
}

// pieceBytes is how many bytes of leaves are copied at a time: what a command that ends the making may have to wait for.
const pieceBytes = 1 << 20

// Advance does the next piece and reports whether there is more to do now. Leaves that come later are for later calls. An error
// of stop ends it early, and is returned. Any other error is one of reading or writing the state.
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
		if err != nil && g.hasEnded() { // the log changed under it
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
	return g.copyPiece(v, s.Apart())
}

func (g *Builder) target() logStore { return logStore{g.Province, g.Statement.New.Generation} }

func (g *Builder) hasEnded() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.ended
}

// Outcome returns what this node has come to: the root of what the compacted part becomes, or why the statement is refused.
// done is false as long as it is not known.
func (g *Builder) Outcome() (root trust.Digest, refusal *trust.Refusal, done bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.root, g.refusal, g.refusal != nil || g.counted != nil
}

// End makes sure that nothing more is written.
func (g *Builder) End() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ended = true
}

// judge asks whether the log may become what the statement says.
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

// copyPiece writes the next leaves of the old generation that stay to out, and reports whether there are more.
func (g *Builder) copyPiece(r store.Reader, out *store.Batch) (more bool, err error) {
	d := g.Statement
	old, made := d.Old.Generation, g.target()
	if g.copied == 0 { // a restart may have left a part of it
		made.dropAll(out)
	}
	read := 0
	err = r.Scan(store.LeafKey(g.Province, old, g.copied), store.LeafKey(g.Province, old+1, 0), func(_, raw []byte) error {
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
			out.Set(made.leafKey(g.tree.Size()), raw)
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

// Count decides which of the copied leaves count, so that it need not be done when the generation is put in force. held is the
// province as it is now, in a view that has all that was copied.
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
	if err != nil && g.hasEnded() { // what was copied is gone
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

// Counted reports whether it is known which leaves count under the list that held has.
func (g *Builder) Counted(held *registry.Province) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counted != nil && (held.List == nil || g.counted.under(held.List.Digest))
}

// finish copies what is left, for the goroutine that applies. Whether the statement may drop what it drops most nodes have found out: a
// node that has not come to that believes them, and compares the root.
func (g *Builder) finish(b *store.Batch) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.judged = true
	if g.refusal != nil {
		return fmt.Errorf("most nodes have made generation %d of the log of %s, this one refuses it: %v", g.Statement.New.Generation, g.Province, g.refusal)
	}
	for more := true; more; {
		var err error
		if more, err = g.copyPiece(b, b.Apart()); err != nil {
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
