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

// listForLibrary adds an anchor of the library to Shanghai's list.
func (w *world) listForLibrary(certificate []byte) *list.Anchor {
	a := newAnchor("zz", library, certificate)
	a.Formats = []string{ofd.Format, pdf.Format}
	a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
	return w.anchor(shanghai, "zz")
}

// recertifyKey returns another certificate of a key, from the root.
func recertifyKey(key *sm2sig.PrivateKey, code string) []byte {
	return issueCert("again", key, keys().root, keys().rootKey, func(t *certs.Template) {
		t.OrganizationCode = code
	}).Raw
}

// A party is a key that takes part in a sealed document. setUp builds the document and returns the
// party's anchor.
type party struct {
	setUp            func(*world) *list.Anchor
	key              func() *sm2sig.PrivateKey
	findingIfRevoked verdict.Finding // if the key could not sign
}

var allParties = map[string]party{
	"issuer": {func(w *world) *list.Anchor {
		w.useSealedOFD(defaultOFD)
		return w.policeAnchor()
	}, func() *sm2sig.PrivateKey { return keys().policeKey }, ""},
	"maker": {func(w *world) *list.Anchor {
		w.useSealedOFD(func(x *ofdOptions) { x.seal.CreatedAt = issuedAt })
		return w.anchor(shanghai, "second")
	}, func() *sm2sig.PrivateKey { return keys().secondKey }, verdict.SealMakerRevoked},
	"co-signer": {func(w *world) *list.Anchor {
		withLibrarySeal(beforeIssuer, 0)(w)
		return w.anchor(shanghai, "the-library")
	},
		func() *sm2sig.PrivateKey { return keys().harbourKey }, verdict.OtherSignatureRevoked},
	"timestamp authority": {func(w *world) *list.Anchor {
		withTimestampedOFD(issuedAt, defaultStamp)(w)
		return w.anchor(shanghai, "stamper")
	},
		func() *sm2sig.PrivateKey { return keys().harbourKey }, verdict.TimestampIgnored},
	"original's signer": {func(w *world) *list.Anchor {
		w.useSealedOFD(defaultOFD)
		k := keys()
		seal := ofdtest.Seal{
			Version:   4,
			CreatedAt: grantedAt,
			NotBefore: grantedAt,
			NotAfter:  certEnd,
			Signers:   [][]byte{k.leaf},
			Maker:     ofdtest.Identity{Certificate: mustParseCert(k.second), Key: k.secondKey},
		}
		by := copies.Sealer{
			Key:             k.leafKey,
			Certificate:     k.leaf,
			Seal:            seal.Make(w.t),
			OriginalSigners: []*certs.Certificate{mustParseCert(k.police)},
		}
		w.cred = must(ofd.Read(must(copies.Make(w.file, copies.Options{Cause: "入学", Now: now}, by)), nil))
		return w.policeAnchor()
	}, func() *sm2sig.PrivateKey { return keys().policeKey }, ""},
}

