package federation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

// pull fetches what a head pins and this cluster lacks, and hands it to the registry: the list first, then the leaves.
func (n *Node) pull(c *candidate) result {
	code := c.doc.Province
	r := n.pullChecked(n.ctx, c)
	n.provinces.rest(code, r.err, time.Now())
	n.metrics.heads.WithLabelValues(n.label(code), outcomeLabel(r.answer)).Inc()
	if r.err != nil && r.answer != answerHave {
		n.noteRefusal(code, r.err)
		n.log.Info("head not adopted", "province", code, "session", c.doc.Session, "sequence", c.doc.Sequence,
			"peer", c.source, "error", r.err)
	}
	return r
}

func outcomeLabel(a answer) string {
	switch a {
	case answerAccepted:
		return "adopted"
	case answerHave:
		return "have"
	case answerRefused:
		return "refused"
	}
	return "retry"
}

func (n *Node) pullChecked(ctx context.Context, c *candidate) result {
	// What is held may have changed since the head was queued.
	news, err := n.check(c)
	if err != nil {
		return resultOf(err)
	}
	if !news {
		return result{answer: answerHave}
	}
	if c.evidence {
		return resultOf(n.adopt(ctx, registry.Update{Province: c.doc.Province, Head: c.doc.Raw, Verified: c.verified}))
	}
	entry, held := n.entry(c.doc.Province)
	if entry == nil {
		return resultOf(trust.Refuse(trust.UnknownProvince, "%s left the national list", c.doc.Province))
	}
	update := registry.Update{Province: entry.Code, Head: c.doc.Raw, Verified: c.verified, Generation: c.doc.Log.Generation}
	if held == nil || held.List == nil || held.List.Digest != c.doc.TrustList.Digest {
		if !n.provinces.maySendList(entry.Code, time.Now()) {
			n.metrics.turnAway(turnedOverBudget)
			return resultOf(errListBudget)
		}
		if update.List, err = n.fetchList(ctx, c, entry); err != nil {
			return resultOf(err)
		}
		n.provinces.tookList(entry.Code, len(update.List), time.Now())
	} else if held.ListKeysRevoked && n.provinces.mayAskAgain(entry.Code, time.Now()) {
		update.List = n.completeList(ctx, c, entry)
	}
	if err = n.followGenerations(ctx, c, update, entry); err != nil {
		return resultOf(err)
	}
	_, held = n.entry(c.doc.Province)
	err = n.bring(ctx, c, update, firstMissing(c.doc, entry, held))
	if err != nil && n.holds(c.doc) { // another node of the cluster was faster
		return result{answer: answerHave}
	}
	return resultOf(err)
}

// holds reports whether the view has the head or a later one.
func (n *Node) holds(doc *head.Document) bool {
	_, held := n.entry(doc.Province)
	return held != nil && held.Head != nil && (held.Head.Digest == doc.Digest || older(doc, held.Head))
}

// adopt hands an update to the registry. After a success the view of a follower may still be a moment behind.
func (n *Node) adopt(ctx context.Context, update registry.Update) error {
	if err := n.cfg.Registry.AdoptUpdate(ctx, update); err != nil {
		return fmt.Errorf("adopting a head of %s: %w", update.Province, err)
	}
	return nil
}

// firstMissing returns the log index from which on leaves are needed for doc. What is held stands as long as
// generation and session stay; a new session starts from the log state that the national list names.
func firstMissing(doc *head.Document, entry *national.Province, held *registry.Province) uint64 {
	if held == nil || held.Log.Generation != doc.Log.Generation {
		return 0
	}
	from := held.Log.Size
	if held.Head != nil && held.Head.Session != doc.Session && entry.LogState != nil {
		from = min(from, entry.LogState.Size)
	}
	return min(from, doc.Log.Size)
}

// fetchList returns the envelope of the trust list that c pins: the one that came along, or the first good one that a
// source has. It is read and its signatures are checked here, too, so that a source that lies is known at once.
func (n *Node) fetchList(ctx context.Context, c *candidate, entry *national.Province) ([]byte, error) {
	want := c.doc.TrustList.Digest
	if len(c.gift.List) > 0 {
		err := checkList(c.gift.List, want, entry)
		if err == nil {
			return c.gift.List, nil
		}
		n.blame(c.source, entry.Code, err)
	}
	var failures []error
	for _, source := range n.sources(entry, c.source) {
		var reply listAnswer
		err := n.ask(ctx, source, listConversation, &listRequest{Province: entry.Code, Digest: want}, &reply)
		switch {
		case err != nil:
		case len(reply.List) == 0:
			err = fmt.Errorf("asking %s for a trust list: %w", source, ErrNotHeld)
		default:
			n.metrics.fetched.WithLabelValues("list").Add(float64(len(reply.List)))
			if err = checkList(reply.List, want, entry); err == nil {
				return reply.List, nil
			}
		}
		n.blame(source, entry.Code, err)
		failures = append(failures, err)
		if ctx.Err() != nil {
			break
		}
	}
	return nil, fetchFailed("trust list", entry.Code, failures)
}

// completeList asks for a copy of the list that is held with signatures of keys that are still listed: who handed this one on may
// have left some out. Nil: nobody has one. That is no peer's fault, and the head is taken all the same.
func (n *Node) completeList(ctx context.Context, c *candidate, entry *national.Province) []byte {
	ctx, cancel := context.WithTimeout(ctx, copyPatience) // the province's next head, which may bring a new list, waits for this
	defer cancel()
	for _, source := range n.sources(entry, c.source) {
		var reply listAnswer
		err := n.ask(ctx, source, listConversation, &listRequest{Province: entry.Code, Digest: c.doc.TrustList.Digest}, &reply)
		n.metrics.fetched.WithLabelValues("list").Add(float64(len(reply.List)))
		if err == nil && checkList(reply.List, c.doc.TrustList.Digest, entry) == nil {
			return reply.List
		}
	}
	return nil
}

