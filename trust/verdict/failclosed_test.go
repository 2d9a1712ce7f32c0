package verdict_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A log or a list that cannot be read must hide no evidence against a credential.

var failClosedRows = []row{
	{"the delta CRLs are unreadable", func(w *world) {
		deltaUntil(now)(w)
		w.breakLog(shanghai, statuslog.KindCRL, statuslog.DeltaCRLSubject(statuslog.CRLSubject(keys().root, nil)))
	}, verdict.Indeterminate, codes{verdict.StatusUnavailable}},
	{"the status of a lower version is unreadable", func(w *world) {
		w.lists[shanghai].SubjectKeyDigest = one.Digest()
		w.q.SubjectKeys = heldKeys{one}
		w.c.Identifier = secondVersion
		w.breakLog(shanghai, statuslog.KindCredential, one.Subject(licenceID))
	}, verdict.Indeterminate, codes{verdict.StatusUnavailable}},
	{"the home is unknown, and a province has too many entries", func(w *world) {
		for i := range 128 {
			double(w, fmt.Sprintf("z%03d", i), police)
		}

		unplaced := string(must(identifier.MakeUSCC("11", "990000", "00000001"))) // of no province
		twin(w).Authority = unplaced
		w.c.Province = ""
		w.c.Authority = ""
		w.c.Anchor = ""
	}, verdict.Indeterminate, codes{verdict.TooManyCandidates}},
}

// An interceptedLog calls before ahead of each lookup, which fails if before does.
type interceptedLog struct {
	*logs
	before func(authority string) error
}

func (l interceptedLog) Events(
	p trust.Province,
	authority string,
	k statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	if err := l.before(authority); err != nil {
		return nil, err
	}

	return l.logs.Events(p, authority, k, s)
}

// "Platforms" in docs/formats/signed-values.md: all authorities are tried if the log cannot tell
// which of them have events.
func TestPlatformWithoutALookupAcrossAuthorities(t *testing.T) {
	w := newPlatform(t, 6)
	view := w.view()
	issuer := tenant(5)
	other := tenant(4)
	log := interceptedLog{&w.log, func(authority string) error {
		if authority == "" {
			return errors.New("reading the disk")
		}

		return nil
	}}

	stated := platformOFD(w, identifierOf(issuer))
	numbered := platformOFD(w, "L-1")
	bare := pdftest.Seal(t, pdftest.Document(), asPatent(w)).Data
	reportsTheft := func(w *world) { w.say(shanghai, other, 8, certificateEvent(keys().police)) }
	registeredAndRevoked := func(w *world) {
		w.say(shanghai, issuer, 7, w.issuance(issued))
		w.say(shanghai, other, 8, statuslog.Event{
			Subject:   fileKey.Subject("L-1"),
			Status:    statuslog.StatusRevoked,
			Effective: now - day,
		})
	}
	affirmedAndRevoked := steps(affirms(issuer, rangeOf(bare)), states(other, rangeOf(bare), statuslog.StatusRevoked))

	for _, c := range []struct {
		name   string
		file   []byte
		change change
		result verdict.Result
		codes  codes
	}{
		{"no event", stated, steps(), verdict.Valid, nil},
		{"another reports a theft", stated, reportsTheft, verdict.Indeterminate, codes{verdict.KeyInDoubt}},
		{"a revoked licence", numbered, registeredAndRevoked, verdict.Indeterminate, codes{verdict.IssuersDisagree}},
		{"a revoked file", bare, affirmedAndRevoked, verdict.Indeterminate, codes{verdict.IssuersDisagree}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := w.forSubtest(t)
			clear(w.log.entries)
			w.c = must(formats.Read(string(c.file), nil))
			c.change(w)

			v := verdict.Judge(view, log, w.c, w.q)
			lacks := func(f verdict.Finding) bool { return !v.HasFinding(f) }
			if v.Result != c.result || slices.ContainsFunc(c.codes, lacks) {
				t.Errorf("Judge() = %s %v, want %s %v", v.Result, findingsOf(v), c.result, c.codes)
			}
		})
	}
}

func TestListThatIsFoundCorruptDuringTheSteps(t *testing.T) {
	w := newWorld(t)
	view := w.view()
	p := view.Provinces[shanghai]
	raw := p.List.ReadRaw()
	var damage error
	source := list.Source{Read: func() ([]byte, error) { return raw, damage }}
	p.List = list.NewIndexed(source, &p.List.Summary, &p.List.Findings, view.National.Roots)
	if v := verdict.Judge(view, &w.log, w.c, w.q); v.Result != verdict.Valid {
		t.Fatalf("Judge() before the corruption = %s %v, want valid", v.Result, findingsOf(v))
	}

	// The log is first read after the signer has been found.
	log := interceptedLog{&w.log, func(string) error {
		damage = errors.New("reading the disk")
		p.List.ReadRaw()
		return nil
	}}

	v := verdict.Judge(view, log, w.c, w.q)
	if v.Result != verdict.Indeterminate || !v.HasFinding(verdict.TrustListUnavailable) {
		t.Errorf("Judge() = %s %v, want indeterminate with %s", v.Result, findingsOf(v), verdict.TrustListUnavailable)
	}
}

func TestUnlistedSignerWithAnUnreadableLog(t *testing.T) {
	w := newWorld(t)
	w.codeOfNewKey(shanghai, police)
	w.breakLog(shanghai, statuslog.KindCredential, credentialSubject())
	if v := w.judge(); v.Result != verdict.Indeterminate || !v.HasFinding(verdict.StatusUnavailable) {
		t.Errorf("Judge() = %s %v, want indeterminate with %s", v.Result, findingsOf(v), verdict.StatusUnavailable)
	}
}

func TestRecordWithoutACompleteLog(t *testing.T) {
	w := newWorld(t)
	w.adjust = func(v *registry.View) { v.Provinces[shanghai].Head = nil }
	view := w.view()
	got, err := verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], verdict.StoreRecord{}, w.q)
	if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != trust.NotReady {
		t.Errorf("JudgeRecord() = %+v, %v, want the refusal %s", got, err, trust.NotReady)
	}
}