// Each case withdraws, compromises or revokes the key of one party to a sealed OFD: the issuer, the
// seal's maker, a co-signer, the timestamp authority, or the signer of a copy's original. The
// result is the same for every party, except that a bad timestamp is only ignored. setUp builds the
// file and returns that party's anchor.
func TestOneRuleForEveryKey(t *testing.T) {
	revoke := func(w *world, by string, der []byte) { w.logEvent(shanghai, by, 0, earlyRevocationEvent(der)) }
	for name, row := range map[string]struct {
		change func(*world, *list.Anchor, party)
		want   verdict.Result
	}{
		"sound":            {func(*world, *list.Anchor, party) {}, verdict.Valid},
		"withdrawn before": {func(_ *world, a *list.Anchor, _ party) { withdraw(a, issuedAt-day) }, verdict.Invalid},
		"withdrawn later":  {func(_ *world, a *list.Anchor, _ party) { withdraw(a, issuedAt+day) }, verdict.Valid},
		"stolen":           {func(_ *world, a *list.Anchor, _ party) { markKeyStolen(a) }, verdict.Invalid},
		"revoked by a CRL": {
			func(w *world, a *list.Anchor, _ party) { revoke(w, statuslog.CRLAuthority, a.Certificate) },
			verdict.Invalid,
		},
		"revoked by its own": {
			func(w *world, a *list.Anchor, _ party) { revoke(w, a.Authority, a.Certificate) },
			verdict.Invalid,
		},
		"revoked by the root": {func(w *world, a *list.Anchor, _ party) {
			w.revokeByRoot(mustParseCert(a.Certificate), certs.Superseded, grantedAt)
		}, verdict.Invalid},
		"its CRL never arrived": {
			func(_ *world, a *list.Anchor, _ party) { a.CRLs = []string{crlAddress} },
			verdict.Indeterminate,
		},
		"stolen under another certificate, role and authority": {func(w *world, _ *list.Anchor, p party) {
			a := w.listForLibrary(recertifyKey(p.key(), ""))
			a.Roles = []list.Role{list.RoleTimestamp}
			a.CredentialTypes = []string{}
			markKeyStolen(a)
		}, verdict.Invalid},
		"stolen in an entry that nodes reject": {func(w *world, a *list.Anchor, _ party) {
			other := w.listForLibrary(a.Certificate)
			w.makeAnchorRefused(other)
			markKeyStolen(other)
		}, verdict.Invalid},
		"another certificate of the key is revoked": {func(w *world, _ *list.Anchor, p party) {
			a := w.listForLibrary(recertifyKey(p.key(), ""))
			a.Roles = []list.Role{list.RoleTimestamp}
			a.CredentialTypes = []string{}
			revoke(w, statuslog.CRLAuthority, a.Certificate)
		}, verdict.Indeterminate},
	} {
		for partyName, p := range allParties {
			t.Run(name+"/"+partyName, func(t *testing.T) {
				w := newWorld(t)
				row.change(w, p.setUp(w), p)
				v := w.judge()
				want := row.want
				// Anybody can remove a stamp, so a bad one harms nothing.
				if p.findingIfRevoked == verdict.TimestampIgnored {
					if v.Result != verdict.Valid || v.HasFinding(verdict.Timestamped) != (want == verdict.Valid) {
						t.Errorf("verdict = %s %v, want valid, and the stamp to count: %v",
							v.Result, findingsOf(v), want == verdict.Valid)
					}
				} else if v.Result != want ||
					(want == verdict.Invalid && p.findingIfRevoked != "" && !v.HasFinding(p.findingIfRevoked)) {
					t.Errorf("verdict = %s %v, want %s", v.Result, findingsOf(v), want)
				}
			})
		}
	}
}

// withSharedKeyPDF uses a PDF whose certificate is listed for both the police and the other
// authority. statements has the status that each authority logs for the file.
func withSharedKeyPDF(other string, statements map[string]statuslog.Status, then ...worldChange) worldChange {
	return func(w *world) {
		withPDF(noStatus, asIssued)(w)
		if other == harbour {
			w.listPDFSignerInZhejiang(ofdtest.Identity{Certificate: mustParseCert(keys().police)})
		} else {
			w.listForLibrary(keys().police)
		}

		for by, status := range statements {
			if status == statuslog.StatusValid {
				withAffirmation(by, lastRangeDigest(w.file))(w)
			} else {
				withFileStatus(by, lastRangeDigest(w.file), status)(w)
			}
		}

		inOrder(then...)(w)
	}
}

// useVendorSignedPDF uses an affirmed PDF of the police that is signed under the certificate of a
// company in Zhejiang.
func useVendorSignedPDF(w *world) {
	k := keys()
	vendor := string(must(identifier.MakeUSCC("91", "330108", "00000007")))
	by := ofdtest.Identity{
		Certificate: mustParseCert(recertifyKey(k.leafKey, vendor)),
		Key:         k.leafKey,
	}
	w.allowPDFs()
	w.policeAnchor().Certificate = by.Certificate.Raw
	w.file = pdftest.Seal(w.t, pdftest.Document(), signatureBy(by)).Data
	w.cred = must(pdf.Read(w.file, nil))
	withAffirmation(police, lastRangeDigest(w.file))(w)
}

// newSignerUnderUnlistedCA returns a signer with the police's code, under a CA of the root that no
// list has.
func newSignerUnderUnlistedCA() ofdtest.Identity {
	k := keys()
	ca := issueCert("another licensed CA", k.subCAKey, k.root, k.rootKey, asCA(certStart, certEnd, -1))
	return ofdtest.Identity{
		Certificate: issueCert("police", k.leafKey, ca, k.subCAKey, func(*certs.Template) {}),
		Key:         k.leafKey,
	}
}

