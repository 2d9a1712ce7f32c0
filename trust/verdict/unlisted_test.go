package verdict_test

import (
	"bytes"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// unenrolled is an authority of Shanghai that its list is missing. The province of stranger has not joined.
var unenrolled = string(must(identifier.MakeUSCC("11", "310000", "00000009")))

// newCertifiedSigner returns a signer with a new key, whose certificate the test CA issued.
func newCertifiedSigner(name, code string) ofdtest.Identity {
	k := keys()
	key := must(sm2sig.Generate(rand.Reader))
	t := certs.Template{CommonName: name, OrganizationCode: code, NotBefore: certStart, NotAfter: certEnd}
	return ofdtest.Identity{
		Certificate: mustParseCert(must(certs.Issue(rand.Reader, t, key.Public(), k.ca, k.caKey))),
		Key:         key,
	}
}

// newSelfSigner returns a signer that has certified its key itself.
func newSelfSigner(name, code string, key *sm2sig.PrivateKey) ofdtest.Identity {
	t := certs.Template{CommonName: name, OrganizationCode: code, NotBefore: certStart, NotAfter: certEnd}
	return ofdtest.Identity{Certificate: mustParseCert(must(certs.CreateSelfSigned(rand.Reader, t, key))), Key: key}
}

// signerWithAlteredCert returns the listed CA's leaf with one digit of its name changed.
func signerWithAlteredCert() ofdtest.Identity {
	return ofdtest.Identity{
		Certificate: mustParseCert(bytes.Replace(keys().leaf, []byte("leaf"), []byte("1eaf"), 1)),
		Key:         keys().leafKey,
	}
}

// useOFDFrom makes the credential an OFD in the name of an authority, or of none.
func (w *world) useOFDFrom(authority string, by ofdtest.Identity, more ...func(*ofdOptions)) {
	w.useSealedOFD(func(x *ofdOptions) {
		x.signer = by
		x.metadata = nil
		if authority != "" {
			x.metadata = []string{"ZZBS", must(identifier.NewLicence(residence, authority, "20260001", 1)).Text()}
		}

		for _, change := range more {
			change(x)
		}
	})
}

func useStrangerOFD(w *world, more ...func(*ofdOptions)) ofdtest.Identity {
	by := newCertifiedSigner("某市市场监督管理局", stranger)
	w.useOFDFrom(stranger, by, more...)
	return by
}

// listInZhejiang adds an anchor for OFD files to Zhejiang's list.
func (w *world) listInZhejiang(certificate []byte) *list.Anchor {
	a := newAnchor("zz", harbour, certificate)
	a.Formats = []string{"OFD"}
	w.lists[zhejiang].Anchors = append(w.lists[zhejiang].Anchors, a)
	return w.anchor(zhejiang, "zz")
}

func (w *world) revokeCertificate(p trust.Province, authority string, c *certs.Certificate) {
	w.logEvent(p, authority, 0, statuslog.Event{
		Kind:      statuslog.KindCertificate,
		Subject:   certificateSubject(c.Raw),
		Status:    statuslog.StatusRevoked,
		Effective: grantedAt,
	})
}

func declareAllIssuersListed(w *world, p trust.Province) {
	w.lists[p].CompleteTypes = []string{residence}
}

func markKeyStolen(a *list.Anchor) {
	a.CompromisedSince = issuedAt - day
	a.LastTrustedIndex = new(uint64)
}

// useCodeOfUnlistedKey makes the credential a code of an unlisted key and anchor.
func (w *world) useCodeOfUnlistedKey(province trust.Province, authority string, chain ...[]byte) {
	c := defaultClaims()
	c.Province = province
	c.Anchor = "new"
	c.Authority = authority
	w.cred = w.issueCode(c, keys().leafKey, chain...)
}

var (
	notEnrolled = findingList{verdict.IssuerNotEnrolled}
	inDoubt     = findingList{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}
	ruledOut    = findingList{verdict.IssuerRuledOut}
)

var unlistedRows = []verdictCase{
	{
		"file of a province that has not joined",
		func(w *world) { useStrangerOFD(w) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"the same under a CA that nobody knows",
		func(w *world) { w.useOFDFrom(stranger, newSelfSigner("局", stranger, keys().leafKey)) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{"the same while a list of another province is stale", func(w *world) {
		useStrangerOFD(w)
		makeHeadStale(w)
	}, verdict.Indeterminate, notEnrolled},
	{
		"file of an unlisted authority of a member",
		func(w *world) { w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled)) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{"the same, the member's list stale", func(w *world) {
		w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled))
		makeHeadStale(w)
	},
		verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList}},
	{
		"code of a province that has not joined",
		func(w *world) { w.useCodeOfUnlistedKey("440000", stranger) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"the same with a certificate",
		func(w *world) { w.useCodeOfUnlistedKey("440000", stranger, keys().unlisted) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"code of an unknown key",
		func(w *world) { w.useCodeOfUnlistedKey(shanghai, unenrolled) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"code of an unknown key that names a listed authority",
		func(w *world) { w.useCodeOfUnlistedKey(shanghai, police) },
		verdict.Indeterminate,
		inDoubt,
	},

	{"code with a certificate whose subject is not listed under the named CA", func(w *world) {
		w.useCodeWithChain(keys().unlisted)
		// Without a key hint, the CA's own key is tried too if it may sign. That failure proves no forgery.
		w.anchor(shanghai, "ca").Subjects = []string{keys().ca.SubjectDigest().String()}
		w.cred.KID = nil
	}, verdict.Indeterminate, inDoubt},

	// What is broken stays invalid.
	{"unlisted, signature broken", func(w *world) {
		useStrangerOFD(w)
		w.cred.Signature = flipBit(w.cred.Signature, 9)
	}, verdict.Invalid, findingList{verdict.SignatureInvalid}},
	{"unlisted code with a certificate, signature broken", func(w *world) {
		w.useCodeOfUnlistedKey("440000", stranger, keys().unlisted)
		w.cred.Signature = flipBit(w.cred.Signature, 9)
	}, verdict.Invalid, findingList{verdict.SignatureInvalid}},
	{"unlisted, page altered", func(w *world) {
		useStrangerOFD(w, func(x *ofdOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files { return f.WithFile(pageFile, []byte("<a/>")) }
		})
	}, verdict.Invalid, findingList{verdict.ContentAltered}},
	{
		"unlisted, seal forged",
		func(w *world) { useStrangerOFD(w, func(x *ofdOptions) { x.seal.Forge = true }) },
		verdict.Invalid,
		findingList{verdict.SealInvalid},
	},
	{"unlisted, seal copied from another signer", func(w *world) {
		useStrangerOFD(w, func(x *ofdOptions) { x.seal.Signers = [][]byte{keys().police} })
	}, verdict.Invalid, findingList{verdict.SealOfOthers}},
	{"unlisted, seal expired before it was used", func(w *world) {
		useStrangerOFD(w, func(x *ofdOptions) { x.seal.NotAfter = issuedAt - day })
	}, verdict.Invalid, findingList{verdict.SealNotInForce}},
	{"unlisted, seal in force only at the time of its timestamp", func(w *world) {
		useStrangerOFD(w, func(x *ofdOptions) {
			x.seal.NotBefore = issuedAt + day
			x.signing.Value.Stamp = &ofdtest.Stamp{Signer: newCertifiedSigner("TSA", ""), Time: issuedAt + day}
		})
	}, verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled, verdict.SealUndecided}},
	{"unlisted, page added", func(w *world) {
		useStrangerOFD(w, func(x *ofdOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>"))
			}
		})
	}, verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled, verdict.ContentNotCovered}},

	// A certificate shows no impersonation.
	{
		"listed authority, self-made certificate",
		func(w *world) { w.useOFDFrom(police, newSelfSigner("police", "", keys().leafKey)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority only in the self-made certificate",
		func(w *world) { w.useOFDFrom("", newSelfSigner("x", police, keys().leafKey)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority, a company's certificate",
		func(w *world) { w.useOFDFrom(police, newCertifiedSigner("company", stranger)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority, another listed one's renewed certificate",
		func(w *world) { w.useOFDFrom(police, newCertifiedSigner("harbour", harbour)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority, a certificate without a code",
		func(w *world) { w.useOFDFrom(police, newCertifiedSigner("somebody", "")) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority, its renewed certificate",
		func(w *world) { w.useOFDFrom(harbour, newCertifiedSigner("港务局", harbour)) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"the same, known by its subject",
		func(w *world) { w.useOFDFrom(harbour, newCertifiedSigner("harbour", "")) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{"the same, all issuers listed", func(w *world) {
		w.useOFDFrom(harbour, newCertifiedSigner("港务局", harbour))
		declareAllIssuersListed(w, zhejiang)
	}, verdict.Indeterminate, notEnrolled},
	{"the same, the old key stolen", func(w *world) {
		w.useOFDFrom(harbour, newCertifiedSigner("港务局", harbour))
		markKeyStolen(w.anchor(zhejiang, "harbour"))
	}, verdict.Indeterminate, inDoubt},

	// No province makes another's papers invalid.
	{"another province takes the signer's name", func(w *world) {
		w.useOFDFrom(stranger, newSelfSigner("某局", "", keys().leafKey))
		w.anchor(zhejiang, "harbour").Name = "某局"
	}, verdict.Indeterminate, inDoubt},
	{"another province takes the authority's code as a name", func(w *world) {
		w.useOFDFrom(stranger, newSelfSigner("某局", stranger, keys().leafKey))
		w.anchor(zhejiang, "harbour").Name = stranger
	}, verdict.Indeterminate, inDoubt},
	{"another province has an anchor with the id that a code names", func(w *world) {
		w.useCodeOfUnlistedKey("440000", harbour)
		w.cred.Anchor = "harbour"
	}, verdict.Indeterminate, inDoubt},
	{
		"another province lists the certificate as its own",
		func(w *world) { w.listInZhejiang(useStrangerOFDUnderRoot(w).Raw) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"another province lists the certificate as stolen",
		func(w *world) { markKeyStolen(w.listInZhejiang(useStrangerOFDUnderRoot(w).Raw)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{"another province withdraws the CA for that subject", func(w *world) {
		useStrangerOFD(w)
		a := w.listInZhejiang(keys().ca.Raw)
		a.Subjects = []string{stranger}
		withdraw(a, issuedAt-day)
	}, verdict.Indeterminate, inDoubt},
	{"another province says that the certificate is revoked", func(w *world) {
		w.revokeCertificate(shanghai, statuslog.CRLAuthority, useStrangerOFD(w).Certificate)
	}, verdict.Indeterminate, inDoubt},
	{"other provinces have listed all issuers", func(w *world) {
		useStrangerOFD(w)
		declareAllIssuersListed(w, shanghai)
		declareAllIssuersListed(w, zhejiang)
	}, verdict.Indeterminate, notEnrolled},

	// Withdrawals and revocations are not escaped.
	{"withdrawn CA, certificate retouched", func(w *world) {
		w.useOFDFrom(police, signerWithAlteredCert())
		withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
	}, verdict.Indeterminate, inDoubt},
	{"compromised CA, self-made certificate of the same key", func(w *world) {
		w.useOFDFrom(police, newSelfSigner("x", "", keys().leafKey))
		markKeyStolen(w.anchor(shanghai, "ca"))
	}, verdict.Indeterminate, inDoubt},
	{"withdrawn CA, the authority only among its subjects", func(w *world) {
		w.useOFDFrom("", newSelfSigner("x", unenrolled, keys().leafKey))
		w.anchor(shanghai, "ca").Subjects = []string{unenrolled}
		withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
	}, verdict.Indeterminate, inDoubt},
	{"withdrawn CA, the certificate's code retouched and no other named", func(w *world) {
		der := bytes.Replace(keys().leaf, []byte(police), []byte(stranger), 1)
		w.useOFDFrom("", ofdtest.Identity{Certificate: mustParseCert(der), Key: keys().leafKey})
		withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
	}, verdict.Indeterminate, inDoubt},
	{"withdrawn CA, the code names another anchor", func(w *world) {
		w.useCodeOfUnlistedKey(shanghai, police, keys().leaf)
		withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
	}, verdict.Invalid, findingList{verdict.AnchorWithdrawn}},
	{"stolen key under a self-made certificate", func(w *world) {
		w.useOFDFrom(police, newSelfSigner("x", "", keys().policeKey))
		markKeyStolen(w.policeAnchor())
	},
		verdict.Invalid, findingList{verdict.KeyCompromised, verdict.StatusNotPublished}},
	{"stolen key, the code names another anchor", func(w *world) {
		markKeyStolen(w.policeAnchor())
		w.cred.Anchor = "new"
	}, verdict.Invalid, findingList{verdict.KeyCompromised}},
	{"withdrawn, no anchor named, another key hint", func(w *world) {
		w.cred.Anchor = ""
		w.cred.KID = []byte("12345678")
		withdraw(w.policeAnchor(), issuedAt-day)
	},
		verdict.Invalid, findingList{verdict.AnchorWithdrawn}},
	{"unlisted certificate, revoked at home", func(w *world) {
		by := newCertifiedSigner("局", unenrolled)
		w.useOFDFrom(unenrolled, by)
		w.revokeCertificate(shanghai, statuslog.CRLAuthority, by.Certificate)
	}, verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"unlisted certificate whose CA was revoked without a reason", func(w *world) {
		w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled))
		w.revokeByRoot(keys().ca, certs.Unspecified, issuedAt-day)
	}, verdict.Indeterminate, inDoubt},
	{"unlisted certificate whose CA was compromised", func(w *world) {
		w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled))
		w.revokeByRoot(keys().ca, certs.CACompromise, issuedAt-day)
	}, verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"revoked licence under an unknown key", func(w *world) {
		w.useCodeOfUnlistedKey(shanghai, police)
		w.logStatus(statuslog.StatusRevoked, issuedAt)
	},
		verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{"revoked licence under a renewed certificate", func(w *world) {
		w.useOFDFrom(harbour, newCertifiedSigner("港务局", harbour))
		w.cred.Handle = defaultHandle[:]
		w.logEvent(zhejiang, harbour, 0, statuslog.Event{Status: statuslog.StatusRevoked, Effective: issuedAt})
	}, verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{"the home has dropped entries", func(w *world) {
		w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled))
		w.adjustView = func(v *registry.View) { v.Provinces[shanghai].DroppedEntries = "anchor x was removed" }
	}, verdict.Indeterminate, inDoubt},
	{"the home has discarded an attacker's entries", func(w *world) {
		w.useCodeOfUnlistedKey(shanghai, unenrolled)
		w.adjustView = func(v *registry.View) { v.Provinces[shanghai].Entry.Compromised = &national.Compromise{} }
	}, verdict.Indeterminate, inDoubt},

	// A province has listed all issuers of a type.
	{"all issuers listed", func(w *world) {
		w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled))
		declareAllIssuersListed(w, shanghai)
	}, verdict.Invalid, ruledOut},
	{"all issuers listed, code of an unknown key", func(w *world) {
		w.useCodeOfUnlistedKey(shanghai, police)
		declareAllIssuersListed(w, shanghai)
	}, verdict.Invalid, ruledOut},
	{"all issuers listed, code that names the province and a foreign authority", func(w *world) {
		w.useCodeOfUnlistedKey(shanghai, stranger)
		declareAllIssuersListed(w, shanghai)
	},
		verdict.Indeterminate, notEnrolled},
	{"all issuers of another type listed", func(w *world) {
		w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled))
		w.lists[shanghai].CompleteTypes = []string{health}
	}, verdict.Indeterminate, notEnrolled},
	{"all issuers listed, list stale", func(w *world) {
		w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled))
		declareAllIssuersListed(w, shanghai)
		makeHeadStale(w)
	},
		verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList}},
	{"all issuers listed, clock in doubt", func(w *world) {
		w.useCodeOfUnlistedKey(shanghai, unenrolled)
		declareAllIssuersListed(w, shanghai)
		w.input.ClockInDoubt = true
	}, verdict.Indeterminate,
		findingList{verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList, verdict.ClockInDoubt}},
	{"the home's list has not arrived", func(w *world) {
		w.useOFDFrom(unenrolled, newCertifiedSigner("局", unenrolled))
		delete(w.lists, shanghai)
	}, verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList}},
	{"all issuers listed, this one for another type", func(w *world) {
		w.policeAnchor().CredentialTypes = []string{health}
		declareAllIssuersListed(w, shanghai)
	},
		verdict.Invalid, findingList{verdict.IssuerRuledOut, verdict.TypeNotGranted}},
	{"no authority named, the province has listed all issuers", func(w *world) {
		w.useCodeOfUnlistedKey(shanghai, police)
		w.cred.Authority = ""
		declareAllIssuersListed(w, shanghai)
	}, verdict.Invalid, findingList{verdict.IssuerRuledOut}},
}

// useStrangerOFDUnderRoot is like useStrangerOFD, but the root issues the certificate directly, so
// that any province can list it.
func useStrangerOFDUnderRoot(w *world) *certs.Certificate {
	k := keys()
	t := certs.Template{CommonName: "某局", NotBefore: certStart, NotAfter: certEnd}
	c := mustParseCert(must(certs.Issue(rand.Reader, t, k.leafKey.Public(), k.root, k.rootKey)))
	w.useOFDFrom(stranger, ofdtest.Identity{Certificate: c, Key: k.leafKey})
	return c
}

// The verdict on an unlisted issuer's credential reports the issuer as claimed, and nothing as
// verified. The first file is sealed by 某市市场监督管理局 under a certificate from the test CA.
func TestUnlistedIssuerIsOnlyClaimed(t *testing.T) {
	w := newWorld(t)
	w.input.Disclose = true
	useStrangerOFD(w)
	v := w.judge()
	c := v.Claimed
	if c.Name != "某市市场监督管理局" {
		t.Errorf("Name = %q, want 某市市场监督管理局", c.Name)
	}

	if c.Authority != stranger {
		t.Errorf("Authority = %v, want %v", c.Authority, stranger)
	}

	if !c.Signed {
		t.Error("Signed = false, want true")
	}

	if !c.ChainsToRoot {
		t.Error("ChainsToRoot = false, want true")
	}

	if c.Seal == "" {
		t.Error("Seal is empty, want the seal's name")
	}

	if !strings.Contains(c.CertifiedBy, "test CA") {
		t.Errorf("CertifiedBy = %q, want the test CA", c.CertifiedBy)
	}

	if v.Issuer != nil {
		t.Errorf("Issuer = %v, want nil", v.Issuer)
	}

	if v.Credential.Fields != nil {
		t.Errorf("Credential.Fields = %v, want nil", v.Credential.Fields)
	}

	if v.Credential.TypeName != "" {
		t.Errorf("Credential.TypeName = %q, want none", v.Credential.TypeName)
	}

	w.useOFDFrom(stranger, newSelfSigner("a\x1b[2Jb\u202ec", "", keys().leafKey))
	c = w.judge().Claimed
	if strings.ContainsAny(c.Name+c.CertifiedBy, "\x1b\u202e") {
		t.Errorf("Name, CertifiedBy = %q, %q, want no control characters", c.Name, c.CertifiedBy)
	}

	if !c.Signed {
		t.Error("self-signed: Signed = false, want true")
	}

	if c.ChainsToRoot {
		t.Error("self-signed: ChainsToRoot = true, want false")
	}

	w.useCodeOfUnlistedKey(shanghai, unenrolled)
	if c := w.judge().Claimed; *c != (verdict.ClaimedIssuer{Authority: unenrolled}) {
		t.Errorf("claimed = %+v, want only the authority", c)
	}
}

func TestApparentIssuerIsTheNamedAuthority(t *testing.T) {
	w := newWorld(t)
	w.useOFDFrom(harbour, newCertifiedSigner("港务局", harbour))
	if got := w.judge().ApparentIssuer; got == nil || got.Authority != harbour {
		t.Errorf("ApparentIssuer = %v, want the authority %s", got, harbour)
	}
}
