package revocation_test

import (
	"crypto/rand"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	mathrand "math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	police         = "11310000002420084Y"
	otherAuthority = "11310000002420164J"
	skew           = time.Minute
	hour           = trust.Time(3600)
)

var now, _ = trust.ParseTime("2026-06-10T00:00:00Z")

// A fakeLog is an in-memory log.
type fakeLog struct {
	position uint64
	entries  map[trust.Subject][]statuslog.Entry
	order    []trust.Subject
	readErr  error
}

func newFakeLog() *fakeLog { return &fakeLog{entries: map[trust.Subject][]statuslog.Entry{}} }

func (m *fakeLog) append(events ...statuslog.Event) { m.appendAs(statuslog.CRLAuthority, events...) }

func (m *fakeLog) appendAs(authority string, events ...statuslog.Event) {
	for i, e := range events {
		if _, known := m.entries[e.Subject]; !known {
			m.order = append(m.order, e.Subject)
		}

		m.entries[e.Subject] = append(m.entries[e.Subject], statuslog.Entry{
			Ref:       statuslog.EventRef{Position: m.position, Index: uint32(i)},
			Authority: authority,
			Event:     e,
		})
	}

	m.position++
}

func (m *fakeLog) Events(authority string, _ statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error) {
	return slices.DeleteFunc(slices.Clone(m.entries[s]), func(e statuslog.Entry) bool {
		return e.Authority != authority
	}), m.readErr
}

func (m *fakeLog) ForEachCertificate(f func(trust.Subject, []statuslog.Entry) error) error {
	for _, s := range m.order {
		if e, _ := m.Events(statuslog.CRLAuthority, 0, s); len(e) > 0 && e[0].Kind == statuslog.KindCertificate {
			if err := f(s, e); err != nil {
				return err
			}
		}
	}

	return nil
}

type world struct {
	t             *testing.T
	ca            *certs.Certificate
	key           *sm2sig.PrivateKey
	anchors       []*list.AcceptedAnchor
	log           *fakeLog
	lastCRLNumber int64
}

func newCA(t *testing.T, name string) (*certs.Certificate, *sm2sig.PrivateKey) {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: name,
		NotBefore:  now - 10000*hour,
		NotAfter:   now + 10000*hour,
		IsCA:       true,
		PathLen:    -1,
	}, key)
	if err != nil {
		t.Fatal(err)
	}

	ca, err := certs.Parse(der)
	if err != nil {
		t.Fatal(err)
	}

	return ca, key
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, log: newFakeLog(), lastCRLNumber: 1}
	w.ca, w.key = newCA(t, "CRL CA")
	w.anchors = []*list.AcceptedAnchor{
		{Anchor: list.Anchor{Authority: otherAuthority}, Path: []*certs.Certificate{}},
		{Anchor: list.Anchor{Authority: police}, Path: []*certs.Certificate{w.ca}},
	}
	return w
}

func serial(n int) []byte { return []byte{2, 2, byte(1 + n>>8&0x3f), byte(n)} }

func entryForSerial(n int, r certs.Reason, revoked trust.Time) certs.RevokedEntry {
	return certs.RevokedEntry{SerialDER: serial(n), RevokedAt: revoked, Reason: r}
}

func (w *world) nextTemplate(issuedAt trust.Time, entries ...certs.RevokedEntry) certs.CRLTemplate {
	w.lastCRLNumber++
	return certs.CRLTemplate{
		Number:     big.NewInt(w.lastCRLNumber),
		ThisUpdate: issuedAt,
		NextUpdate: now + 24*hour,
		Entries:    entries,
	}
}

func (w *world) signCRL(t certs.CRLTemplate) *certs.CRL {
	w.t.Helper()
	der, err := certs.MakeCRL(t, w.ca, w.key)
	if err != nil {
		w.t.Fatal(err)
	}

	c, err := certs.ParseCRL(der)
	if err != nil {
		w.t.Fatal(err)
	}

	return c
}