// newLeafNamingCRL returns a certificate of the leaf's key that names a CRL which no anchor has.
func newLeafNamingCRL() []byte {
	k := keys()
	return issueCert("leaf", k.leafKey, k.ca, k.caKey, func(t *certs.Template) {
		t.CRLAddresses = []string{"ldap://ca.example/cn=crl37"}
	}).Raw
}

func withOFDSignedAt(at trust.Time) worldChange {
	return func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.signedAt = at }) }
}

func withPoliceCertUntil(until trust.Time) worldChange {
	return func(w *world) { w.policeAnchor().Certificate = newPoliceCert(certStart, until) }
}

var keyRows = func() []verdictCase {
	type statuses = map[string]statuslog.Status
	const (
		affirmed = statuslog.StatusValid
		revoked  = statuslog.StatusRevoked
		zone     = credential.TimeZoneSkew
	)
	disagree := findingList{verdict.IssuersDisagree}
	unclear := findingList{verdict.TimeZoneUnclear}
	revokeFile := func(w *world) { withFileStatus(police, lastRangeDigest(w.file), revoked)(w) }
	return []verdictCase{
		sealRow(
			"a stolen key, in the name of its second authority",
			verdict.Invalid,
			findingList{verdict.KeyCompromised},
			func(w *world) {
				w.useOFDFrom(library, ofdtest.Identity{})
				w.listForLibrary(keys().police)
				withdraw(w.policeAnchor(), issuedAt-day)
				markKeyStolen(w.policeAnchor())
			},
		),
		sealRow(
			"a shared key that the other authority has revoked",
			verdict.Indeterminate,
			findingList{verdict.KeyInDoubt},
			useDefaultOFD,
			func(w *world) {
				w.listForLibrary(keys().police)
				w.logEvent(shanghai, library, 0, earlyRevocationEvent(keys().police))
			},
		),
		sealRow(
			"a shared key that the other authority no longer uses",
			verdict.Valid,
			nil,
			useDefaultOFD,
			func(w *world) {
				withdraw(w.listForLibrary(keys().police), grantedAt+1)
				e := earlyRevocationEvent(keys().police)
				e.Status = statuslog.StatusCancelled
				w.logEvent(shanghai, library, 0, e)
			},
		),
		{"a CA's key that is stolen in another authority's entry", func(w *world) {
			w.useCodeWithChain(keys().leaf)
			markKeyStolen(w.listForLibrary(keys().ca.Raw))
		},
			verdict.Invalid, findingList{verdict.KeyCompromised}},
		{"the same above a certificate that is listed itself", func(w *world) {
			w.policeAnchor().Certificate = issueCert("police",
				keys().policeKey, keys().ca, keys().caKey, func(t *certs.Template) { t.OrganizationCode = "" }).Raw
			markKeyStolen(w.anchor(shanghai, "ca"))
		}, verdict.Valid, nil},
		{"the same, and the CA's entry names its subject", func(w *world) {
			w.policeAnchor().Certificate = issueCert("police",
				keys().policeKey, keys().ca, keys().caKey, func(*certs.Template) {}).Raw
			markKeyStolen(w.anchor(shanghai, "ca"))
		}, verdict.Invalid, findingList{verdict.KeyCompromised}},
		{"stolen in one province, granted in another", func(w *world) {
			listPoliceCertInZhejiang(w)
			markKeyStolen(w.policeAnchor())
			w.cred.Province = ""
			w.cred.Authority = ""
		}, verdict.Indeterminate, disagree},
		{"a PDF after its stolen anchor was dropped", inOrder(withPDF(noStatus, asIssued), func(w *world) {
			removeAnchor(w, "police")
			w.adjustView = func(v *registry.View) { v.Provinces[shanghai].DroppedEntries = "anchor police" }
		}), verdict.Indeterminate, inDoubt},

		{
			"an authority changes its CA",
			func(w *world) { w.useOFDFrom(police, newSignerUnderUnlistedCA()) },
			verdict.Indeterminate,
			inDoubt,
		},
		{
			"a platform seals for an authority that is not listed",
			func(w *world) { w.useOFDFrom(unenrolled, ofdtest.Identity{}) },
			verdict.Indeterminate,
			notEnrolled,
		},
		{
			"a platform seals for one that has listed other keys",
			func(w *world) { w.useOFDFrom(harbour, ofdtest.Identity{}) },
			verdict.Indeterminate,
			inDoubt,
		},
		{"a stolen platform key seals for one that is not listed", func(w *world) {
			w.useOFDFrom(unenrolled, ofdtest.Identity{})
			markKeyStolen(w.policeAnchor())
		},
			verdict.Invalid, findingList{verdict.KeyCompromised}},
		{"the listed authority has left the platform", func(w *world) {
			w.useOFDFrom(unenrolled, ofdtest.Identity{})
			withdraw(w.policeAnchor(), issuedAt-day)
		},
			verdict.Indeterminate, notEnrolled},
		{
			"another province reports the key as stolen",
			func(w *world) { markKeyStolen(w.listInZhejiang(keys().police)) },
			verdict.Indeterminate,
			findingList{verdict.KeyInDoubt},
		},

		{
			"a shared key, no statement",
			withSharedKeyPDF(library, nil),
			verdict.Indeterminate,
			findingList{verdict.FileStatusNotStated, verdict.SeveralIssuers},
		},
		{"a shared key, affirmed by one", withSharedKeyPDF(library, statuses{library: affirmed}), verdict.Valid, nil},
		{
			"a shared key, revoked by one",
			withSharedKeyPDF(library, statuses{library: revoked}),
			verdict.Invalid,
			findingList{verdict.CredentialRevoked},
		},
		{
			"a shared key, affirmed by one and revoked by the other",
			withSharedKeyPDF(library, statuses{library: affirmed, police: revoked}),
			verdict.Indeterminate,
			disagree,
		},
		{
			"the same, and the other has lost the format",
			withSharedKeyPDF(library, statuses{library: affirmed, police: revoked}, func(w *world) {
				w.policeAnchor().Formats = []string{"HT1"}
			}),
			verdict.Indeterminate,
			disagree,
		},
		{
			"a shared key, affirmed in one province",
			withSharedKeyPDF(harbour, statuses{harbour: affirmed}),
			verdict.Valid,
			nil,
		},
		{
			"the same, revoked in the other",
			withSharedKeyPDF(harbour, statuses{harbour: affirmed, police: revoked}),
			verdict.Indeterminate,
			disagree,
		},
		{
			"the same, stolen in the other",
			withSharedKeyPDF(harbour, statuses{harbour: affirmed}, func(w *world) { markKeyStolen(w.policeAnchor()) }),
			verdict.Indeterminate,
			findingList{verdict.KeyInDoubt},
		},
		{"a vendor's certificate", useVendorSignedPDF, verdict.Valid, nil},
		{
			"a vendor's certificate, revoked",
			inOrder(useVendorSignedPDF, revokeFile),
			verdict.Invalid,
			findingList{verdict.CredentialRevoked},
		},
		{"the same, and the vendor's province affirms it", inOrder(useVendorSignedPDF, revokeFile, func(w *world) {
			w.listPDFSignerInZhejiang(ofdtest.Identity{Certificate: w.cred.Signer})
			withAffirmation(harbour, lastRangeDigest(w.file))(w)
		}), verdict.Indeterminate, disagree},

		{
			"a CRL that nobody fetches",
			func(w *world) { w.useCodeWithChain(newLeafNamingCRL()) },
			verdict.Valid,
			findingList{verdict.CRLNotChecked},
		},
		{"the same, and the CA's complete CRL has arrived", func(w *world) {
			w.useCodeWithChain(newLeafNamingCRL())
			w.logCRL(keys().ca, now)
		}, verdict.Valid, nil},
		{"the CRL of a single signer, which nobody can fetch", func(w *world) {
			k := keys()
			namesCRL := func(t *certs.Template) { t.CRLAddresses = []string{crlAddress} }
			w.policeAnchor().Certificate = issueCert("police", k.policeKey, k.foreignCA, k.foreignCAKey, namesCRL).Raw
			w.national.Roots = append(w.national.Roots, w.policeAnchor().Certificate)
		}, verdict.Valid, findingList{verdict.SingleSignerCRL}},
		{"an intermediate CA's CRL that nobody fetches", func(w *world) {
			k := keys()
			w.useCodeWithChain(k.deepLeaf, issueCert("test sub CA", k.subCAKey, k.ca, k.caKey, func(t *certs.Template) {
				t.Organization = "Hutong test"
				t.OrganizationCode = ""
				t.IsCA = true
				t.CRLAddresses = []string{crlAddress}
			}).Raw)
		}, verdict.Valid, findingList{verdict.CRLNotChecked}},

		sealRow("China's time labelled as UTC", verdict.Indeterminate, unclear, withOFDSignedAt(now+skew+zone)),
		sealRow("further ahead than that", verdict.Invalid, findingList{verdict.NotYetValid},
			withOFDSignedAt(now+skew+zone+1)),
		sealRow("sealed within that error of the seal's end", verdict.Indeterminate, unclear, func(w *world) {
			w.useSealedOFD(func(x *ofdOptions) { x.seal.NotAfter = issuedAt - zone })
		}),
		sealRow("within that error of the certificate's end",
			verdict.Indeterminate, unclear, withPoliceCertUntil(issuedAt-zone), useDefaultOFD),
		sealRow("further beyond the certificate's end",
			verdict.Invalid, findingList{verdict.CertificateNotInForce}, withPoliceCertUntil(issuedAt-zone-1),
			useDefaultOFD),
		{"a withdrawn authority of the same province does not block an affirmed file", func(w *world) {
			withSharedKeyPDF(library, map[string]statuslog.Status{police: statuslog.StatusValid})(w)
			withdraw(w.anchor(shanghai, "zz"), issuedAt-day)
			// This event makes the library a candidate, but does not affirm the file.
			withFileStatus(library, lastRangeDigest(w.file), statuslog.StatusValid)(w)
		}, verdict.Valid, nil},
		{"an unaffirmed file is judged under each of a few authorities", func(w *world) {
			withSharedKeyPDF(library, nil)(w)
			withdraw(w.anchor(shanghai, "zz"), issuedAt-day)
		}, verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
		{"another authority revokes its own certificate for the key", func(w *world) {
			a := w.listForLibrary(recertifyKey(keys().policeKey, library))
			w.revokeCertificate(shanghai, library, mustParseCert(a.Certificate))
		}, verdict.Indeterminate, findingList{verdict.KeyInDoubt}},
		{"a shared key without a status log", func(w *world) {
			w.listForLibrary(keys().police)
			w.noStatusLog = true
		}, verdict.Indeterminate, findingList{verdict.StatusNotConfigured}},
	}
}()

// Real documents carry CAs that sign with SHA-1, which is not checked. A certificate signature that
// is unchecked, or broken under the document's own CA, adds no finding to issuer-not-enrolled.
func TestCarriedCACastsNoDoubt(t *testing.T) {
	k := keys()
	withSM3 := []byte("\x2a\x81\x1c\xcf\x55\x01\x83\x75")
	withSHA1 := []byte("\x2a\x81\x1c\xcf\x55\x01\x83\x76")
	listed := issueCert("a stranger", k.leafKey, k.ca, k.caKey, func(t *certs.Template) { t.OrganizationCode = "" }).Raw
	foreign := issueCert("a stranger", k.leafKey, k.foreignCA, k.foreignCAKey, func(t *certs.Template) {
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
			w.useCodeOfUnlistedKey("440000", stranger)
			w.cred.Chain = chain
			if v := w.judge(); !slices.Equal(findingsOf(v), notEnrolled) {
				t.Errorf("verdict = %s %v, want only issuer-not-enrolled", v.Result, findingsOf(v))
			}
		})
	}
}

