package verdict_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// listAlso adds an anchor of the library to Shanghai's list.
func (w *world) listAlso(certificate []byte) *list.Anchor {
	a := anchor("zz", library, certificate)
	a.Formats = []string{ofd.Format, pdf.Format}
	a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
	return w.anchor(shanghai, "zz")
}

// recertified returns another certificate of a key, from the root.
func recertified(key *sm2sig.PrivateKey, code string) []byte {
	return certify("again", key, keys().root, keys().rootKey, func(t *certs.Template) { t.OrganizationCode = code }).Raw
}

// A party is a key that takes part in a sealed document. make builds the document and returns the
// party's anchor.
type party struct {
	make func(*world) *list.Anchor
	key  func() *sm2sig.PrivateKey
	bad  verdict.Finding // if the key could not sign
}

var allParties = map[string]party{
	"issuer": {func(w *world) *list.Anchor {
		w.sealed(plain)
		return w.police()
	}, func() *sm2sig.PrivateKey { return keys().policeKey }, ""},
	"maker": {func(w *world) *list.Anchor {
		w.sealed(func(x *sealing) { x.seal.CreatedAt = issued })
		return w.anchor(shanghai, "second")
	}, func() *sm2sig.PrivateKey { return keys().secondKey }, verdict.SealMakerRevoked},
	"co-signer": {func(w *world) *list.Anchor {
		withLibrarySeal(true, 0)(w)
		return w.anchor(shanghai, "the-library")
	},
		func() *sm2sig.PrivateKey { return keys().harbourKey }, verdict.OtherSignatureRevoked},
	"timestamp authority": {func(w *world) *list.Anchor {
		stampedAt(issued, plainStamp)(w)
		return w.anchor(shanghai, "stamper")
	},
		func() *sm2sig.PrivateKey { return keys().harbourKey }, verdict.TimestampIgnored},
	"original's signer": {func(w *world) *list.Anchor {
		w.sealed(plain)
		k := keys()
		seal := ofdtest.Seal{
			Version:   4,
			CreatedAt: grant,
			NotBefore: grant,
			NotAfter:  end,
			Signers:   [][]byte{k.leaf},
			Maker:     ofdtest.Identity{Certificate: holderOf(k.second), Key: k.secondKey},
		}
		by := copies.Sealer{
			Key:             k.leafKey,
			Certificate:     k.leaf,
			Seal:            seal.Make(w.t),
			OriginalSigners: []*certs.Certificate{holderOf(k.police)},
		}
		w.c = must(ofd.Read(must(copies.Make(w.file, copies.Options{Cause: "入学", Now: now}, by)), nil))
		return w.police()
	}, func() *sm2sig.PrivateKey { return keys().policeKey }, ""},
}