// signNextCRL returns a CRL with the next number.
func (w *world) signNextCRL(issuedAt trust.Time, entries ...certs.RevokedEntry) *certs.CRL {
	w.t.Helper()
	return w.signCRL(w.nextTemplate(issuedAt, entries...))
}

func (w *world) checkCRL(c *certs.CRL) (*revocation.CheckedCRL, error) {
	return revocation.Check(c, &national.Document{}, w.anchors, police, w.log, now, skew)
}

// Page sizes, in events, for tests in which paging does not matter.
const (
	smallPageSize = 10
	largePageSize = 100
)

// importInPages imports a CRL in pages of the given size and returns the counts.
func (w *world) importInPages(c *certs.CRL, pageSize int) (total revocation.Plan) {
	w.t.Helper()
	for range 1000 {
		checked, err := w.checkCRL(c)
		if err != nil {
			w.t.Fatal(err)
		}

		p, err := checked.Plan(w.log, pageSize)
		if err != nil {
			w.t.Fatal(err)
		}

		if (len(p.Events) > pageSize && !p.IsComplete) || len(p.Events) > pageSize+1 {
			w.t.Fatalf("plan of %d events, want at most %d", len(p.Events), pageSize)
		}

		w.log.append(p.Events...)
		total.NewCount += p.NewCount
		total.ChangedCount += p.ChangedCount
		total.LiftedCount += p.LiftedCount
		total.KeptWorseCount = p.KeptWorseCount
		total.Events = append(total.Events, p.Events...)
		if p.IsComplete {
			return total
		}
	}

	w.t.Fatal("the import does not end")
	return total
}

func (w *world) certState(n int) statuslog.State {
	return statuslog.Fold(w.log.entries[statuslog.CertificateSubject(w.ca.Subject(), serial(n))], now)
}

func (w *world) assertStatusOfSerial(n int, status statuslog.Status, since trust.Time) {
	w.t.Helper()
	if got := w.certState(n); got.Status != status || (status != 0 && got.Since != since) {
		w.t.Errorf("certificate %d: %s since %s, want %s since %s", n, got.Status, got.Since, status, since)
	}
}