// If the original was sealed with a key that is listed for a different authority, its copy is
// indeterminate and not invalid.
func TestCopyOfAPlatformsPaperIsNotAForgery(t *testing.T) {
	k := keys()
	c := &copyWorld{world: newWorld(t)}
	c.useSealedOFD(defaultOFD)
	c.policeAnchor().Authority = library
	seal := ofdtest.Seal{
		Version:   4,
		CreatedAt: grantedAt,
		NotBefore: grantedAt,
		NotAfter:  certEnd,
		Signers:   [][]byte{k.leaf},
		Maker:     ofdtest.Identity{Certificate: mustParseCert(k.second), Key: k.secondKey},
	}
	by := copies.Sealer{
		Key:             k.leafKey,
		Certificate:     k.leaf,
		Seal:            seal.Make(t),
		OriginalSigners: []*certs.Certificate{mustParseCert(k.police)},
	}
	v := c.judgeFile(must(copies.Make(c.file, copies.Options{Cause: "入学", Now: now}, by)))
	if v.Result != verdict.Indeterminate || !v.HasFinding(verdict.IssuerNotEnrolled) {
		t.Errorf("verdict = %s %v, want issuer-not-enrolled, like its original", v.Result, findingsOf(v))
	}
}

// The seals of the original and of the copy have different makers: the anchor "second" and the
// library. A fault in either seal affects every form of the copy.
func TestCopyIsNoBetterThanEitherSeal(t *testing.T) {
	k := keys()
	maker := ofdtest.Identity{Certificate: mustParseCert(recertifyKey(k.subCAKey, "")), Key: k.subCAKey}
	seal := ofdtest.Seal{
		Version:   4,
		ID:        "31010100000002",
		Maker:     maker,
		Signers:   [][]byte{k.police},
		CreatedAt: grantedAt,
		NotBefore: grantedAt,
		NotAfter:  certEnd,
	}.Make(t)
	for name, row := range map[string]struct {
		change worldChange
		want   verdict.Result
	}{
		"both are good": {func(*world) {}, verdict.Valid},
		"the original's maker is revoked": {
			func(w *world) { w.logMakerStatus(statuslog.StatusRevoked, grantedAt-day) },
			verdict.Invalid,
		},
		"the copy's maker is revoked": {
			func(w *world) {
				w.logEvent(shanghai, statuslog.CRLAuthority, 0, earlyRevocationEvent(maker.Certificate.Raw))
			},
			verdict.Invalid,
		},
		"the original's maker is not listed": {func(w *world) { removeAnchor(w, "second") }, verdict.Indeterminate},
		"a timestamp":                        {withTimestampedOFD(issuedAt+2*day, defaultStamp), verdict.Valid},
		"a timestamp after the seal's end": {
			inOrder(withTimestampedOFD(issuedAt+2*day, defaultStamp), withSealStatus(sealEnded, issuedAt+day)),
			verdict.Invalid,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := &copyWorld{world: newWorld(t)}
			c.useSealedOFD(defaultOFD)
			row.change(c.world)
			a := c.listForLibrary(maker.Certificate.Raw)
			a.Roles = []list.Role{list.RoleSealMaker}
			a.CredentialTypes = []string{}
			for form, file := range makeCopyInEachForm(c.file, now, copies.Sealer{Key: k.policeKey, Seal: seal}) {
				if v := c.judgeFile(file); v.Result != row.want {
					t.Errorf("%s: verdict = %s %v, want %s", form, v.Result, findingsOf(v), row.want)
				}
			}
		})
	}
}

