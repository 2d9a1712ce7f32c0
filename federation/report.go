package federation

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A provinceTable stores one value for each province under a lock. Its keys are limited to the
// national list. The zero value is ready to use.
type provinceTable[V any] struct {
	mu     sync.Mutex
	values map[trust.Province]*V
}

// withValue calls fn with the province's value while holding the lock.
func (t *provinceTable[V]) withValue(province trust.Province, fn func(*V)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.values == nil {
		t.values = make(map[trust.Province]*V)
	}

	if t.values[province] == nil {
		t.values[province] = new(V)
	}

	fn(t.values[province])
}

// A statusReporter records events for the status, the metrics and the ranking of peers.
type statusReporter struct {
	registry  Viewer
	net       *transport.Transport
	metrics   *metrics
	clock     func() time.Time
	log       *slog.Logger
	provinces provinceTable[provinceReport]
}

type provinceReport struct {
	status          ProvinceStatus  // the fields that Node.Status cannot derive
	highestSeenHead *head.Document  // the highest validly signed head, accepted or not
	catchUp         *catchUpTracker // nil unless leaves are being fetched
}

// otherProvinceLabel replaces every code outside the national list, so that peers cannot create
// metric labels.
const otherProvinceLabel = "other"

func (r *statusReporter) provinceLabel(province trust.Province) string {
	if entry, _ := lookupProvince(r.registry, province); entry == nil {
		return otherProvinceLabel
	}

	return string(province)
}

// recordSeenHead records a validly signed head.
func (r *statusReporter) recordSeenHead(doc *head.Document) {
	r.provinces.withValue(doc.Province, func(p *provinceReport) {
		if p.highestSeenHead == nil || isOlder(p.highestSeenHead, doc) {
			p.highestSeenHead = doc
		}
	})
}

// recordHeadResult records the result for a received head.
func (r *statusReporter) recordHeadResult(cand *headCandidate, res headResult) {
	province := cand.head.Province
	if res.err != nil {
		r.recordError(province, res.err)
	} else if res.outcome == wire.OutcomeAccepted {
		r.provinces.withValue(province, func(p *provinceReport) { p.status.LastHeadSender = cand.sender })
	}

	r.metrics.heads.WithLabelValues(r.provinceLabel(province), res.outcome.String()).Inc()
}

func (r *statusReporter) recordPush(province trust.Province, outcome, detail string) {
	r.metrics.pushes.WithLabelValues(string(province), outcome).Inc()
	r.provinces.withValue(province, func(p *provinceReport) {
		p.status.LastPushOutcome = outcome
		p.status.LastPushError = wire.TruncateText(detail, transport.MaxErrorBytes)
	})
}

func (r *statusReporter) countFetchedBytes(kind string, byteCount int) {
	r.metrics.fetchedBytes.WithLabelValues(kind).Add(float64(byteCount))
}

func (r *statusReporter) setCatchUp(province trust.Province, t *catchUpTracker) {
	r.provinces.withValue(province, func(p *provinceReport) { p.catchUp = t })
}

// countRefusal counts err in the metrics if it is a refusal.
func (r *statusReporter) countRefusal(province trust.Province, err error) {
	if reason := refusalCode(err); reason != "" {
		r.metrics.refusals.WithLabelValues(r.provinceLabel(province), string(reason)).Inc()
	}
}

// recordError records an error in the data of a province.
func (r *statusReporter) recordError(province trust.Province, err error) {
	r.countRefusal(province, err)
	if r.provinceLabel(province) == otherProvinceLabel {
		return
	}

	r.provinces.withValue(province, func(p *provinceReport) {
		s := &p.status
		s.LastError = wire.TruncateText(err.Error(), transport.MaxErrorBytes)
		s.LastErrorAt = trust.TimeOf(r.clock())
		if reason := refusalCode(err); reason != "" {
			if s.RefusalCounts == nil {
				s.RefusalCounts = make(map[trust.RefusalCode]uint64)
			}

			s.RefusalCounts[reason]++
		}
	})
}

// blameSource records that a source failed to deliver data of a province. A refusal is also
// recorded for that province.
func (r *statusReporter) blameSource(source peer.ID, province trust.Province, err error) {
	r.net.BlamePeer(source, err)
	if reason := refusalCode(err); reason != "" {
		r.log.Warn("a peer sent invalid data", "peer", source, "province", province, "code", reason)
		r.recordError(province, err)
	} else if !errors.Is(err, context.Canceled) {
		r.log.Debug("fetching from a peer", "peer", source, "province", province, "error", err)
	}
}

// blameSourceAndProvince records an error for a source and for the source's own province.
func (r *statusReporter) blameSourceAndProvince(source peer.ID, err error) {
	r.net.BlamePeer(source, err)
	if province, ok := r.net.AdmittedSet().ProvinceOf(source); ok {
		r.recordError(province, err)
	}
}

// refusalCode returns the code of a refusal, or "" if err is not one.
func refusalCode(err error) trust.RefusalCode {
	if refusal, ok := trust.AsRefusal(err); ok {
		return refusal.Code
	}

	return ""
}