// TestImport imports four CRLs in turn, and checks the statuses of the certificates, which are
// identified by serial number.
func TestImport(t *testing.T) {
	w := newWorld(t)
	invalid := entryForSerial(4, certs.KeyCompromise, now-5*hour)
	invalid.InvalidityDate = now - 50*hour
	late := entryForSerial(5, certs.Unspecified, now+hour)
	first := w.signNextCRL(
		now-3*hour,
		entryForSerial(1, certs.Superseded, now-9*hour),
		entryForSerial(2, certs.CertificateHold, now-8*hour),
		entryForSerial(3, certs.CertificateHold, now-8*hour),
		invalid,
		late,
	)
	p := w.importInPages(first, largePageSize)
	if len(p.Events) != 6 {
		t.Fatalf("first CRL: %d events, want 5 about certificates and 1 about the CRL", len(p.Events))
	}

	if p.NewCount != 5 {
		t.Errorf("first CRL: NewCount = %d, want 5", p.NewCount)
	}

	if p.ChangedCount+p.LiftedCount+p.KeptWorseCount != 0 {
		t.Errorf("first CRL: %d changed, %d lifted, %d kept, want none",
			p.ChangedCount, p.LiftedCount, p.KeptWorseCount)
	}

	last := p.Events[5]
	if last.Kind != statuslog.KindCRL {
		t.Errorf("last event: Kind = %v, want %v", last.Kind, statuslog.KindCRL)
	}

	if last.SourceStatusCode != "2" {
		t.Errorf("last event: SourceStatusCode = %q, want 2", last.SourceStatusCode)
	}

	if last.Effective != now-3*hour {
		t.Errorf("last event: Effective = %v, want %v", last.Effective, now-3*hour)
	}

	if last.Expires != now+24*hour {
		t.Errorf("last event: Expires = %v, want %v", last.Expires, now+24*hour)
	}

	if last.Subject != statuslog.CRLSubject(w.ca, nil) {
		t.Errorf("last event: Subject = %v, want %v", last.Subject, statuslog.CRLSubject(w.ca, nil))
	}

	w.assertStatusOfSerial(1, statuslog.StatusSuperseded, now-9*hour)
	w.assertStatusOfSerial(2, statuslog.StatusSuspended, now-8*hour)
	w.assertStatusOfSerial(4, statuslog.StatusRevoked, now-50*hour)
	w.assertStatusOfSerial(5, statuslog.StatusRevoked, now-3*hour) // at the latest when the list was made

	if again := w.importInPages(first, largePageSize); len(again.Events) != 0 {
		t.Errorf("the same again: %d events, want none", len(again.Events))
	}

	// 2 is no longer on hold, 3 is final, 1 was compromised, 4 has a milder reason, and 5 is no
	// longer listed.
	w.log.appendAs(police, statuslog.Event{
		Kind:      statuslog.KindCertificate,
		Subject:   statuslog.CertificateSubject(w.ca.Subject(), serial(9)),
		Status:    statuslog.StatusSuspended,
		Effective: now - 2*hour,
		Reason:    "by hand",
	})
	second := w.signNextCRL(
		now-hour,
		entryForSerial(3, certs.CessationOfOperation, now-2*hour),
		entryForSerial(1, certs.KeyCompromise, now-4*hour),
		entryForSerial(4, certs.Superseded, now-60*hour),
	)
	p = w.importInPages(second, largePageSize)
	if len(p.Events) != 4 {
		t.Errorf("second CRL: len(Events) = %d, want 4", len(p.Events))
	}

	if p.NewCount != 0 {
		t.Errorf("second CRL: NewCount = %d, want 0", p.NewCount)
	}

	if p.ChangedCount != 2 {
		t.Errorf("second CRL: ChangedCount = %d, want 2", p.ChangedCount)
	}

	if p.LiftedCount != 1 {
		t.Errorf("second CRL: LiftedCount = %d, want 1", p.LiftedCount)
	}

	if p.KeptWorseCount != 1 {
		t.Errorf("second CRL: KeptWorseCount = %d, want 1", p.KeptWorseCount)
	}

	w.assertStatusOfSerial(1, statuslog.StatusRevoked, now-9*hour) // the earlier date wins
	w.assertStatusOfSerial(2, statuslog.StatusValid, now-hour)
	w.assertStatusOfSerial(3, statuslog.StatusCancelled, now-2*hour)
	w.assertStatusOfSerial(4, statuslog.StatusRevoked, now-50*hour)
	w.assertStatusOfSerial(5, statuslog.StatusRevoked, now-3*hour)
	w.assertStatusOfSerial(9, statuslog.StatusSuspended, now-2*hour) // the authority's own hold is not lifted
	if again := w.importInPages(second, largePageSize); len(again.Events) != 0 {
		t.Errorf("the second again: %+v, want nothing", again.Events)
	}

	// removeFromCRL lifts, too; a hold can come back; an earlier date moves the date.
	third := w.signNextCRL(
		now,
		entryForSerial(2, certs.CertificateHold, now-8*hour),
		entryForSerial(3, certs.CessationOfOperation, now-6*hour),
	)
	w.importInPages(third, largePageSize)
	w.assertStatusOfSerial(2, statuslog.StatusSuspended, now-8*hour)
	w.assertStatusOfSerial(3, statuslog.StatusCancelled, now-6*hour)
	w.importInPages(
		w.signNextCRL(
			now,
			entryForSerial(2, certs.RemoveFromCRL, now-8*hour),
			entryForSerial(8, certs.RemoveFromCRL, now-8*hour),
		),
		largePageSize,
	)
	w.assertStatusOfSerial(2, statuslog.StatusValid, now)
	w.assertStatusOfSerial(8, 0, 0) // no status, because it was never on hold
}

