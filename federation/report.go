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

// A table stores one value for each province under a lock. Its keys are limited to the national
// list. The zero value is ready to use.
type table[V any] struct {
	mu   sync.Mutex
	rows map[trust.Province]*V
}

// with calls fn with the province's value while holding the lock.
func (t *table[V]) with(code trust.Province, fn func(*V)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.rows == nil {
		t.rows = make(map[trust.Province]*V)
	}

	if t.rows[code] == nil {
		t.rows[code] = new(V)
	}

	fn(t.rows[code])
}

// A reporter records events for the status, the metrics and the ranking of peers.
type reporter struct {
	registry  Viewer
	net       *transport.Transport
	metrics   *metrics
	clock     func() time.Time
	log       *slog.Logger
	provinces table[provinceReport]
}

type provinceReport struct {
	status  ProvinceStatus // the fields that Node.Status cannot derive
	seen    *head.Document // the highest validly signed head, accepted or not
	catchUp *tracker       // nil unless leaves are being fetched
}

// otherLabel replaces every code outside the national list, so that peers cannot create metric labels.
const otherLabel = "other"

func (r *reporter) label(code trust.Province) string {
	if entry, _ := lookup(r.registry, code); entry == nil {
		return otherLabel
	}

	return string(code)
}

// saw records a validly signed head.
func (r *reporter) saw(doc *head.Document) {
	r.provinces.with(doc.Province, func(p *provinceReport) {
		if p.seen == nil || older(p.seen, doc) {
			p.seen = doc
		}
	})
}

// received records the result for a received head.
func (r *reporter) received(c *candidate, res result) {
	code := c.doc.Province
	if res.err != nil {
		r.failed(code, res.err)
	} else if res.outcome == wire.Accepted {
		r.provinces.with(code, func(p *provinceReport) { p.status.Source = c.source })
	}

	r.metrics.heads.WithLabelValues(r.label(code), res.outcome.String()).Inc()
}

func (r *reporter) pushed(to trust.Province, outcome, detail string) {
	r.metrics.pushes.WithLabelValues(string(to), outcome).Inc()
	r.provinces.with(to, func(p *provinceReport) {
		p.status.LastPush = outcome
		p.status.LastPushError = wire.Clip(detail, transport.MaxError)
	})
}

func (r *reporter) fetched(kind string, bytes int) {
	r.metrics.fetched.WithLabelValues(kind).Add(float64(bytes))
}

func (r *reporter) catchingUp(code trust.Province, t *tracker) {
	r.provinces.with(code, func(p *provinceReport) { p.catchUp = t })
}

// count counts err in the metrics if it is a refusal.
func (r *reporter) count(code trust.Province, err error) {
	if reason := refusalCode(err); reason != "" {
		r.metrics.refusals.WithLabelValues(r.label(code), string(reason)).Inc()
	}
}

// failed records an error in the data of a province.
func (r *reporter) failed(code trust.Province, err error) {
	r.count(code, err)
	if r.label(code) == otherLabel {
		return
	}

	r.provinces.with(code, func(p *provinceReport) {
		s := &p.status
		s.LastError = wire.Clip(err.Error(), transport.MaxError)
		s.LastErrorAt = trust.TimeOf(r.clock())
		if reason := refusalCode(err); reason != "" {
			if s.Refused == nil {
				s.Refused = make(map[trust.RefusalCode]uint64)
			}

			s.Refused[reason]++
		}
	})
}

// blame records that a source failed to deliver data of a province. A refusal is also recorded for
// that province.
func (r *reporter) blame(source peer.ID, code trust.Province, err error) {
	r.net.Blame(source, err)
	if reason := refusalCode(err); reason != "" {
		r.log.Warn("a peer sent invalid data", "peer", source, "province", code, "code", reason)
		r.failed(code, err)
	} else if !errors.Is(err, context.Canceled) {
		r.log.Debug("fetching from a peer", "peer", source, "province", code, "error", err)
	}
}

// blameHome records an error for a source and for the source's own province.
func (r *reporter) blameHome(source peer.ID, err error) {
	r.net.Blame(source, err)
	if home, admitted := r.net.Admitted().Home(source); admitted {
		r.failed(home, err)
	}
}

// refusalCode returns the code of a refusal, or "" if err is not one.
func refusalCode(err error) trust.RefusalCode {
	if refusal, ok := trust.AsRefusal(err); ok {
		return refusal.Code
	}

	return ""
}
