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

// certified returns a signer with a new key, whose certificate the test CA issued.
func certified(name, code string) ofdtest.Identity {
	k := keys()
	key := must(sm2sig.Generate(rand.Reader))
	t := certs.Template{CommonName: name, OrganizationCode: code, NotBefore: begin, NotAfter: end}
	return ofdtest.Identity{
		Certificate: holderOf(must(certs.Issue(rand.Reader, t, key.Public(), k.ca, k.caKey))),
		Key:         key,
	}
}

// selfMade returns a signer that has certified its key itself.
func selfMade(name, code string, key *sm2sig.PrivateKey) ofdtest.Identity {
	t := certs.Template{CommonName: name, OrganizationCode: code, NotBefore: begin, NotAfter: end}
	return ofdtest.Identity{Certificate: holderOf(must(certs.CreateSelfSigned(rand.Reader, t, key))), Key: key}
}

// retouched returns the listed CA's leaf with one digit of its name changed.
func retouched() ofdtest.Identity {
	return ofdtest.Identity{
		Certificate: holderOf(bytes.Replace(keys().leaf, []byte("leaf"), []byte("1eaf"), 1)),
		Key:         keys().leafKey,
	}
}

// paper makes the credential an OFD in the name of an authority, or of none.
func (w *world) paper(authority string, by ofdtest.Identity, more ...func(*sealing)) {
	w.sealed(func(x *sealing) {
		x.by = by
		x.metadata = nil
		if authority != "" {
			x.metadata = []string{"ZZBS", must(identifier.NewLicence(residence, authority, "20260001", 1)).Text()}
		}

		for _, change := range more {
			change(x)
		}
	})
}

func strangersPaper(w *world, more ...func(*sealing)) ofdtest.Identity {
	by := certified("某市市场监督管理局", stranger)
	w.paper(stranger, by, more...)
	return by
}

// inZhejiang adds an anchor for OFD files to Zhejiang's list.
func (w *world) inZhejiang(certificate []byte) *list.Anchor {
	a := anchor("zz", harbour, certificate)
	a.Formats = []string{"OFD"}
	w.lists[zhejiang].Anchors = append(w.lists[zhejiang].Anchors, a)
	return w.anchor(zhejiang, "zz")
}

func (w *world) revokeCertificate(p trust.Province, authority string, c *certs.Certificate) {
	w.say(p, authority, 0, statuslog.Event{
		Kind:      statuslog.KindCertificate,
		Subject:   certificateSubject(c.Raw),
		Status:    statuslog.StatusRevoked,
		Effective: grant,
	})
}

func complete(w *world, p trust.Province) { w.lists[p].CompleteTypes = []string{residence} }

func stolen(a *list.Anchor) {
	a.CompromisedSince = issued - day
	a.LastTrustedIndex = new(uint64)
}

// codeOfNewKey makes the credential a code of an unlisted key and anchor.
func (w *world) codeOfNewKey(province trust.Province, authority string, chain ...[]byte) {
	c := claims()
	c.Province = province
	c.Anchor = "new"
	c.Authority = authority
	w.c = w.issue(c, keys().leafKey, chain...)
}

var (
	notEnrolled = codes{verdict.IssuerNotEnrolled}
	inDoubt     = codes{verdict.IssuerInDoubt, verdict.IssuerNotEnrolled}
	ruledOut    = codes{verdict.IssuerRuledOut}
)