// The revocations of certificates 1 to 4 become void (retracted after a compromise of the
// operator's key), which leaves their statuses in doubt. The CA's next CRL lists only 1, so 1 is
// revoked again and the CA's other certificates become valid. Certificate 2 is known to be the CA's
// from its earlier CRL, and 3 from an anchor's path.
func TestCRLSettlesDoubts(t *testing.T) {
	w := newWorld(t)
	w.anchors[0].Path = []*certs.Certificate{{SerialDER: serial(3)}}
	w.importInPages(
		w.signNextCRL(
			now-2*hour,
			entryForSerial(1, certs.KeyCompromise, now-3*hour),
			entryForSerial(2, certs.KeyCompromise, now-3*hour),
		),
		smallPageSize,
	)
	for _, n := range []int{3, 4} {
		subject := statuslog.CertificateSubject(w.ca.Subject(), serial(n))
		w.log.append(statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   subject,
			Status:    statuslog.StatusRevoked,
			Effective: now - 3*hour,
		})
	}

	for _, entries := range w.log.entries {
		entries[0].Void = entries[0].IsAdverse()
	}

	w.importInPages(w.signNextCRL(now-hour, entryForSerial(1, certs.KeyCompromise, now-3*hour)), smallPageSize)
	w.assertStatusOfSerial(1, statuslog.StatusRevoked, now-3*hour)
	w.assertStatusOfSerial(2, statuslog.StatusValid, now-hour)
	w.assertStatusOfSerial(3, statuslog.StatusValid, now-hour)
	w.assertStatusOfSerial(4, statuslog.StatusInDoubt, now-3*hour) // it may be another CA's
}

// Each partition of a CA's certificates has its own CRL numbers and holds.
func TestPartitionsHaveTheirOwnNumbersAndHolds(t *testing.T) {
	w := newWorld(t)
	signPartitionCRL := func(name byte, number int64, issuedAt trust.Time, entries ...certs.RevokedEntry) *certs.CRL {
		c := w.nextTemplate(issuedAt, entries...)
		c.Number = big.NewInt(number)
		c.ExtraExtensions = []pkix.Extension{{
			Id:       asn1.ObjectIdentifier{2, 5, 29, 28},
			Critical: true,
			Value:    []byte{0x30, 7, 0xa0, 5, 0xa0, 3, 0x86, 1, name},
		}}
		return w.signCRL(c)
	}

	w.importInPages(
		signPartitionCRL('a', 9, now-3*hour,
			entryForSerial(1, certs.CertificateHold, now-9*hour), entryForSerial(2, certs.Superseded, now-9*hour)),
		largePageSize,
	)
	hold := entryForSerial(3, certs.CertificateHold, now-9*hour)
	w.importInPages(signPartitionCRL('b', 3, now-3*hour, hold), largePageSize)
	w.importInPages(signPartitionCRL('b', 4, now-2*hour), largePageSize)
	w.assertStatusOfSerial(1, statuslog.StatusSuspended, now-9*hour)
	w.assertStatusOfSerial(2, statuslog.StatusSuperseded, now-9*hour)
	w.assertStatusOfSerial(3, statuslog.StatusValid, now-2*hour)
	if _, err := w.checkCRL(signPartitionCRL('a', 8, now)); err == nil {
		t.Error("a lower number of the same part is taken")
	}

	entries, _ := w.log.Events(statuslog.CRLAuthority, statuslog.KindCRL, statuslog.CRLSubject(w.ca, nil))
	if len(entries) != 0 {
		t.Errorf("%d events say that a list of all certificates was taken in", len(entries))
	}
}