func checkList(raw []byte, want trust.Digest, entry *national.Province) error {
	doc, err := list.Read(raw)
	if err != nil {
		return err
	}
	if doc.Digest != want {
		return trust.Refuse(trust.DigestMismatch, "trust list %s of %s, want %s", doc.Digest.Short(), entry.Code, want.Short())
	}
	return doc.CheckSigned(entry)
}

// errFetch says that no source had what a head pins. It hides what each source did wrong, which is that source's fault
// and no refusal of the head: the head may be adopted when another source turns up.
type errFetch struct {
	what     string
	province trust.Province
	last     error
	tried    int
}

func (e *errFetch) Error() string {
	if e.last == nil {
		return fmt.Sprintf("fetching the %s of %s: no peer to ask", e.what, e.province)
	}
	return fmt.Sprintf("fetching the %s of %s: %d sources tried, the last: %v", e.what, e.province, e.tried, e.last)
}

func fetchFailed(what string, code trust.Province, failures []error) error {
	e := &errFetch{what: what, province: code, tried: len(failures)}
	if len(failures) > 0 {
		e.last = failures[len(failures)-1]
	}
	return e
}

// bring adds the leaves from index from on to the update and has it adopted. Leaves that came along with the head are
// tried first, as a whole; otherwise subtrees are fetched, each checked against the pinned root.
func (n *Node) bring(ctx context.Context, c *candidate, update registry.Update, from uint64) error {
	size := c.doc.Log.Size
	update.From = from
	if from == size {
		return n.adopt(ctx, update)
	}
	if gift := giftedLeaves(c, from); gift != nil {
		gifted := update
		gifted.Leaves = gift
		err := n.adopt(ctx, gifted)
		if err == nil || !leavesAtFault(err) {
			return err
		}
		n.blame(c.source, update.Province, err)
	}
	entry, held := n.entry(update.Province)
	if entry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s left the national list", update.Province)
	}
	log := beginning(held, from, update.Generation)
	err := n.catchUp(ctx, c, update, log, n.sources(entry, c.source))
	if refusal, refused := trust.AsRefusal(err); log.Size > from && (errors.Is(err, errOtherLog) || refused && refusal.Code == trust.RootMismatch) {
		// What was fetched gives the root that is pinned now, so it is not at fault.
		n.log.Warn("what is staged is of another log than the one pinned now and is dropped", "province", update.Province, "leaves", log.Size)
		if err := n.cfg.Registry.StageLeaves(ctx, update); err != nil {
			return &stagingError{update.Province, err}
		}
		err = n.catchUp(ctx, c, update, held.Log, n.sources(entry, c.source))
	}
	return err
}

// beginning returns how far the log that is to be continued from index from on is held, staged leaves included. Its root
// is zero where it is not known.
func beginning(held *registry.Province, from, generation uint64) registry.LogInfo {
	switch {
	case held == nil || held.Log.Generation != generation || held.Log.Size != from:
		return registry.LogInfo{Generation: generation, Size: from}
	case held.Staged.Size > from && held.Staged.Generation == generation:
		return held.Staged
	}
	return held.Log
}

// catchUp fetches what lies between what is held and what the head pins, and has the update adopted.
func (n *Node) catchUp(ctx context.Context, c *candidate, update registry.Update, held registry.LogInfo, sources []peer.ID) error {
	log := c.doc.Log
	if held.Size >= log.Size { // all of it is staged
		update.From = log.Size
		return n.adopt(ctx, update)
	}
	track := newTracker(held.Size, log.Size, time.Now())
	n.provinces.catchingUp(update.Province, track)
	defer n.provinces.catchingUp(update.Province, nil)
	one := &catchUp{
		n: n, update: update, log: log, held: held, until: log.Size, track: track, twice: make(map[peer.ID]bool),
		plan: newPlan(held.Size, log.Size, n.slots),
	}
	complete, err := one.run(ctx, sources)
	if err != nil {
		return err
	}
	return n.adopt(ctx, complete)
}

// giftedLeaves returns what of the leaves that came along is missing, if they reach from from to the head's size.
func giftedLeaves(c *candidate, from uint64) [][]byte {
	g := c.gift
	if len(g.Leaves) == 0 || g.Generation != c.doc.Log.Generation || g.From > from ||
		g.From+uint64(len(g.Leaves)) != c.doc.Log.Size {
		return nil
	}
	return g.Leaves[from-g.From:]
}

// leavesAtFault reports whether other leaves could make the registry take the update: the head itself passed all checks
// before.
func leavesAtFault(err error) bool {
	refusal, refused := trust.AsRefusal(err)
	return refused && slices.Contains([]trust.RefusalCode{
		trust.RootMismatch, trust.Malformed, trust.BadSignature, trust.UnknownKey, trust.TooLarge, trust.Incomplete,
		trust.ForeignProvince, trust.DigestMismatch, trust.Contradiction, trust.WrongNumber, trust.FromFuture,
	}, refusal.Code)
}

// blame books what a source did wrong on the source, and a lie also on the province whose data it was.
func (n *Node) blame(source peer.ID, code trust.Province, err error) {
	n.peers.blame(source, err)
	if refusal, refused := trust.AsRefusal(err); refused {
		n.metrics.refuse(trust.Province(n.label(code)), refusal.Code)
		n.log.Warn("a peer gave what does not fit", "peer", source, "province", code, "code", refusal.Code)
		n.provinces.failed(code, err, n.now())
	} else if !errors.Is(err, context.Canceled) {
		n.log.Debug("a source did not help", "peer", source, "province", code, "error", err)
	}
}
