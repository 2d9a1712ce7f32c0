package changes

import (
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A day is unusual with more than fewRevocations, and more than unusualFactor times the average of
// the usualDays before it.
const (
	fewRevocations = 100
	unusualFactor  = 10
	usualDays      = 28

	beijing   = 8 * 3600 // a day is one of Beijing time
	stepBytes = 1 << 20  // of leaves
)

// A logCount has the revocations of a member's last days, and says which leaves they cover.
type logCount struct {
	Epoch uint64 `json:"epoch"`
	Index uint64 `json:"index"` // of the next leaf to read

	// when the node first read the log; what was no longer recent then raises nothing
	Began trust.Time `json:"began,omitzero"`
	// the day of the last counted leaf, in days since 1970
	Today int64 `json:"today"`
	// Days[n] is the count of n days before Today
	Days []uint64 `json:"days"`

	backlog bool // the last step left leaves unread
}

func (c *logCount) lacksLeaves(p *registry.Province) bool {
	return p.Log.Size > 0 && (c.Index < p.Log.Size || c.Epoch != p.Entry.Epoch)
}

// follow moves to the member's current log. A new epoch may truncate leaves and use their indexes
// again.
func (c *logCount) follow(p *registry.Province) {
	if c.Epoch != p.Entry.Epoch {
		kept := uint64(0)
		if s := p.Entry.LogState; s != nil {
			kept = s.Size
		}

		c.Index = min(c.Index, kept)
	}

	c.Epoch = p.Entry.Epoch
}

// add counts n revocations. It reports whether they make their day unusual, which happens once a
// day at most.
func (c *logCount) add(recorded trust.Time, n uint64) (limit uint64, crossed bool) {
	if today := int64(recorded+beijing) / day; today > c.Today || c.Days == nil {
		days := make([]uint64, usualDays+1)
		copy(days[min(today-c.Today, usualDays+1):], c.Days)
		c.Today = today
		c.Days = days
	}

	var past uint64
	for _, count := range c.Days[1:] {
		past += count
	}

	limit = max(fewRevocations, unusualFactor*past/usualDays)
	c.Days[0] = c.Days[0] + n
	return limit, c.Days[0] > limit && c.Days[0]-n <= limit
}

// nextLeaves counts the revocations in the next leaves of the member's log. Every adverse event is
// one, whatever its status.
func (x *examination) nextLeaves() error {
	c := &x.Log
	p := x.member
	defer func() { c.backlog = c.lacksLeaves(p) }()

	if !c.lacksLeaves(p) {
		return nil
	}

	c.follow(p)
	if c.Began.IsZero() {
		c.Began = x.now
	}

	leaves, err := state.Leaves(x.db, p.Code, c.Index, p.Log.Size, stepBytes)
	if err != nil {
		return err
	}

	matters := func(l statuslog.Leaf) bool { return l.Recorded >= c.Began-recent-usualDays*day }
	for _, raw := range leaves {
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return err
		}

		if !matters(leaf) { // years of older leaves may follow
			next, err := searchLog(x.db, p, matters)
			c.Index = max(c.Index+1, next)
			return err
		}

		c.Index++
		if limit, crossed := c.add(leaf.Recorded, adverseEvents(leaf)); crossed && leaf.Recorded > c.Began-recent {
			x.raise(
				api.ChangeWarning{Kind: api.WarnRevocations},
				phrase.New("%d or more revocations on %s; up to %d a day would be usual",
					c.Days[0], time.Unix(c.Today*day, 0).UTC().Format(time.DateOnly), limit),
			)
		}
	}

	return nil
}

func adverseEvents(leaf statuslog.Leaf) (n uint64) {
	batch, err := statuslog.ReadBatch(leaf.RawBatch)
	if err != nil {
		return 0 // it revokes nothing
	}

	for i := range batch.Events {
		if batch.Events[i].IsAdverse() {
			n++
		}
	}

	return n
}
