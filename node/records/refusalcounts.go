package records

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// refusalCountsKey names the counts among the store's metadata.
	refusalCountsKey = "refusals"
	// refusalDays is the number of days for which refusals are counted.
	refusalDays = 30
	// refusalSaveInterval is the longest period whose counts a crash can lose.
	refusalSaveInterval = time.Minute
	// maxRecentRefusals bounds the record IDs that are remembered to recognize a repeated delivery.
	maxRecentRefusals = 1 << 14
)

// A refusalCounter counts the refusals of one authority's licences for one reason.
type refusalCounter struct {
	Authority string
	Reason    verdict.Code
	LatestAt  trust.Time
	Days      [refusalDays]uint32 // Days[i] is the count i days before the day of LatestAt

	Name       string       // of the authority
	ListDigest trust.Digest // the trust list from which Name and Enrolment were taken
	Enrolment  trust.Digest // see digestEnrolment
	ResolvedAt trust.Time   // the issue time of the list in which Enrolment was found to have changed
	Unresolved bool         // see api.RefusalCount
}

type refusalKey struct {
	authority string
	reason    verdict.Code
}

// refusalCounts holds the counters of the records that this node has created or received for its
// own province. There is at most one for each listed authority and reason code.
type refusalCounts struct {
	mu        sync.Mutex
	since     trust.Time
	counters  map[refusalKey]refusalCounter
	recentIDs map[[16]byte]bool
	isDirty   bool
	savedAt   time.Time
}

type savedRefusalCounts struct {
	Since    trust.Time
	Counters []refusalCounter
}

func (c *refusalCounter) add(at trust.Time) {
	if shift := dayInBeijing(at) - dayInBeijing(c.LatestAt); shift > 0 {
		oldDays := c.Days
		clear(c.Days[:])
		copy(c.Days[min(shift, refusalDays):], oldDays[:])
	}

	c.LatestAt = max(c.LatestAt, at)
	if age := dayInBeijing(c.LatestAt) - dayInBeijing(at); age < refusalDays {
		c.Days[age]++
	}

	// A record that was delayed on its way must not reopen a task that is done.
	needsEnrolment := c.Reason == reasonNotEnrolled || c.Reason == reasonIncomplete
	if needsEnrolment && at >= c.ResolvedAt {
		c.Unresolved = true
	}
}

// sum returns the count of the given number of days, which end today.
func (c *refusalCounter) sum(days int64, now trust.Time) (total uint64) {
	days -= max(0, dayInBeijing(now)-dayInBeijing(c.LatestAt))
	for i := range days {
		total += uint64(c.Days[i])
	}

	return total
}

// updateFrom marks the counter as resolved if the authority's enrolment has changed. It reads its
// anchors once for each trust list, and reports whether the list has any.
func (c *refusalCounter) updateFrom(trustList *list.Indexed) (isListed bool) {
	if c.ListDigest == trustList.Digest {
		return true
	}

	anchors := trustList.ForAuthority(c.Authority).Anchors
	if len(anchors) == 0 {
		return false
	}

	enrolment := c.digestEnrolment(trustList)
	isNewCounter := c.ListDigest == trust.Digest{}
	if !isNewCounter && enrolment != c.Enrolment {
		c.Unresolved = false
		c.ResolvedAt = trustList.Issued
	}

	c.Enrolment = enrolment
	c.ListDigest = trustList.Digest
	c.Name = strings.Clone(anchors[len(anchors)-1].Name)
	return true
}

// digestEnrolment covers only those parts of the trust list whose change could remove the reason. A
// new name, heartbeat or CRL address, a withdrawal and a rejected anchor therefore resolve nothing.
func (c *refusalCounter) digestEnrolment(trustList *list.Indexed) trust.Digest {
	var text []byte
	for a := range trustList.Select(list.ByAuthority(c.Authority)).Anchors() {
		if c.Reason == reasonIncomplete {
			listedAt := a.Since
			if len(a.History) > 0 {
				listedAt = a.History[0].Since
			}

			text = fmt.Appendln(text, a.ID, a.Subjects, a.Roles, a.CredentialTypes, a.Formats, listedAt)
		} else if a.HasRole(list.RoleIssuer) || a.HasRole(list.RoleCopyMaker) {
			text = fmt.Appendln(text, a.ID, a.Subjects)
		}
	}

	// The cause may be a seal maker, which is listed under a different authority.
	if c.Reason == reasonIncomplete {
		text = fmt.Appendln(text, trustList.SelectByFlags(list.RoleSealMaker.Flag()).CountAccepted())
	}

	return sm3.Sum(text)
}