func TestOneRuleForEveryKey(t *testing.T) {
	revoke := func(w *world, by string, der []byte) { w.say(shanghai, by, 0, revokedLongAgo(der)) }
	for name, row := range map[string]struct {
		change func(*world, *list.Anchor, party)
		want   verdict.Result
	}{
		"sound":            {func(*world, *list.Anchor, party) {}, verdict.Valid},
		"withdrawn before": {func(_ *world, a *list.Anchor, _ party) { withdraw(a, issued-day) }, verdict.Invalid},
		"withdrawn later":  {func(_ *world, a *list.Anchor, _ party) { withdraw(a, issued+day) }, verdict.Valid},
		"stolen":           {func(_ *world, a *list.Anchor, _ party) { stolen(a) }, verdict.Invalid},
		"revoked by a CRL": {
			func(w *world, a *list.Anchor, _ party) { revoke(w, statuslog.CRLAuthority, a.Certificate) },
			verdict.Invalid,
		},
		"revoked by its own": {
			func(w *world, a *list.Anchor, _ party) { revoke(w, a.Authority, a.Certificate) },
			verdict.Invalid,
		},
		"revoked by the root": {func(w *world, a *list.Anchor, _ party) {
			w.rootRevokes(holderOf(a.Certificate), certs.Superseded, grant)
		}, verdict.Invalid},
		"its CRL never arrived": {
			func(_ *world, a *list.Anchor, _ party) { a.CRLs = []string{crlAddress} },
			verdict.Indeterminate,
		},
		"stolen under another certificate, role and authority": {func(w *world, _ *list.Anchor, p party) {
			a := w.listAlso(recertified(p.key(), ""))
			a.Roles = []list.Role{list.RoleTimestamp}
			a.CredentialTypes = []string{}
			stolen(a)
		}, verdict.Invalid},
		"stolen in an entry that nodes reject": {func(w *world, a *list.Anchor, _ party) {
			other := w.listAlso(a.Certificate)
			w.refuse(other)
			stolen(other)
		}, verdict.Invalid},
		"another certificate of the key is revoked": {func(w *world, _ *list.Anchor, p party) {
			a := w.listAlso(recertified(p.key(), ""))
			a.Roles = []list.Role{list.RoleTimestamp}
			a.CredentialTypes = []string{}
			revoke(w, statuslog.CRLAuthority, a.Certificate)
		}, verdict.Indeterminate},
	} {
		for who, p := range allParties {
			t.Run(name+"/"+who, func(t *testing.T) {
				w := newWorld(t)
				row.change(w, p.make(w), p)
				v := w.judge()
				want := row.want
				if p.bad == verdict.TimestampIgnored { // anybody can remove a stamp, so a bad one harms nothing
					if v.Result != verdict.Valid || v.HasFinding(verdict.Timestamped) != (want == verdict.Valid) {
						t.Errorf("verdict = %s %v, want valid, and the stamp to count: %v",
							v.Result, findingsOf(v), want == verdict.Valid)
					}
				} else if v.Result != want || (want == verdict.Invalid && p.bad != "" && !v.HasFinding(p.bad)) {
					t.Errorf("verdict = %s %v, want %s", v.Result, findingsOf(v), want)
				}
			})
		}
	}
}

// sharedPDF is a PDF under a certificate that the police and the library list, or the police and
// the harbour. Its authorities make these statements about it.
func sharedPDF(other string, statements map[string]statuslog.Status, then ...change) change {
	return func(w *world) {
		shownPDF(0, asIssued)(w)
		if other == harbour {
			w.alsoInZhejiang(ofdtest.Identity{Certificate: holderOf(keys().police)})
		} else {
			w.listAlso(keys().police)
		}

		for by, status := range statements {
			if status == statuslog.StatusValid {
				affirms(by, rangeOf(w.file))(w)
			} else {
				states(by, rangeOf(w.file), status)(w)
			}
		}

		steps(then...)(w)
	}
}

// underVendor is an affirmed PDF of the police, under the certificate of a company in Zhejiang.
func underVendor(w *world) {
	k := keys()
	by := ofdtest.Identity{
		Certificate: holderOf(recertified(k.leafKey, string(must(identifier.MakeUSCC("91", "330108", "00000007"))))),
		Key:         k.leafKey,
	}
	w.pdfWorld()
	w.police().Certificate = by.Certificate.Raw
	w.file = pdftest.Seal(w.t, pdftest.Document(), messageBy(by)).Data
	w.c = must(pdf.Read(w.file, nil))
	affirms(police, rangeOf(w.file))(w)
}

// underAnotherCA returns a signer with the police's code, under a CA of the root that no list has.
func underAnotherCA() ofdtest.Identity {
	k := keys()
	ca := certify("another licensed CA", k.subCAKey, k.root, k.rootKey, authorityOf(begin, end, -1))
	return ofdtest.Identity{
		Certificate: certify("police", k.leafKey, ca, k.subCAKey, func(*certs.Template) {}),
		Key:         k.leafKey,
	}
}

// namingCRL returns a certificate of the leaf's key that names a CRL which no anchor has.
func namingCRL() []byte {
	k := keys()
	return certify("leaf", k.leafKey, k.ca, k.caKey, func(t *certs.Template) {
		t.CRLAddresses = []string{"ldap://ca.example/cn=crl37"}
	}).Raw
}

func signedAt(at trust.Time) change {
	return func(w *world) { w.sealed(func(x *sealing) { x.at = at }) }
}

func policeUntil(until trust.Time) change {
	return func(w *world) { w.police().Certificate = validity(begin, until) }
}

