package bench

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	hostileVerdicts = 2000    // enough for the resolution of CPU times
	hostileFlood    = 1 << 16 // final events about one subject
)

// about returns n events about one subject, each with its own effective time.
func about(kind string, subject trust.Subject, status string, n int) api.Events {
	events := make([]api.Event, n)
	first := now() - trusttest.Day
	for i := range events {
		events[i] = api.Event{Kind: kind, Subject: &subject, Status: status, Effective: new(first + trust.Time(i))}
	}

	return api.Events{Events: events}
}

func (h *hostileRun) push(ctx context.Context, events api.Events) error {
	events.Authority = h.operated.Code
	_, err := h.leader.PushEvents(ctx, h.operated.Token, events)
	return err
}

// flood logs the history that is dearest to read: the longest one that is folded, with a leaf for
// each event, and then final events.
func (h *hostileRun) flood(kind string, subject trust.Subject) {
	if h.flooded[subject] {
		return
	}

	h.flooded[subject] = true
	for range statuslog.MaxHistory {
		must(0, h.push(h.ctx, about(kind, subject, "valid", 1)))
	}

	for range hostileFlood / statuslog.MaxEvents {
		must(0, h.push(h.ctx, about(kind, subject, "cancelled", statuslog.MaxEvents)))
	}

	must(0, h.waitApplied(h.ctx))
}

// verdicts builds attacks that verify one code many times. With flooded, the authority has flooded
// the code and its own certificate.
func verdicts(flooded bool) func(*hostileRun) attack {
	return func(h *hostileRun) attack {
		claims := h.operated.Claims()
		claims.Handle = [16]byte{2}
		if flooded {
			c := h.operated.Certificate
			h.flood("credential", statuslog.HandleSubject(claims.Handle[:]))
			h.flood("certificate", statuslog.CertificateSubject(c.Issuer(), c.SerialDER))
		}

		text := h.operated.Encode(claims)
		return attack{len(text), func(ctx context.Context) (_ string, err error) {
			var v *verdict.Verdict
			for range hostileVerdicts {
				if v, err = h.leader.Verify(ctx, verdict.Request{Credential: text}); err != nil {
					return "", err
				}
			}

			return string(v.Result), nil
		}}
	}
}

// oneSubject is a full batch about one subject, with as many events that are not final as the
// cluster accepts.
func oneSubject(h *hostileRun) attack {
	handle := handleAt(h.writer.reserve(1))
	in := about("credential", statuslog.HandleSubject(handle[:]), "cancelled", statuslog.MaxEvents)
	for i := range statuslog.MaxHistory {
		in.Events[i].Status = "valid"
	}

	return attack{len(in.Events) * len(trust.Subject{}), func(ctx context.Context) (string, error) {
		return "accepted", h.push(ctx, in)
	}}
}