// Each case starts after CRL 11, issued an hour ago, was imported. Only the police list its CA.
func TestCheckRefuses(t *testing.T) {
	for _, c := range []struct {
		name   string
		crl    func(*world) *certs.CRL
		caller string
		code   trust.RefusalCode
	}{
		{"the next one", func(w *world) *certs.CRL { return w.signNextCRL(now) }, police, ""},
		{
			"another authority's",
			func(w *world) *certs.CRL { return w.signNextCRL(now) },
			otherAuthority,
			trust.UnknownAuthority,
		},
		{
			"of a CA that nobody lists",
			func(w *world) *certs.CRL {
				foreign := newWorld(w.t)
				foreign.ca, foreign.key = newCA(w.t, "Foreign CA")
				return foreign.signNextCRL(now)
			},
			police,
			trust.UnknownAuthority,
		},
		{
			"signed with another key",
			func(w *world) *certs.CRL {
				impostor := newWorld(w.t) // a CA of the same name with another key
				return impostor.signNextCRL(now)
			},
			police,
			trust.BadSignature,
		},
		{
			"from the future",
			func(w *world) *certs.CRL { return w.signNextCRL(now.Add(skew) + 1) },
			police,
			trust.FromFuture,
		},
		{"expired", func(w *world) *certs.CRL {
			c := w.nextTemplate(now - hour)
			c.NextUpdate = now
			return w.signCRL(c)
		}, police, trust.Expired},
		{"issued before the CA was valid", func(w *world) *certs.CRL {
			c := w.nextTemplate(w.ca.NotBefore - hour)
			return w.signCRL(c)
		}, police, trust.BadSignature},
		{"a lower number", func(w *world) *certs.CRL {
			c := w.nextTemplate(now)
			c.Number = big.NewInt(10)
			return w.signCRL(c)
		}, police, trust.Rollback},
		{
			"an earlier time",
			func(w *world) *certs.CRL { return w.signNextCRL(now - 2*hour) },
			police,
			trust.Rollback,
		},
		{"the same number, other content", func(w *world) *certs.CRL {
			c := w.nextTemplate(now-hour, entryForSerial(1, certs.Superseded, now-9*hour))
			c.Number = big.NewInt(11)
			return w.signCRL(c)
		}, police, trust.Equivocation},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.lastCRLNumber = 10
			w.importInPages(w.signNextCRL(now-hour), smallPageSize)

			_, err := revocation.Check(c.crl(w), &national.Document{}, w.anchors, c.caller, w.log, now, skew)
			r, refused := trust.AsRefusal(err)
			if (c.code == "" && err != nil) || (c.code != "" && (!refused || r.Code != c.code)) {
				t.Errorf("Check = %v, want code %q", err, c.code)
			}
		})
	}
}

func TestUnreadableLog(t *testing.T) {
	w := newWorld(t)
	c := w.signNextCRL(now, entryForSerial(1, certs.Superseded, now))
	checked, err := w.checkCRL(c)
	if err != nil {
		t.Fatal(err)
	}

	w.log.readErr = errors.New("broken")
	if _, err := w.checkCRL(c); !errors.Is(err, w.log.readErr) {
		t.Errorf("Check = %v, want the log's error", err)
	}

	if _, err := checked.Plan(w.log, 1); !errors.Is(err, w.log.readErr) {
		t.Errorf("Plan = %v, want the log's error", err)
	}
}