var keyRows = func() []row {
	type said = map[string]statuslog.Status
	const (
		affirmed = statuslog.StatusValid
		revoked  = statuslog.StatusRevoked
		zone     = credential.TimeZoneSkew
	)
	disagree := codes{verdict.IssuersDisagree}
	unclear := codes{verdict.TimeZoneUnclear}
	revokeFile := func(w *world) { states(police, rangeOf(w.file), revoked)(w) }
	return []row{
		sealRow(
			"a stolen key, in the name of its second authority",
			verdict.Invalid,
			codes{verdict.KeyCompromised},
			func(w *world) {
				w.paper(library, ofdtest.Identity{})
				w.listAlso(keys().police)
				withdraw(w.police(), issued-day)
				stolen(w.police())
			},
		),
		sealRow(
			"a shared key that the other authority has revoked",
			verdict.Indeterminate,
			codes{verdict.KeyInDoubt},
			sealedPlainly,
			func(w *world) {
				w.listAlso(keys().police)
				w.say(shanghai, library, 0, revokedLongAgo(keys().police))
			},
		),
		sealRow(
			"a shared key that the other authority no longer uses",
			verdict.Valid,
			nil,
			sealedPlainly,
			func(w *world) {
				withdraw(w.listAlso(keys().police), grant+1)
				e := revokedLongAgo(keys().police)
				e.Status = statuslog.StatusCancelled
				w.say(shanghai, library, 0, e)
			},
		),
		{"a CA's key that is stolen in another authority's entry", func(w *world) {
			w.carry(keys().leaf)
			stolen(w.listAlso(keys().ca.Raw))
		},
			verdict.Invalid, codes{verdict.KeyCompromised}},
		{"the same above a certificate that is listed itself", func(w *world) {
			w.police().Certificate = certify("police",
				keys().policeKey, keys().ca, keys().caKey, func(t *certs.Template) { t.OrganizationCode = "" }).Raw
			stolen(w.anchor(shanghai, "ca"))
		}, verdict.Valid, nil},
		{"the same, and the CA's entry names its subject", func(w *world) {
			w.police().Certificate = certify("police",
				keys().policeKey, keys().ca, keys().caKey, func(*certs.Template) {}).Raw
			stolen(w.anchor(shanghai, "ca"))
		}, verdict.Invalid, codes{verdict.KeyCompromised}},
		{"stolen in one province, granted in another", func(w *world) {
			twin(w)
			stolen(w.police())
			w.c.Province = ""
			w.c.Authority = ""
		}, verdict.Indeterminate, disagree},
		{"a PDF after its stolen anchor was dropped", steps(shownPDF(0, asIssued), func(w *world) {
			drop(w, "police")
			w.adjust = func(v *registry.View) { v.Provinces[shanghai].DroppedEntries = "anchor police" }
		}), verdict.Indeterminate, inDoubt},

		{
			"an authority changes its CA",
			func(w *world) { w.paper(police, underAnotherCA()) },
			verdict.Indeterminate,
			inDoubt,
		},
		{
			"a platform seals for an authority that is not listed",
			func(w *world) { w.paper(unenrolled, ofdtest.Identity{}) },
			verdict.Indeterminate,
			notEnrolled,
		},
		{
			"a platform seals for one that has listed other keys",
			func(w *world) { w.paper(harbour, ofdtest.Identity{}) },
			verdict.Indeterminate,
			inDoubt,
		},
		{"a stolen platform key seals for one that is not listed", func(w *world) {
			w.paper(unenrolled, ofdtest.Identity{})
			stolen(w.police())
		},
			verdict.Invalid, codes{verdict.KeyCompromised}},
		{"the listed authority has left the platform", func(w *world) {
			w.paper(unenrolled, ofdtest.Identity{})
			withdraw(w.police(), issued-day)
		},
			verdict.Indeterminate, notEnrolled},
		{
			"another province reports the key as stolen",
			func(w *world) { stolen(w.inZhejiang(keys().police)) },
			verdict.Indeterminate,
			codes{verdict.KeyInDoubt},
		},

		{
			"a shared key, no statement",
			sharedPDF(library, nil),
			verdict.Indeterminate,
			codes{verdict.FileStatusNotStated, verdict.SeveralIssuers},
		},
		{"a shared key, affirmed by one", sharedPDF(library, said{library: affirmed}), verdict.Valid, nil},
		{
			"a shared key, revoked by one",
			sharedPDF(library, said{library: revoked}),
			verdict.Invalid,
			codes{verdict.CredentialRevoked},
		},
		{
			"a shared key, affirmed by one and revoked by the other",
			sharedPDF(library, said{library: affirmed, police: revoked}),
			verdict.Indeterminate,
			disagree,
		},
		{
			"the same, and the other has lost the format",
			sharedPDF(library, said{library: affirmed, police: revoked}, func(w *world) {
				w.police().Formats = []string{"HT1"}
			}),
			verdict.Indeterminate,
			disagree,
		},
		{"a shared key, affirmed in one province", sharedPDF(harbour, said{harbour: affirmed}), verdict.Valid, nil},
		{
			"the same, revoked in the other",
			sharedPDF(harbour, said{harbour: affirmed, police: revoked}),
			verdict.Indeterminate,
			disagree,
		},
		{
			"the same, stolen in the other",
			sharedPDF(harbour, said{harbour: affirmed}, func(w *world) { stolen(w.police()) }),
			verdict.Indeterminate,
			codes{verdict.KeyInDoubt},
		},
		{"a vendor's certificate", underVendor, verdict.Valid, nil},
		{
			"a vendor's certificate, revoked",
			steps(underVendor, revokeFile),
			verdict.Invalid,
			codes{verdict.CredentialRevoked},
		},
		{"the same, and the vendor's province affirms it", steps(underVendor, revokeFile, func(w *world) {
			w.alsoInZhejiang(ofdtest.Identity{Certificate: w.c.Signer})
			affirms(harbour, rangeOf(w.file))(w)
		}), verdict.Indeterminate, disagree},

		{
			"a CRL that nobody fetches",
			func(w *world) { w.carry(namingCRL()) },
			verdict.Valid,
			codes{verdict.CRLNotChecked},
		},
		{"the same, and the CA's complete CRL has arrived", func(w *world) {
			w.carry(namingCRL())
			w.crl(keys().ca, now)
		}, verdict.Valid, nil},
		{"the CRL of a single signer, which nobody can fetch", func(w *world) {
			k := keys()
			namesCRL := func(t *certs.Template) { t.CRLAddresses = []string{crlAddress} }
			w.police().Certificate = certify("police", k.policeKey, k.foreignCA, k.foreignCAKey, namesCRL).Raw
			w.national.Roots = append(w.national.Roots, w.police().Certificate)
		}, verdict.Valid, codes{verdict.SingleSignerCRL}},
		{"an intermediate CA's CRL that nobody fetches", func(w *world) {
			k := keys()
			w.carry(k.deepLeaf, certify("test sub CA", k.subCAKey, k.ca, k.caKey, func(t *certs.Template) {
				t.Organization = "Hutong test"
				t.OrganizationCode = ""
				t.IsCA = true
				t.CRLAddresses = []string{crlAddress}
			}).Raw)
		}, verdict.Valid, codes{verdict.CRLNotChecked}},

		sealRow("China's time labelled as UTC", verdict.Indeterminate, unclear, signedAt(now+skew+zone)),
		sealRow("further ahead than that", verdict.Invalid, codes{verdict.NotYetValid}, signedAt(now+skew+zone+1)),
		sealRow("sealed within that error of the seal's end", verdict.Indeterminate, unclear, func(w *world) {
			w.sealed(func(x *sealing) { x.seal.NotAfter = issued - zone })
		}),
		sealRow("within that error of the certificate's end",
			verdict.Indeterminate, unclear, policeUntil(issued-zone), sealedPlainly),
		sealRow("further beyond the certificate's end",
			verdict.Invalid, codes{verdict.CertificateNotInForce}, policeUntil(issued-zone-1), sealedPlainly),
	}
}()