func TestJudgeAnchor(t *testing.T) {
	withStatus := func(status statuslog.Status) worldChange {
		return func(w *world) { logCertStatus(w, keys().police, status, issuedAt) }
	}
	rejectsAll := verdict.AnchorState{RejectsNew: true, RejectsOld: true}
	for _, r := range []struct {
		name    string
		change  worldChange
		want    verdict.AnchorState
		wantErr bool
	}{
		{name: "in force", change: func(*world) {}},
		{name: "expired", change: sealUnderRenewal},
		{
			name:   "superseded",
			change: withStatus(statuslog.StatusSuperseded),
			want:   verdict.AnchorState{RejectsNew: true, EndedAt: issuedAt},
		},
		{name: "on hold", change: withStatus(statuslog.StatusSuspended), want: rejectsAll},
		{name: "stolen", change: func(w *world) { compromisePoliceKey(w, issuedAt+1) }, want: rejectsAll},
		{name: "no CRL", change: requireCRL("police"), want: verdict.AnchorState{IsCRLUnavailable: true}},
		{name: "no head", change: func(w *world) { delete(w.heads, shanghai) }, wantErr: true},
		{
			name: "unreadable log",
			change: func(w *world) {
				w.failLogReads(shanghai, statuslog.KindCertificate, certificateSubject(keys().police))
			},
			wantErr: true,
		},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			r.change(w)

			view := w.view()
			got, err := verdict.JudgeAnchor(view, &w.log, view.Provinces[shanghai].Anchor("police"), w.input.Now)
			if (err != nil) != r.wantErr {
				t.Fatalf("JudgeAnchor: error = %v, want an error: %t", err, r.wantErr)
			}

			if got != r.want {
				t.Errorf("JudgeAnchor = %+v, want %+v", got, r.want)
			}
		})
	}
}