var unlistedRows = []row{
	{
		"file of a province that has not joined",
		func(w *world) { strangersPaper(w) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"the same under a CA that nobody knows",
		func(w *world) { w.paper(stranger, selfMade("局", stranger, keys().leafKey)) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{"the same while a list of another province is stale", func(w *world) {
		strangersPaper(w)
		stale(w)
	}, verdict.Indeterminate, notEnrolled},
	{
		"file of an unlisted authority of a member",
		func(w *world) { w.paper(unenrolled, certified("局", unenrolled)) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{"the same, the member's list stale", func(w *world) {
		w.paper(unenrolled, certified("局", unenrolled))
		stale(w)
	},
		verdict.Indeterminate, codes{verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList}},
	{
		"code of a province that has not joined",
		func(w *world) { w.codeOfNewKey("440000", stranger) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"the same with a certificate",
		func(w *world) { w.codeOfNewKey("440000", stranger, keys().unlisted) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"code of an unknown key",
		func(w *world) { w.codeOfNewKey(shanghai, unenrolled) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"code of an unknown key that names a listed authority",
		func(w *world) { w.codeOfNewKey(shanghai, police) },
		verdict.Indeterminate,
		inDoubt,
	},

	// What is broken stays invalid.
	{"unlisted, signature broken", func(w *world) {
		strangersPaper(w)
		w.c.Signature = flip(w.c.Signature, 9)
	}, verdict.Invalid, codes{verdict.SignatureInvalid}},
	{"unlisted code with a certificate, signature broken", func(w *world) {
		w.codeOfNewKey("440000", stranger, keys().unlisted)
		w.c.Signature = flip(w.c.Signature, 9)
	}, verdict.Invalid, codes{verdict.SignatureInvalid}},
	{"unlisted, page altered", func(w *world) {
		strangersPaper(w, func(x *sealing) {
			x.after = func(f ofdtest.Files) ofdtest.Files { return f.WithFile(pageFile, []byte("<a/>")) }
		})
	}, verdict.Invalid, codes{verdict.ContentAltered}},
	{
		"unlisted, seal forged",
		func(w *world) { strangersPaper(w, func(x *sealing) { x.seal.Forge = true }) },
		verdict.Invalid,
		codes{verdict.SealInvalid},
	},
	{"unlisted, seal copied from another signer", func(w *world) {
		strangersPaper(w, func(x *sealing) { x.seal.Signers = [][]byte{keys().police} })
	}, verdict.Invalid, codes{verdict.SealOfOthers}},
	{"unlisted, seal expired before it was used", func(w *world) {
		strangersPaper(w, func(x *sealing) { x.seal.NotAfter = issued - day })
	}, verdict.Invalid, codes{verdict.SealNotInForce}},
	{"unlisted, seal in force only at the time of its timestamp", func(w *world) {
		strangersPaper(w, func(x *sealing) {
			x.seal.NotBefore = issued + day
			x.signing.Value.Stamp = &ofdtest.Stamp{Signer: certified("TSA", ""), Time: issued + day}
		})
	}, verdict.Indeterminate, codes{verdict.IssuerNotEnrolled, verdict.SealUndecided}},
	{"unlisted, page added", func(w *world) {
		strangersPaper(w, func(x *sealing) {
			x.after = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>"))
			}
		})
	}, verdict.Indeterminate, codes{verdict.IssuerNotEnrolled, verdict.ContentNotCovered}},

	// A certificate shows no impersonation.
	{
		"listed authority, self-made certificate",
		func(w *world) { w.paper(police, selfMade("police", "", keys().leafKey)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority only in the self-made certificate",
		func(w *world) { w.paper("", selfMade("x", police, keys().leafKey)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority, a company's certificate",
		func(w *world) { w.paper(police, certified("company", stranger)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority, another listed one's renewed certificate",
		func(w *world) { w.paper(police, certified("harbour", harbour)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority, a certificate without a code",
		func(w *world) { w.paper(police, certified("somebody", "")) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"listed authority, its renewed certificate",
		func(w *world) { w.paper(harbour, certified("港务局", harbour)) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{
		"the same, known by its subject",
		func(w *world) { w.paper(harbour, certified("harbour", "")) },
		verdict.Indeterminate,
		notEnrolled,
	},
	{"the same, all issuers listed", func(w *world) {
		w.paper(harbour, certified("港务局", harbour))
		complete(w, zhejiang)
	}, verdict.Indeterminate, notEnrolled},
	{"the same, the old key stolen", func(w *world) {
		w.paper(harbour, certified("港务局", harbour))
		stolen(w.anchor(zhejiang, "harbour"))
	}, verdict.Indeterminate, inDoubt},

	// No province makes another's papers invalid.
	{"another province takes the signer's name", func(w *world) {
		w.paper(stranger, selfMade("某局", "", keys().leafKey))
		w.anchor(zhejiang, "harbour").Name = "某局"
	}, verdict.Indeterminate, inDoubt},
	{"another province takes the authority's code as a name", func(w *world) {
		w.paper(stranger, selfMade("某局", stranger, keys().leafKey))
		w.anchor(zhejiang, "harbour").Name = stranger
	}, verdict.Indeterminate, inDoubt},
	{"another province has an anchor with the id that a code names", func(w *world) {
		w.codeOfNewKey("440000", harbour)
		w.c.Anchor = "harbour"
	}, verdict.Indeterminate, inDoubt},
	{
		"another province lists the certificate as its own",
		func(w *world) { w.inZhejiang(strangersPaperUnder(w).Raw) },
		verdict.Indeterminate,
		inDoubt,
	},
	{
		"another province lists the certificate as stolen",
		func(w *world) { stolen(w.inZhejiang(strangersPaperUnder(w).Raw)) },
		verdict.Indeterminate,
		inDoubt,
	},
	{"another province withdraws the CA for that subject", func(w *world) {
		strangersPaper(w)
		a := w.inZhejiang(keys().ca.Raw)
		a.Subjects = []string{stranger}
		withdraw(a, issued-day)
	}, verdict.Indeterminate, inDoubt},
	{"another province says that the certificate is revoked", func(w *world) {
		w.revokeCertificate(shanghai, statuslog.CRLAuthority, strangersPaper(w).Certificate)
	}, verdict.Indeterminate, inDoubt},
	{"other provinces have listed all issuers", func(w *world) {
		strangersPaper(w)
		complete(w, shanghai)
		complete(w, zhejiang)
	}, verdict.Indeterminate, notEnrolled},

	// Withdrawals and revocations are not escaped.
	{"withdrawn CA, certificate retouched", func(w *world) {
		w.paper(police, retouched())
		withdraw(w.anchor(shanghai, "ca"), issued-day)
	}, verdict.Indeterminate, inDoubt},
	{"compromised CA, self-made certificate of the same key", func(w *world) {
		w.paper(police, selfMade("x", "", keys().leafKey))
		stolen(w.anchor(shanghai, "ca"))
	}, verdict.Indeterminate, inDoubt},
	{"withdrawn CA, the authority only among its subjects", func(w *world) {
		w.paper("", selfMade("x", unenrolled, keys().leafKey))
		w.anchor(shanghai, "ca").Subjects = []string{unenrolled}
		withdraw(w.anchor(shanghai, "ca"), issued-day)
	}, verdict.Indeterminate, inDoubt},
	{"withdrawn CA, the certificate's code retouched and no other named", func(w *world) {
		der := bytes.Replace(keys().leaf, []byte(police), []byte(stranger), 1)
		w.paper("", ofdtest.Identity{Certificate: holderOf(der), Key: keys().leafKey})
		withdraw(w.anchor(shanghai, "ca"), issued-day)
	}, verdict.Indeterminate, inDoubt},
	{"withdrawn CA, the code names another anchor", func(w *world) {
		w.codeOfNewKey(shanghai, police, keys().leaf)
		withdraw(w.anchor(shanghai, "ca"), issued-day)
	}, verdict.Invalid, codes{verdict.AnchorWithdrawn}},
	{"stolen key under a self-made certificate", func(w *world) {
		w.paper(police, selfMade("x", "", keys().policeKey))
		stolen(w.police())
	},
		verdict.Invalid, codes{verdict.KeyCompromised, verdict.StatusNotPublished}},
	{"stolen key, the code names another anchor", func(w *world) {
		stolen(w.police())
		w.c.Anchor = "new"
	}, verdict.Invalid, codes{verdict.KeyCompromised}},
	{"withdrawn, no anchor named, another key hint", func(w *world) {
		w.c.Anchor = ""
		w.c.KID = []byte("12345678")
		withdraw(w.police(), issued-day)
	},
		verdict.Invalid, codes{verdict.AnchorWithdrawn}},
	{"unlisted certificate, revoked at home", func(w *world) {
		by := certified("局", unenrolled)
		w.paper(unenrolled, by)
		w.revokeCertificate(shanghai, statuslog.CRLAuthority, by.Certificate)
	}, verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"unlisted certificate whose CA was revoked without a reason", func(w *world) {
		w.paper(unenrolled, certified("局", unenrolled))
		w.rootRevokes(keys().ca, certs.Unspecified, issued-day)
	}, verdict.Indeterminate, inDoubt},
	{"unlisted certificate whose CA was compromised", func(w *world) {
		w.paper(unenrolled, certified("局", unenrolled))
		w.rootRevokes(keys().ca, certs.CACompromise, issued-day)
	}, verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"revoked licence under an unknown key", func(w *world) {
		w.codeOfNewKey(shanghai, police)
		w.state(statuslog.StatusRevoked, issued)
	},
		verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"revoked licence under a renewed certificate", func(w *world) {
		w.paper(harbour, certified("港务局", harbour))
		w.c.Handle = handle[:]
		w.say(zhejiang, harbour, 0, statuslog.Event{Status: statuslog.StatusRevoked, Effective: issued})
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"the home has dropped entries", func(w *world) {
		w.paper(unenrolled, certified("局", unenrolled))
		w.adjust = func(v *registry.View) { v.Provinces[shanghai].DroppedEntries = "anchor x was removed" }
	}, verdict.Indeterminate, inDoubt},
	{"the home has discarded an attacker's entries", func(w *world) {
		w.codeOfNewKey(shanghai, unenrolled)
		w.adjust = func(v *registry.View) { v.Provinces[shanghai].Entry.Compromised = &national.Compromise{} }
	}, verdict.Indeterminate, inDoubt},

	// A province has listed all issuers of a type.
	{"all issuers listed", func(w *world) {
		w.paper(unenrolled, certified("局", unenrolled))
		complete(w, shanghai)
	}, verdict.Invalid, ruledOut},
	{"all issuers listed, code of an unknown key", func(w *world) {
		w.codeOfNewKey(shanghai, police)
		complete(w, shanghai)
	}, verdict.Invalid, ruledOut},
	{"all issuers listed, code that names the province and a foreign authority", func(w *world) {
		w.codeOfNewKey(shanghai, stranger)
		complete(w, shanghai)
	},
		verdict.Indeterminate, notEnrolled},
	{"all issuers of another type listed", func(w *world) {
		w.paper(unenrolled, certified("局", unenrolled))
		w.lists[shanghai].CompleteTypes = []string{health}
	}, verdict.Indeterminate, notEnrolled},
	{"all issuers listed, list stale", func(w *world) {
		w.paper(unenrolled, certified("局", unenrolled))
		complete(w, shanghai)
		stale(w)
	},
		verdict.Indeterminate, codes{verdict.IssuerNotEnrolled, verdict.IssuerUnknownInOldList}},
	{"all issuers listed, this one for another type", func(w *world) {
		w.police().CredentialTypes = []string{health}
		complete(w, shanghai)
	},
		verdict.Invalid, codes{verdict.IssuerRuledOut, verdict.TypeNotGranted}},
	{"no authority named, the province has listed all issuers", func(w *world) {
		w.codeOfNewKey(shanghai, police)
		w.c.Authority = ""
		complete(w, shanghai)
	}, verdict.Invalid, codes{verdict.IssuerRuledOut}},
}

// strangersPaperUnder is strangersPaper under a certificate that a list can chain by itself.
func strangersPaperUnder(w *world) *certs.Certificate {
	k := keys()
	t := certs.Template{CommonName: "某局", NotBefore: begin, NotAfter: end}
	c := holderOf(must(certs.Issue(rand.Reader, t, k.leafKey.Public(), k.root, k.rootKey)))
	w.paper(stranger, ofdtest.Identity{Certificate: c, Key: k.leafKey})
	return c
}

func TestClaimed(t *testing.T) {
	w := newWorld(t)
	w.q.Disclose = true
	strangersPaper(w)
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

	w.paper(stranger, selfMade("a\x1b[2Jb\u202ec", "", keys().leafKey))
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

	w.codeOfNewKey(shanghai, unenrolled)
	if c := w.judge().Claimed; *c != (verdict.ClaimedIssuer{Authority: unenrolled}) {
		t.Errorf("claimed = %+v, want only the authority", c)
	}
}