// Real documents carry CAs that sign with SHA-1, which is not checked.
func TestCarriedCACastsNoDoubt(t *testing.T) {
	k := keys()
	withSM3 := []byte("\x2a\x81\x1c\xcf\x55\x01\x83\x75")
	withSHA1 := []byte("\x2a\x81\x1c\xcf\x55\x01\x83\x76")
	listed := certify("a stranger", k.leafKey, k.ca, k.caKey, func(t *certs.Template) { t.OrganizationCode = "" }).Raw
	foreign := certify("a stranger", k.leafKey, k.foreignCA, k.foreignCAKey, func(t *certs.Template) {
		t.OrganizationCode = ""
	}).Raw

	for name, chain := range map[string][][]byte{
		"its own CA, not checked":  {bytes.ReplaceAll(foreign, withSM3, withSHA1), k.foreignCA.Raw},
		"a listed CA, not checked": {bytes.ReplaceAll(listed, withSM3, withSHA1)},
		"its own CA, broken": {
			bytes.Replace(foreign, []byte("a stranger"), []byte("a strangr "), 1),
			k.foreignCA.Raw,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.codeOfNewKey("440000", stranger)
			w.c.Chain = chain
			if v := w.judge(); !slices.Equal(findingsOf(v), notEnrolled) {
				t.Errorf("verdict = %s %v, want only issuer-not-enrolled", v.Result, findingsOf(v))
			}
		})
	}
}

