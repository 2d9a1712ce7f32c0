package federation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

// A fetcher downloads national lists, trust lists, compactions, leaves and proofs, and passes them to the registry.
type fetcher struct {
	registry Registry
	net      *transport.Transport
	report   *reporter
	log      *slog.Logger

	national chan struct{} // lock for walking the national chain
	rivals   digestSet     // conflicting national lists that were already requested
	slots    chan struct{} // semaphore for the subtrees of all logs that are in flight or buffered
	quotas   table[listQuota]
}

// A listQuota limits the trust lists that are fetched for one province.
type listQuota struct {
	bytes    admission.Bucket
	nextCopy time.Time // earliest time of the next search for a better signed copy
}

// errListBudget is the result of a head with a new trust list of a province that renewed it too often.
var errListBudget = errors.New("its trust lists of the last minute are as much as is taken; its heads wait")

// provinceLists is how much of one province's trust lists is taken in: each is kept for ever, on every node, and a
// province, or who has its list keys, could sign one of 16 MiB with every head.
var provinceLists = admission.PerMinute(1 << 20)

// copyPause is how long after a search for a better signed copy of a trust list the next one may begin: there may be none.
const copyInterval = time.Minute

// copyPatience is how long such a search may take.
const copyTimeout = 10 * time.Second

// fetch fetches the missing data that a checked head pins, the trust list first, and has the head adopted. Calls for one province
// must not overlap.
func (f *fetcher) fetch(ctx context.Context, c *candidate) result {
	if c.evidence {
		return resultOf(f.adopt(ctx, registry.Update{Province: c.doc.Province, Head: c.doc.Raw, Verified: c.verified}))
	}
	entry, held := lookup(f.registry, c.doc.Province)
	if entry == nil {
		return resultOf(trust.Refuse(trust.UnknownProvince, "%s left the national list", c.doc.Province))
	}
	update := registry.Update{Province: entry.Code, Head: c.doc.Raw, Verified: c.verified, Generation: c.doc.Log.Generation}
	var err error
	if update.List, err = f.missingList(ctx, c, entry, held); err != nil {
		return resultOf(err)
	}
	if err = f.followGenerations(ctx, c, update, entry); err != nil {
		return resultOf(err)
	}
	_, held = lookup(f.registry, c.doc.Province)
	err = f.fetchLeaves(ctx, c, update, firstMissing(c.doc, entry, held))
	if err != nil && f.holds(c.doc) { // another node of the cluster was faster
		return result{outcome: wire.Have}
	}
	return resultOf(err)
}

// holds reports whether the view has the head or a later one.
func (f *fetcher) holds(doc *head.Document) bool {
	_, held := lookup(f.registry, doc.Province)
	return held != nil && held.Head != nil && (held.Head.Digest == doc.Digest || older(doc, held.Head))
}

