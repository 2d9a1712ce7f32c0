package federation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A fetcher downloads national lists, trust lists, leaves and proofs, and passes them to the registry.
type fetcher struct {
	registry Registry
	net      *transport.Transport
	report   *reporter
	log      *slog.Logger

	national chan struct{} // lock for walking the national chain
	claims   claimSet      // national lists of other chains that were already followed up
	slots    chan struct{} // semaphore for the subtrees of all logs that are in flight or buffered
	quotas   table[listQuota]
	pinning  atomic.Bool // fetchPinned is running
}

// A listQuota limits the trust lists that are fetched for one province.
type listQuota struct {
	bytes    admission.Bucket
	nextCopy time.Time // earliest time of the next search for a better signed copy
}

var errListBudget = errors.New("the province exceeded its quota of trust lists for the last minute")

// provinceLists limits the bytes of one province's trust lists. Every node stores each list
// forever, and the holder of the list keys could sign 16 MiB with every head.
var provinceLists = admission.PerMinute(1 << 20)

// copyInterval is the minimum time between searches for a better signed copy of a trust list.
const copyInterval = time.Minute

// copyTimeout bounds one such search.
const copyTimeout = 10 * time.Second

// fetch downloads the missing data that a checked head pins, and has the registry accept the
// update. The trust list comes first, because it names the keys that sign the leaves. Any peer may
// supply the data, since the head's digests authenticate it; a source that sends something else is
// recorded as faulty, and the next is tried. Calls for one province must not overlap.
func (f *fetcher) fetch(ctx context.Context, c *candidate) result {
	if c.evidence {
		return resultOf(f.accept(ctx, registry.Update{Province: c.doc.Province, Head: c.doc.Raw, VerifiedHead: c.verified}))
	}

	entry, held := lookup(f.registry, c.doc.Province)
	if entry == nil {
		return resultOf(trust.Refuse(trust.UnknownProvince, "%s left the national list", c.doc.Province))
	}

	update := registry.Update{Province: entry.Code, Head: c.doc.Raw, VerifiedHead: c.verified}
	var err error
	if update.List, err = f.missingList(ctx, c, entry, held); err != nil {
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

// accept passes an update to the registry. A follower's view may show it slightly later.
func (f *fetcher) accept(ctx context.Context, update registry.Update) error {
	if err := f.registry.AcceptUpdate(ctx, update); err != nil {
		return fmt.Errorf("accepting a head of %s: %w", update.Province, err)
	}

	return nil
}

// firstMissing returns the index of the first leaf to fetch for doc. Held leaves remain valid
// within an epoch. A new epoch starts from the log state in the national list.
func firstMissing(doc *head.Document, entry *national.Province, held *registry.Province) uint64 {
	if held == nil {
		return 0
	}

	from := held.Log.Size
	if held.Head != nil && held.Head.Epoch != doc.Epoch && entry.LogState != nil {
		from = min(from, entry.LogState.Size)
	}

	return min(from, doc.Log.Size)
}

// quota needs no lock after it returns, because only the province's one fetch uses the result.
func (f *fetcher) quota(code trust.Province) (quota *listQuota) {
	f.quotas.with(code, func(q *listQuota) { quota = q })
	return quota
}

// missingList returns the trust list that the registry needs with c, or nil if it needs none.
func (f *fetcher) missingList(
	ctx context.Context,
	c *candidate,
	entry *national.Province,
	held *registry.Province,
) (raw []byte, err error) {
	quota := f.quota(entry.Code)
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

// fetchList returns the envelope of the trust list that c pins: the attached one, or the first
// valid one from a source. It verifies the list itself in order to identify a lying source.
func (f *fetcher) fetchList(ctx context.Context, c *candidate, entry *national.Province) ([]byte, error) {
	want := c.doc.TrustList.Digest
	if len(c.attached.List) > 0 {
		err := checkList(c.attached.List, want, entry)
		if err == nil {
			return c.attached.List, nil
		}

		f.report.blame(c.source, entry.Code, err)
	}

	failure := &fetchError{what: "trust list", province: entry.Code}
	for _, source := range f.net.Sources(entry.Code, c.source) {
		raw, err := f.listFrom(ctx, source, entry, want)
		if err == nil {
			return raw, nil
		}

		f.report.blame(source, entry.Code, err)
		failure.last = err
		failure.tried = failure.tried + 1
		if ctx.Err() != nil {
			break
		}
	}

	return nil, failure
}

func (f *fetcher) listFrom(
	ctx context.Context,
	source peer.ID,
	entry *national.Province,
	want trust.Digest,
) ([]byte, error) {
	var reply wire.ListResponse
	err := f.net.Request(ctx, source, wire.ListProtocol, &wire.ListRequest{Province: entry.Code, Digest: want}, &reply)
	if err != nil {
		return nil, err
	}

	if len(reply.List) == 0 {
		return nil, fmt.Errorf("asking %s for a trust list: %w", source, ErrNotHeld)
	}

	f.report.fetched("list", len(reply.List))
	return reply.List, checkList(reply.List, want, entry)
}

// completeList looks for a copy of the held list that is signed by keys still listed, because a
// relay may have omitted signatures. It returns nil if there is none. No peer is blamed for that,
// and the head is still accepted.
func (f *fetcher) completeList(ctx context.Context, c *candidate, entry *national.Province) []byte {
	// this delays the province's next head, which may bring a new list
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()

	for _, source := range f.net.Sources(entry.Code, c.source) {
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
		return trust.Refuse(trust.DigestMismatch, "trust list %s of %s, want %s",
			doc.Digest.Short(), entry.Code, want.Short())
	}

	return doc.CheckSigned(entry)
}

// A fetchError reports that no source had the data that a head pins. It deliberately does not wrap
// last: a source's fault is no reason to refuse the head, which another source may complete later.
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

// fetchLeaves completes the update with the leaves starting at from and has it accepted. It tries
// the attached leaves first.
func (f *fetcher) fetchLeaves(ctx context.Context, c *candidate, update registry.Update, from uint64) error {
	size := c.doc.Log.Size
	update.FirstLeafIndex = from
	if from == size {
		return f.accept(ctx, update)
	}

	if leaves := attachedLeaves(c, from); leaves != nil {
		complete := update
		complete.Leaves = leaves
		err := f.accept(ctx, complete)
		if err == nil || !leavesAtFault(err) {
			return err
		}

		f.report.blame(c.source, update.Province, err)
	}

	entry, held := lookup(f.registry, update.Province)
	if entry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s left the national list", update.Province)
	}

	log := beginning(held, from)
	err := f.catchUp(ctx, c, update, log, f.net.Sources(entry.Code, c.source))
	if log.Size > from && (errors.Is(err, errOtherLog) || refusalCode(err) == trust.RootMismatch) {
		// The fetched leaves match the pinned root, so the staged ones are at fault.
		f.log.Warn("dropping staged leaves that do not belong to the pinned log",
			"province", update.Province, "leaves", log.Size)
		if err := f.registry.StageLeaves(ctx, update); err != nil {
			return stagingFailed(update.Province, err)
		}

		err = f.catchUp(ctx, c, update, held.Log, f.net.Sources(entry.Code, c.source))
	}

	return err
}

// beginning returns the log to continue at index from, extended by any staged leaves. Its root is
// zero if unknown.
func beginning(held *registry.Province, from uint64) registry.LogInfo {
	switch {
	case held == nil || held.Log.Size != from:
		return registry.LogInfo{Size: from}
	case held.StagedLog.Size > from:
		return held.StagedLog
	}

	return held.Log
}

// catchUp fetches the leaves between held and the pinned log, and has the update accepted.
func (f *fetcher) catchUp(
	ctx context.Context,
	c *candidate,
	update registry.Update,
	held registry.LogInfo,
	sources []peer.ID,
) error {
	log := c.doc.Log
	if held.Size >= log.Size { // everything is staged
		update.FirstLeafIndex = log.Size
		return f.accept(ctx, update)
	}

	job := &catchUp{fetcher: f, update: update, log: log, held: held}
	complete, err := job.run(ctx, sources)
	if err != nil {
		return err
	}

	return f.accept(ctx, complete)
}

// attachedLeaves returns the attached leaves starting at from, or nil unless they reach the head's
// log size.
func attachedLeaves(c *candidate, from uint64) [][]byte {
	g := c.attached
	if len(g.Leaves) == 0 || g.From > from || g.From+uint64(len(g.Leaves)) != c.doc.Log.Size {
		return nil
	}

	return g.Leaves[from-g.From:]
}

// leavesAtFault reports whether the registry might accept the update with other leaves. The head
// itself has passed all checks.
func leavesAtFault(err error) bool {
	return slices.Contains([]trust.RefusalCode{
		trust.RootMismatch, trust.Malformed, trust.BadSignature, trust.UnknownKey, trust.TooLarge,
		trust.Incomplete, trust.ForeignProvince, trust.DigestMismatch, trust.Contradiction, trust.WrongNumber,
		trust.FromFuture, trust.UnsupportedVersion,
	}, refusalCode(err))
}