func TestCopyOfAPlatformsPaperIsNotAForgery(t *testing.T) {
	k := keys()
	c := &copying{world: newWorld(t)}
	c.sealed(plain)
	c.police().Authority = library
	seal := ofdtest.Seal{
		Version:   4,
		CreatedAt: grant,
		NotBefore: grant,
		NotAfter:  end,
		Signers:   [][]byte{k.leaf},
		Maker:     ofdtest.Identity{Certificate: holderOf(k.second), Key: k.secondKey},
	}
	by := copies.Sealer{
		Key:             k.leafKey,
		Certificate:     k.leaf,
		Seal:            seal.Make(t),
		OriginalSigners: []*certs.Certificate{holderOf(k.police)},
	}
	v := c.verify(must(copies.Make(c.file, copies.Options{Cause: "入学", Now: now}, by)))
	if v.Result != verdict.Indeterminate || !v.HasFinding(verdict.IssuerNotEnrolled) {
		t.Errorf("verdict = %s %v, want issuer-not-enrolled, like its original", v.Result, findingsOf(v))
	}
}

func TestCopyIsNoBetterThanEitherSeal(t *testing.T) {
	k := keys()
	maker := ofdtest.Identity{Certificate: holderOf(recertified(k.subCAKey, "")), Key: k.subCAKey}
	seal := ofdtest.Seal{
		Version:   4,
		ID:        "31010100000002",
		Maker:     maker,
		Signers:   [][]byte{k.police},
		CreatedAt: grant,
		NotBefore: grant,
		NotAfter:  end,
	}.Make(t)
	for name, row := range map[string]struct {
		change change
		want   verdict.Result
	}{
		"both are good": {func(*world) {}, verdict.Valid},
		"the original's maker is revoked": {
			func(w *world) { w.aboutMaker(statuslog.StatusRevoked, grant-day) },
			verdict.Invalid,
		},
		"the copy's maker is revoked": {
			func(w *world) { w.say(shanghai, statuslog.CRLAuthority, 0, revokedLongAgo(maker.Certificate.Raw)) },
			verdict.Invalid,
		},
		"the original's maker is not listed": {func(w *world) { drop(w, "second") }, verdict.Indeterminate},
		"a timestamp":                        {stampedAt(issued+2*day, plainStamp), verdict.Valid},
		"a timestamp after the seal's end": {
			steps(stampedAt(issued+2*day, plainStamp), sealIs(sealEnded, issued+day)),
			verdict.Invalid,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := &copying{world: newWorld(t)}
			c.sealed(plain)
			row.change(c.world)
			a := c.listAlso(maker.Certificate.Raw)
			a.Roles = []list.Role{list.RoleSealMaker}
			a.CredentialTypes = []string{}
			for form, file := range allCopies(c.file, now, copies.Sealer{Key: k.policeKey, Seal: seal}) {
				if v := c.verify(file); v.Result != row.want {
					t.Errorf("%s: verdict = %s %v, want %s", form, v.Result, findingsOf(v), row.want)
				}
			}
		})
	}
}

func TestCouldIssue(t *testing.T) {
	for _, r := range []struct {
		name   string
		change change
		want   bool
	}{
		{"withdrawn later", func(w *world) { withdraw(w.police(), issued+1) }, true},
		{"withdrawn by then", func(w *world) { withdraw(w.police(), issued) }, false},
		{"stolen later", func(w *world) { compromise(w, issued+1) }, false},
		{"no head", func(w *world) { delete(w.heads, shanghai) }, false},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			r.change(w)

			view := w.view()
			got := verdict.CouldIssue(view, &w.log, view.Provinces[shanghai].Anchor("police"), issued, w.q)
			if got != r.want {
				t.Errorf("CouldIssue = %t, want %t", got, r.want)
			}
		})
	}
}