// Importing random CRLs whole, in pages, or with interruptions gives the same statuses, which are
// consistent with the CRLs.
func TestPagedAndInterruptedImports(t *testing.T) {
	reasons := []certs.Reason{
		certs.Unspecified, certs.KeyCompromise, certs.Superseded, certs.CessationOfOperation,
		certs.CertificateHold, certs.CertificateHold, certs.PrivilegeWithdrawn, certs.RemoveFromCRL,
	}
	for seed := range uint64(30) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			random := mathrand.New(mathrand.NewPCG(seed, 1))
			whole := newWorld(t)
			pages := *whole
			pages.log = newFakeLog()
			var onHold, final [12]bool
			for n := range 6 {
				issuedAt := now - hour*trust.Time(20-n)
				var entries []certs.RevokedEntry
				for i := range onHold {
					onHold[i] = false
					if random.IntN(2) == 0 {
						continue
					}

					reason := reasons[random.IntN(len(reasons))]
					e := entryForSerial(i, reason, issuedAt-trust.Time(random.IntN(30))*hour)
					onHold[i] = e.Reason == certs.CertificateHold
					final[i] = final[i] || (!onHold[i] && e.Reason != certs.RemoveFromCRL)
					entries = append(entries, e)
				}

				c := whole.signNextCRL(issuedAt, entries...)
				whole.importInPages(c, 1000)
				if checked, err := pages.checkCRL(c); err != nil {
					t.Fatal(err)
				} else if p, err := checked.Plan(pages.log, 5); err != nil {
					t.Fatal(err)
				} else { // a partial import before a crash
					pages.log.append(p.Events[:random.IntN(len(p.Events)+1)]...)
				}

				pages.importInPages(c, 1+random.IntN(3))
				for i := range onHold {
					a := whole.certState(i)
					b := pages.certState(i)
					if a.Status != b.Status || a.Since != b.Since {
						t.Fatalf("seed %d, CRL %d, certificate %d: whole %s since %s, in pages %s since %s",
							seed, n, i, a.Status, a.Since, b.Status, b.Since)
					}

					if a.IsFinal != final[i] || (!final[i] && onHold[i] != (a.Status == statuslog.StatusSuspended)) {
						t.Fatalf("seed %d, CRL %d, certificate %d: %s, want final %v or held %v",
							seed, n, i, a.Status, final[i], onHold[i])
					}
				}
			}
		})
	}
}

// The events of a plan can be signed for any CRL content.
func TestEventsFitBatches(t *testing.T) {
	w := newWorld(t)
	odd := entryForSerial(2, certs.KeyCompromise, now-hour)
	odd.InvalidityDate = 1
	var entries []certs.RevokedEntry
	for i := range 4100 {
		entries = append(entries, entryForSerial(i+3, certs.AACompromise, now-hour))
	}

	template := w.nextTemplate(now, append(entries, odd, entryForSerial(1, certs.Superseded, 0))...)
	template.Number = new(big.Int).Lsh(big.NewInt(1), 158)
	p := w.importInPages(w.signCRL(template), 1<<20)
	if len(p.Events) != 4103 {
		t.Fatalf("%d events, want 4103", len(p.Events))
	}

	for batch := range slices.Chunk(p.Events, statuslog.MaxEvents) {
		b := statuslog.Batch{
			Province:  "310000",
			Authority: statuslog.CRLAuthority,
			Operator:  true,
			Number:    1,
			Time:      now,
			Events:    batch,
		}
		signed, err := b.Sign(w.key)
		if err != nil || len(signed) > statuslog.MaxBatchBytes {
			t.Fatalf("signing %d events: %d bytes, %v", len(batch), len(signed), err)
		}
	}
}

// A CA first gives no reason, and then learns of a theft. The log must show that, and only once.
func TestTheftFollowsNoReason(t *testing.T) {
	w := newWorld(t)
	subject := statuslog.CertificateSubject(w.ca.Subject(), serial(1))
	for i, step := range []struct {
		reason certs.Reason
		events int
	}{
		{certs.Unspecified, 1},
		{certs.Unspecified, 1},
		{certs.KeyCompromise, 2},
		{certs.KeyCompromise, 2},
		{certs.Unspecified, 2},
	} {
		at := now - hour + trust.Time(i)
		w.importInPages(w.signNextCRL(at, entryForSerial(1, step.reason, at)), smallPageSize)
		w.assertStatusOfSerial(1, statuslog.StatusRevoked, now-hour)

		entries := w.log.entries[subject]
		got := revocation.IsRevokedWithoutReason(entries)
		if len(entries) != step.events {
			t.Errorf("CRL %d: the log has %d events, want %d", i, len(entries), step.events)
		}

		if got != (step.events == 1) {
			t.Errorf("CRL %d: IsRevokedWithoutReason() = %t, want %t", i, got, step.events == 1)
		}
	}
}
