package verdict_test

import (
	"bytes"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// makeAnchorUnreadable simulates findings from a release with a more tolerant parser. It keeps the
// findings of Shanghai's list, but marks one certificate as X.509 v1, which cannot have extensions.
func (w *world) makeAnchorUnreadable(id string) {
	w.adjustView = func(view *registry.View) {
		l := *w.lists[shanghai]
		l.Anchors = slices.Clone(l.Anchors)
		a := &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == id })]
		a.Certificate = bytes.Replace(a.Certificate, []byte{0xa0, 3, 2, 1, 2}, []byte{0xa0, 3, 2, 1, 0}, 1)

		doc := must(list.Read(must(l.Sign(keys().listKey[0]))))
		source := list.Source{Read: func() ([]byte, error) { return doc.Raw, nil }}
		p := view.Provinces[shanghai]
		p.List = list.NewIndexed(source, doc.Summary(), &p.List.Findings, view.National.Roots)
	}
}

var unreadableAnchorRows = []verdictCase{{
	"the issuer's certificate",
	func(w *world) { w.makeAnchorUnreadable("police") },
	verdict.Indeterminate,
	findingList{verdict.AnchorUnreadable},
}}

// An anchor whose certificate cannot be parsed makes only the verdicts that depend on it
// indeterminate, and hides no withdrawal or theft.
func TestUnreadableAnchor(t *testing.T) {
	k := keys()
	withdraw := func(a *list.Anchor) {
		a.History = []list.Period{{Status: list.Granted, Since: grantedAt}}
		a.Status = list.Withdrawn
		a.Since = issuedAt - day
	}
	reportTheft := func(a *list.Anchor) {
		a.CompromisedSince = issuedAt - day
		a.LastTrustedIndex = new(uint64(0))
	}
	certifyPoliceKeyBelowCA := func() []byte {
		template := certs.Template{CommonName: "police", NotBefore: certStart, NotAfter: certEnd}
		return must(certs.Issue(rand.Reader, template, k.policeKey.Public(), k.ca, k.caKey))
	}
	listPoliceKeyAsSecond := func(w *world) *list.Anchor {
		second := w.anchor(shanghai, "second")
		second.Certificate = certifyPoliceKeyBelowCA()
		return second
	}

	// The credential is from the anchor "police", unless a case replaces it.
	for _, test := range []struct {
		name, unreadableAnchor string
		setUp                  func(*world)
		wantResult             verdict.Result
		wantFinding            verdict.Finding
	}{
		{"an unrelated authority", "second", func(*world) {}, verdict.Valid, ""},
		{"an unrelated CA", "ca", func(*world) {}, verdict.Valid, ""},
		{
			"the issuer of a type whose issuers are all listed", "police",
			func(w *world) { w.lists[shanghai].CompleteTypes = []string{residence} },
			verdict.Indeterminate, verdict.AnchorUnreadable,
		},
		{
			"the CA above the issuer", "ca",
			func(w *world) { w.policeAnchor().Certificate = certifyPoliceKeyBelowCA() },
			verdict.Indeterminate, verdict.AnchorUnreadable,
		},
		{
			"the CA of a carried certificate", "ca",
			func(w *world) { w.useCodeWithChain(k.leaf) },
			verdict.Indeterminate, verdict.AnchorUnreadable,
		},
		{
			"a withdrawn issuer", "police",
			func(w *world) { withdraw(w.policeAnchor()) },
			verdict.Invalid, verdict.AnchorWithdrawn,
		},
		{
			"an issuer whose key was stolen", "police",
			func(w *world) { reportTheft(w.policeAnchor()) },
			verdict.Invalid, verdict.KeyCompromised,
		},
		{
			"a second certificate for the issuer's key", "second",
			func(w *world) { listPoliceKeyAsSecond(w) },
			verdict.Indeterminate, verdict.AnchorUnreadable,
		},
		{
			"a second certificate that reports the theft of the issuer's key", "second",
			func(w *world) { reportTheft(listPoliceKeyAsSecond(w)) },
			verdict.Invalid, verdict.KeyCompromised,
		},
		{
			"the CA above a second certificate that reports the theft", "ca",
			func(w *world) { reportTheft(listPoliceKeyAsSecond(w)) },
			verdict.Invalid, verdict.KeyCompromised,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			test.setUp(w)
			w.makeAnchorUnreadable(test.unreadableAnchor)
			view := w.view()

			v := verdict.Judge(view, &w.log, w.cred, w.input)
			assertVerdictInvariants(t, v)
			if v.Result != test.wantResult {
				t.Errorf("Judge() = %s with %v, want %s", v.Result, v.Reasons, test.wantResult)
			}

			if test.wantFinding != "" && !v.HasFinding(test.wantFinding) {
				t.Errorf("Judge() has the reasons %v, want %s", v.Reasons, test.wantFinding)
			}

			trustList := view.Provinces[shanghai].List
			if _, err := trustList.LoadAll().CompareWith(trustList); err != nil {
				t.Errorf("CompareWith() = %v, want that a new list can still replace this one", err)
			}
		})
	}
}

func assertResultWithUnreadableAnchor(t *testing.T, w *world, anchorID string, want verdict.Result) {
	t.Helper()
	w.makeAnchorUnreadable(anchorID)
	v := verdict.Judge(w.view(), &w.log, w.cred, w.input)
	assertVerdictInvariants(t, v)
	if v.Result != want {
		t.Errorf("Judge() = %s with %v, want %s", v.Result, v.Reasons, want)
	}
}

// The anchor of a party to a sealed file has a certificate that cannot be parsed. The file is never
// valid, and an earlier withdrawal or a theft still makes it invalid.
func TestUnreadableAnchorOfAnotherParty(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*list.Anchor)
		want   verdict.Result
	}{
		"granted":           {func(*list.Anchor) {}, verdict.Indeterminate},
		"withdrawn earlier": {func(a *list.Anchor) { withdraw(a, issuedAt-day) }, verdict.Invalid},
		"withdrawn later":   {func(a *list.Anchor) { withdraw(a, issuedAt+day) }, verdict.Indeterminate},
		"stolen":            {markKeyStolen, verdict.Invalid},
	} {
		for _, partyName := range []string{"maker", "co-signer", "original's signer"} {
			t.Run(name+"/"+partyName, func(t *testing.T) {
				w := newWorld(t)
				partyAnchor := allParties[partyName].setUp(w)
				test.change(partyAnchor)
				assertResultWithUnreadableAnchor(t, w, partyAnchor.ID, test.want)
			})
		}
	}
}

// An OFD has a timestamp from 20 s before its stated time of issue, and the certificate of the
// timestamp authority's anchor cannot be parsed. The file is indeterminate, unless its issuer's key
// was stolen or was withdrawn before both times.
func TestUnreadableTimestamperHidesNoFailure(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*world)
		want   verdict.Result
	}{
		"granted issuer":   {func(*world) {}, verdict.Indeterminate},
		"stolen key":       {func(w *world) { markKeyStolen(w.policeAnchor()) }, verdict.Invalid},
		"withdrawn issuer": {func(w *world) { withdraw(w.policeAnchor(), issuedAt-day) }, verdict.Invalid},
		"withdrawn between the timestamp and the stated time": {
			func(w *world) { withdraw(w.policeAnchor(), issuedAt-10) }, verdict.Indeterminate,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			withTimestampedOFD(issuedAt-20, defaultStamp)(w)
			test.change(w)
			assertResultWithUnreadableAnchor(t, w, "stamper", test.want)
		})
	}
}
