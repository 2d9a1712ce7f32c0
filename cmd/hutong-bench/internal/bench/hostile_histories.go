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
	hostileVerdicts    = 2000    // enough for the resolution of CPU times
	hostileFloodEvents = 1 << 16 // final events about one subject
)

// eventsAbout returns n events about one subject, each with its own effective time.
func eventsAbout(kind string, subject trust.Subject, status string, n int) api.Events {
	events := make([]api.Event, n)
	firstEffectiveAt := now() - trusttest.Day
	for i := range events {
		events[i] = api.Event{
			Kind:      kind,
			Subject:   &subject,
			Status:    status,
			Effective: new(firstEffectiveAt + trust.Time(i)),
		}
	}

	return api.Events{Events: events}
}

func (h *hostileRun) pushEvents(ctx context.Context, events api.Events) error {
	events.Authority = h.operatedAuthority.Code
	_, err := h.leader.PushEvents(ctx, h.operatedAuthority.Token, events)
	return err
}

// floodSubject gives subject the history that is most expensive to read: the longest history that
// is still folded, with a leaf for each event, followed by final events.
func (h *hostileRun) floodSubject(kind string, subject trust.Subject) {
	if h.floodedSubjects[subject] {
		return
	}

	h.floodedSubjects[subject] = true
	for range statuslog.MaxHistory {
		must(0, h.pushEvents(h.ctx, eventsAbout(kind, subject, "valid", 1)))
	}

	for range hostileFloodEvents / statuslog.MaxEvents {
		must(0, h.pushEvents(h.ctx, eventsAbout(kind, subject, "cancelled", statuslog.MaxEvents)))
	}

	must(0, h.waitApplied(h.ctx))
}

// repeatedVerdictAttacks builds attacks that verify one code many times. If afterFlood is set, the
// authority first floods the histories of the code and of its own certificate.
func repeatedVerdictAttacks(afterFlood bool) func(*hostileRun) attack {
	return func(h *hostileRun) attack {
		claims := h.operatedAuthority.Claims()
		claims.Handle = [16]byte{2}
		if afterFlood {
			c := h.operatedAuthority.Certificate
			h.floodSubject("credential", statuslog.HandleSubject(claims.Handle[:]))
			h.floodSubject("certificate", statuslog.CertificateSubject(c.Issuer(), c.SerialDER))
		}

		text := h.operatedAuthority.Encode(claims)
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

// newSingleSubjectAttack returns an attack that sends a full batch about one subject, with as many
// non-final events as the cluster accepts.
func newSingleSubjectAttack(h *hostileRun) attack {
	handle := handleAt(h.writer.reserveHandles(1))
	request := eventsAbout("credential", statuslog.HandleSubject(handle[:]), "cancelled", statuslog.MaxEvents)
	for i := range statuslog.MaxHistory {
		request.Events[i].Status = "valid"
	}

	return attack{len(request.Events) * len(trust.Subject{}), func(ctx context.Context) (string, error) {
		return "accepted", h.pushEvents(ctx, request)
	}}
}