// adopt hands an update to the registry. After a success the view of a follower may still be a moment behind.
func (f *fetcher) adopt(ctx context.Context, update registry.Update) error {
	if err := f.registry.AdoptUpdate(ctx, update); err != nil {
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

// missingList returns the trust list that the registry needs with c, or nil if it needs none.
func (f *fetcher) missingList(ctx context.Context, c *candidate, entry *national.Province, held *registry.Province) (raw []byte, err error) {
	var quota *listQuota
	f.quotas.with(entry.Code, func(q *listQuota) { quota = q }) // only the province's one fetch uses it
	switch {
	case held == nil || held.List == nil || held.List.Digest != c.doc.TrustList.Digest:
		if quota.bytes.Empty(provinceLists, time.Now()) {
			f.report.metrics.reject(admission.ReasonOverBudget)
			return nil, errListBudget
		}
		raw, err = f.fetchList(ctx, c, entry)
		quota.bytes.Charge(provinceLists, float64(len(raw)), time.Now())
	case held.ListKeysRevoked && !time.Now().Before(quota.nextCopy):
		quota.nextCopy = time.Now().Add(copyInterval)
		raw = f.completeList(ctx, c, entry)
	}
	return raw, err
}

// fetchList returns the envelope of the trust list that c pins: the one that came along, or the first good one that a
// source has. It is read and its signatures are checked here, too, so that a source that lies is known at once.
func (f *fetcher) fetchList(ctx context.Context, c *candidate, entry *national.Province) ([]byte, error) {
	want := c.doc.TrustList.Digest
	if len(c.attached.List) > 0 {
		err := checkList(c.attached.List, want, entry)
		if err == nil {
			return c.attached.List, nil
		}
		f.report.blame(c.source, entry.Code, err)
	}
	return firstValid(ctx, f, "trust list", c, entry, func(source peer.ID) ([]byte, error) { return f.listFrom(ctx, source, entry, want) })
}

func (f *fetcher) listFrom(ctx context.Context, source peer.ID, entry *national.Province, want trust.Digest) ([]byte, error) {
	var reply wire.ListResponse
	if err := f.net.Request(ctx, source, wire.ListProtocol, &wire.ListRequest{Province: entry.Code, Digest: want}, &reply); err != nil {
		return nil, err
	}
	if len(reply.List) == 0 {
		return nil, fmt.Errorf("asking %s for a trust list: %w", source, ErrNotHeld)
	}
	f.report.fetched("list", len(reply.List))
	return reply.List, checkList(reply.List, want, entry)
}

// completeList asks for a copy of the list that is held with signatures of keys that are still listed: who handed this one on may
// have left some out. Nil: nobody has one. That is no peer's fault, and the head is taken all the same.
func (f *fetcher) completeList(ctx context.Context, c *candidate, entry *national.Province) []byte {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout) // the province's next head, which may bring a new list, waits for this
	defer cancel()
	for _, source := range f.net.Sources(entry, c.source) {
		if raw, err := f.listFrom(ctx, source, entry, c.doc.TrustList.Digest); err == nil {
			return raw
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
type fetchError struct {
	what     string
	province trust.Province
	last     error
	tried    int
}

func (e *fetchError) Error() string {
	if e.last == nil {
		return fmt.Sprintf("fetching the %s of %s: no peer to ask", e.what, e.province)
	}
	return fmt.Sprintf("fetching the %s of %s: %d sources tried, the last: %v", e.what, e.province, e.tried, e.last)
}

// firstValid calls get for each source of c until one succeeds, and blames those that fail. Its error is a *fetchError.
func firstValid[T any](ctx context.Context, f *fetcher, what string, c *candidate, entry *national.Province, get func(peer.ID) (T, error)) (none T, _ error) {
	failure := &fetchError{what: what, province: entry.Code}
	for _, source := range f.net.Sources(entry, c.source) {
		v, err := get(source)
		if err == nil {
			return v, nil
		}
		f.report.blame(source, entry.Code, err)
		failure.last, failure.tried = err, failure.tried+1
		if ctx.Err() != nil {
			break
		}
	}
	return none, failure
}

// bring adds the leaves from index from on to the update and has it adopted. Leaves that came along with the head are
// tried first, as a whole; otherwise subtrees are fetched, each checked against the pinned root.
func (f *fetcher) fetchLeaves(ctx context.Context, c *candidate, update registry.Update, from uint64) error {
	size := c.doc.Log.Size
	update.From = from
	if from == size {
		return f.adopt(ctx, update)
	}
	if leaves := attachedLeaves(c, from); leaves != nil {
		complete := update
		complete.Leaves = leaves
		err := f.adopt(ctx, complete)
		if err == nil || !leavesAtFault(err) {
			return err
		}
		f.report.blame(c.source, update.Province, err)
	}
	entry, held := lookup(f.registry, update.Province)
	if entry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s left the national list", update.Province)
	}
	log := beginning(held, from, update.Generation)
	err := f.catchUp(ctx, c, update, log, f.net.Sources(entry, c.source))
	if log.Size > from && (errors.Is(err, errOtherLog) || refusalCode(err) == trust.RootMismatch) {
		// What was fetched gives the root that is pinned now, so it is not at fault.
		f.log.Warn("what is staged is of another log than the one pinned now and is dropped", "province", update.Province, "leaves", log.Size)
		if err := f.registry.StageLeaves(ctx, update); err != nil {
			return stagingFailed(update.Province, err)
		}
		err = f.catchUp(ctx, c, update, held.Log, f.net.Sources(entry, c.source))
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
func (f *fetcher) catchUp(ctx context.Context, c *candidate, update registry.Update, held registry.LogInfo, sources []peer.ID) error {
	log := c.doc.Log
	if held.Size >= log.Size { // all of it is staged
		update.From = log.Size
		return f.adopt(ctx, update)
	}
	job := &catchUp{fetcher: f, update: update, log: log, held: held, until: log.Size}
	complete, err := job.run(ctx, sources)
	if err != nil {
		return err
	}
	return f.adopt(ctx, complete)
}

// giftedLeaves returns what of the leaves that came along is missing, if they reach from from to the head's size.
func attachedLeaves(c *candidate, from uint64) [][]byte {
	g := c.attached
	if len(g.Leaves) == 0 || g.Generation != c.doc.Log.Generation || g.From > from ||
		g.From+uint64(len(g.Leaves)) != c.doc.Log.Size {
		return nil
	}
	return g.Leaves[from-g.From:]
}

// leavesAtFault reports whether other leaves could make the registry take the update: the head itself passed all checks
// before.
func leavesAtFault(err error) bool {
	return slices.Contains([]trust.RefusalCode{
		trust.RootMismatch, trust.Malformed, trust.BadSignature, trust.UnknownKey, trust.TooLarge, trust.Incomplete,
		trust.ForeignProvince, trust.DigestMismatch, trust.Contradiction, trust.WrongNumber, trust.FromFuture,
	}, refusalCode(err))
}
