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

var failClosedRows = []verdictCase{
	{"the delta CRLs are unreadable", func(w *world) {
		withDeltaCRLUntil(now)(w)
		w.failLogReads(shanghai, statuslog.KindCRL, statuslog.DeltaCRLSubject(statuslog.CRLSubject(keys().root, nil)))
	}, verdict.Indeterminate, findingList{verdict.StatusUnavailable}},
	{"the status of a lower version is unreadable", func(w *world) {
		w.lists[shanghai].SubjectKeyDigest = subjectKey1.Digest()
		w.input.SubjectKeys = subjectKeySet{subjectKey1}
		w.cred.Identifier = secondVersionID
		w.failLogReads(shanghai, statuslog.KindCredential, subjectKey1.Subject(licenceID))
	}, verdict.Indeterminate, findingList{verdict.StatusUnavailable}},
	{"the home is unknown, and a province has too many entries", func(w *world) {
		for i := range 128 {
			listPoliceCertAgain(w, fmt.Sprintf("z%03d", i), police)
		}

		unplaced := string(must(identifier.MakeUSCC("11", "990000", "00000001"))) // of no province
		listPoliceCertInZhejiang(w).Authority = unplaced
		w.cred.Province = ""
		w.cred.Authority = ""
		w.cred.Anchor = ""
	}, verdict.Indeterminate, findingList{verdict.TooManyCandidates}},
}

// An interceptedLog calls beforeLookup before each lookup, and returns its error if it fails.
type interceptedLog struct {
	*fakeLog
	beforeLookup func(authority string) error
}

func (l interceptedLog) Events(
	p trust.Province,
	authority string,
	k statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	if err := l.beforeLookup(authority); err != nil {
		return nil, err
	}

	return l.fakeLog.Events(p, authority, k, s)
}

// Six authorities share one sealing certificate, and the log fails every lookup that names no
// authority. Judge must then ask for each authority in turn, and so still finds a theft or a
// revocation that a second authority has reported. See "Platforms" in
// docs/formats/signed-values.md.
func TestPlatformWithoutALookupAcrossAuthorities(t *testing.T) {
	w := newPlatformWorld(t, 6)
	view := w.view()
	issuer := tenantCode(5)
	other := tenantCode(4)
	log := interceptedLog{&w.log, func(authority string) error {
		if authority == "" {
			return errors.New("reading the disk")
		}

		return nil
	}}

	withAuthority := sealPlatformOFD(w, licenceIDOf(issuer))
	withoutAuthority := sealPlatformOFD(w, "L-1")
	bare := pdftest.Seal(t, pdftest.Document(), policeSealSignature(w)).Data
	reportsTheft := func(w *world) { w.logEvent(shanghai, other, 8, certRevocationEvent(keys().police)) }
	registeredAndRevoked := func(w *world) {
		w.logEvent(shanghai, issuer, 7, w.issuanceEvent(issuedAt))
		w.logEvent(shanghai, other, 8, statuslog.Event{
			Subject:   fileKey.Subject("L-1"),
			Status:    statuslog.StatusRevoked,
			Effective: now - day,
		})
	}
	affirmedAndRevoked := inOrder(
		withAffirmation(issuer, lastRangeDigest(bare)),
		withFileStatus(other, lastRangeDigest(bare), statuslog.StatusRevoked),
	)

	for _, c := range []struct {
		name     string
		file     []byte
		change   worldChange
		result   verdict.Result
		findings findingList
	}{
		{"no event", withAuthority, noChange, verdict.Valid, nil},
		{
			"another reports a theft",
			withAuthority,
			reportsTheft,
			verdict.Indeterminate,
			findingList{verdict.KeyInDoubt},
		},
		{
			"a revoked licence",
			withoutAuthority,
			registeredAndRevoked,
			verdict.Indeterminate,
			findingList{verdict.IssuersDisagree},
		},
		{"a revoked file", bare, affirmedAndRevoked, verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := w.forSubtest(t)
			clear(w.log.entries)
			w.cred = must(formats.Read(string(c.file), nil))
			c.change(w)

			v := verdict.Judge(view, log, w.cred, w.input)
			isMissing := func(f verdict.Finding) bool { return !v.HasFinding(f) }
			if v.Result != c.result || slices.ContainsFunc(c.findings, isMissing) {
				t.Errorf("Judge() = %s %v, want %s %v", v.Result, findingsOf(v), c.result, c.findings)
			}
		})
	}
}

// If the stored trust list becomes unreadable in the middle of a verification, an otherwise valid
// credential is indeterminate.
func TestListThatIsFoundCorruptDuringTheSteps(t *testing.T) {
	w := newWorld(t)
	view := w.view()
	p := view.Provinces[shanghai]
	raw := p.List.ReadRaw()
	var readErr error
	source := list.Source{Read: func() ([]byte, error) { return raw, readErr }}
	p.List = list.NewIndexed(source, &p.List.Summary, &p.List.Findings, view.National.Roots)
	if v := verdict.Judge(view, &w.log, w.cred, w.input); v.Result != verdict.Valid {
		t.Fatalf("Judge() before the corruption = %s %v, want valid", v.Result, findingsOf(v))
	}

	// The log is first read after the signer has been found.
	log := interceptedLog{&w.log, func(string) error {
		readErr = errors.New("reading the disk")
		p.List.ReadRaw() // the list remembers the failed read
		return nil
	}}

	v := verdict.Judge(view, log, w.cred, w.input)
	if v.Result != verdict.Indeterminate || !v.HasFinding(verdict.TrustListUnavailable) {
		t.Errorf("Judge() = %s %v, want indeterminate with %s", v.Result, findingsOf(v), verdict.TrustListUnavailable)
	}
}

// The unreadable part of a different province's list may have had evidence about the signer.
func TestCorruptListOfADifferentProvince(t *testing.T) {
	w := newWorld(t)
	view := w.view()
	for code, p := range view.Provinces {
		if code == shanghai || p.List == nil {
			continue
		}

		source := list.Source{Read: func() ([]byte, error) { return nil, errors.New("a block is missing") }}
		p.List = list.NewIndexed(source, &p.List.Summary, &p.List.Findings, view.National.Roots)
		p.List.ReadRaw() // the list remembers the failed read
	}

	v := verdict.Judge(view, &w.log, w.cred, w.input)
	if v.Result != verdict.Indeterminate || !v.HasFinding(verdict.TrustListUnavailable) {
		t.Errorf("Judge() = %s %v, want indeterminate with %s", v.Result, findingsOf(v), verdict.TrustListUnavailable)
	}
}

func TestUnlistedSignerWithAnUnreadableLog(t *testing.T) {
	w := newWorld(t)
	w.useCodeOfUnlistedKey(shanghai, police)
	w.failLogReads(shanghai, statuslog.KindCredential, credentialSubject())
	if v := w.judge(); v.Result != verdict.Indeterminate || !v.HasFinding(verdict.StatusUnavailable) {
		t.Errorf("Judge() = %s %v, want indeterminate with %s", v.Result, findingsOf(v), verdict.StatusUnavailable)
	}
}

func TestRecordWithoutACompleteLog(t *testing.T) {
	w := newWorld(t)
	w.adjustView = func(v *registry.View) { v.Provinces[shanghai].Head = nil }
	view := w.view()
	got, err := verdict.JudgeRecord(view, &w.log, view.Provinces[shanghai], verdict.StoreRecord{}, w.input)
	if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != trust.NotReady {
		t.Errorf("JudgeRecord() = %+v, %v, want the refusal %s", got, err, trust.NotReady)
	}
}
