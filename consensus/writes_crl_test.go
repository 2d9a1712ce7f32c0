package consensus

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The numbers of imported CRLs never decrease, a reader gets only the newest, and the affected
// certificates can be listed.
func TestCRLRollback(t *testing.T) {
	const accepted = ""
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		now := trust.TimeOf(time.Now())
		ca := trust.Subject{0xca}
		newCRLEvent := func(number, content string, issuedAt trust.Time) statuslog.Event {
			return statuslog.Event{
				Kind:             statuslog.KindCRL,
				Subject:          ca,
				Status:           statuslog.StatusValid,
				SourceStatusCode: number,
				Reason:           content,
				Effective:        issuedAt,
				Expires:          now + 1000,
			}
		}

		certificate := statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   trust.Subject{1},
			Status:    statuslog.StatusSuspended,
			Effective: now,
		}
		lifted := certificate
		lifted.Status = statuslog.StatusValid
		lifted.Effective = now + 1
		second := certificate
		second.Subject = trust.Subject{0xff}
		number := uint64(0)
		for _, step := range []struct {
			name   string
			events []statuslog.Event
			want   trust.RefusalCode
		}{
			{"the first", []statuslog.Event{certificate, lifted, second, newCRLEvent("9", "a", now-100)}, accepted},
			{"the same again", []statuslog.Event{newCRLEvent("9", "a", now-100)}, accepted},
			{"the next", []statuslog.Event{newCRLEvent("10", "b", now-50)}, accepted},
			{"a lower number", []statuslog.Event{newCRLEvent("9", "a", now-100)}, trust.Rollback},
			{"an earlier time", []statuslog.Event{newCRLEvent("11", "c", now-51)}, trust.Rollback},
			{"another list with the number", []statuslog.Event{newCRLEvent("10", "c", now-50)}, trust.Equivocation},
			{
				"two that go back within one batch",
				[]statuslog.Event{newCRLEvent("12", "d", now-40), newCRLEvent("11", "c", now-41)},
				trust.Rollback,
			},
			{"the one after that", []statuslog.Event{newCRLEvent("11", "c", now-50)}, accepted},
		} {
			_, err := m.AppendEvents(t.Context(), statuslog.CRLAuthority, step.events)
			if step.want == accepted {
				number++
			}

			r, refused := trust.AsRefusal(err)
			if (step.want == accepted) != (err == nil) || (refused && r.Code != step.want) {
				t.Errorf("%s: AppendEvents = %v, want code %q", step.name, err, step.want)
			}
		}

		_, err := m.AppendEvents(t.Context(), consensustest.Labour, []statuslog.Event{newCRLEvent("99", "z", now)})
		if err == nil {
			t.Error("AppendEvents accepts a crl event of an authority")
		}

		c.waitFor("a head over the batches", func() bool {
			h := m.View().Provinces[local].Head
			return h != nil && h.Log.Size == number
		})

		tx := m.ReadTx()
		defer tx.Close()

		last, err := tx.Events(local, statuslog.CRLAuthority, statuslog.KindCRL, ca)
		if err != nil {
			t.Fatalf("Events() = %v, want nil", err)
		}

		if len(last) != 1 {
			t.Fatalf("number of CRL events = %d, want 1", len(last))
		}

		if last[0].SourceStatusCode != "11" {
			t.Errorf("CRL number = %q, want 11", last[0].SourceStatusCode)
		}

		var subjects []trust.Subject
		var events []int
		err = tx.EachSubject(
			local,
			statuslog.KindCertificate,
			trust.Subject{},
			func(s trust.Subject, entries []statuslog.Entry) error {
				subjects = append(subjects, s)
				events = append(events, len(entries))
				return nil
			},
		)
		if err != nil {
			t.Fatalf("EachSubject() = %v, want nil", err)
		}

		if want := []trust.Subject{certificate.Subject, second.Subject}; !slices.Equal(subjects, want) {
			t.Errorf("subjects = %v, want %v", subjects, want)
		}

		if want := []int{2, 1}; !slices.Equal(events, want) {
			t.Errorf("events per subject = %v, want %v", events, want)
		}
	})
}