func (m *Manager) localTrustList() *list.Indexed {
	if p := m.cfg.Registry.View().Provinces[m.cfg.LocalProvince]; p != nil {
		return p.List
	}

	return nil
}

// countRefusals counts those records of verdicts that turned away a licence of a local, listed
// authority, and have a refusalReason.
func (m *Manager) countRefusals(records []wire.UsageRecord) {
	for i := range records {
		u := &records[i]
		if u.Result != wire.UsageIndeterminate || u.HomeProvince != m.cfg.LocalProvince {
			continue
		}

		_, reasons := splitMirrorName(u)
		if reason := refusalReason(reasons); reason != "" {
			m.refusalCounts.add(u, reason, m.localTrustList())
		}
	}
}

func (r *refusalCounts) add(u *wire.UsageRecord, reason verdict.Code, trustList *list.Indexed) {
	r.mu.Lock()
	defer r.mu.Unlock()

	key := refusalKey{u.Authority, reason}
	counter := r.counters[key]
	counter.Authority = u.Authority
	counter.Reason = reason
	if trustList == nil || r.recentIDs[u.ID] || !counter.updateFrom(trustList) {
		return
	}

	if len(r.recentIDs) >= maxRecentRefusals {
		clear(r.recentIDs)
	}

	counter.add(u.Time)
	r.recentIDs[u.ID] = true
	r.counters[key] = counter
	r.isDirty = true
}

// Refusals returns this node's share of the province's refusals, unsorted and without messages. It
// fails if usage records are off or their store has failed, because the node then counts nothing.
func (m *Manager) Refusals() (api.Refusals, error) {
	if m.store == nil {
		return api.Refusals{}, errors.ErrUnsupported
	}

	if err := m.store.Err(); err != nil {
		return api.Refusals{}, err
	}

	trustList := m.localTrustList()
	now := m.now()
	r := &m.refusalCounts
	r.mu.Lock()
	defer r.mu.Unlock()

	refusals := api.Refusals{Since: r.since}
	for key, counter := range r.counters {
		total := counter.sum(refusalDays, now)
		if total == 0 || trustList == nil || !counter.updateFrom(trustList) {
			continue
		}

		r.counters[key] = counter
		refusals.Counts = append(refusals.Counts, api.RefusalCount{
			Authority:  counter.Authority,
			Name:       counter.Name,
			Reason:     counter.Reason,
			Last7Days:  counter.sum(7, now),
			Last30Days: total,
			Latest:     counter.LatestAt,
			Unresolved: counter.Unresolved,
		})
	}

	return refusals, nil
}

// loadRefusalCounts starts counting now if the stored counts are missing or corrupt.
func (m *Manager) loadRefusalCounts() {
	var saved savedRefusalCounts
	if err := m.store.LoadMetadata(refusalCountsKey, &saved); err != nil || saved.Since.IsZero() {
		saved = savedRefusalCounts{Since: m.now()}
	}

	r := &m.refusalCounts
	r.since = saved.Since
	r.isDirty = m.cfg.LocalProvince != ""
	r.recentIDs = map[[16]byte]bool{}
	r.counters = map[refusalKey]refusalCounter{}
	for _, counter := range saved.Counters {
		r.counters[refusalKey{counter.Authority, counter.Reason}] = counter
	}
}

// saveRefusalCounts drops the counters that have run out, and writes the others if they have
// changed. The caller holds flushMu, and must sync the store afterwards.
func (m *Manager) saveRefusalCounts(immediately bool) error {
	now := m.now()
	r := &m.refusalCounts
	r.mu.Lock()
	if !immediately && time.Since(r.savedAt) < refusalSaveInterval {
		r.mu.Unlock()
		return nil
	}

	oldCount := len(r.counters)
	if oldCount > 0 && !m.cfg.ClockInDoubt() {
		maps.DeleteFunc(r.counters, func(_ refusalKey, c refusalCounter) bool { return c.sum(refusalDays, now) == 0 })
	}

	hasChanged := r.isDirty || len(r.counters) < oldCount
	saved := savedRefusalCounts{Since: r.since, Counters: slices.Collect(maps.Values(r.counters))}
	r.isDirty = false
	r.savedAt = time.Now()
	r.mu.Unlock()

	if !hasChanged {
		return nil
	}

	return m.store.SaveMetadata(refusalCountsKey, saved)
}
