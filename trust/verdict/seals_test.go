package verdict_test

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A sealing describes how a row's sealed document differs from a valid one.
type sealing struct {
	seal     ofdtest.Seal
	signing  ofdtest.SignOptions
	metadata []string
	after    func(ofdtest.Files) ofdtest.Files
	again    func(*ofdtest.SignOptions) // adds a second signature with these changes
	before   func(*ofdtest.SignOptions) // adds an older signature over the page, with these changes
	carried  bool                       // the signer's certificate is not an anchor, but under the CA

	by        ofdtest.Identity // the signer; none: the police
	at        trust.Time       // of signing; 0: issued
	algorithm []int            // that the signature names; nil: the right one
	form      string           // of the signature; "": v4
}

func holderOf(der []byte) *certs.Certificate { return must(certs.Parse(der)) }

// sealed makes the credential an OFD of the police, with a seal made under second, which it makes a
// maker's anchor.
func (w *world) sealed(change func(*sealing)) {
	w.t.Helper()
	k := keys()
	w.police().Formats = []string{ofd.Format}
	w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	w.anchor(shanghai, "ca").Formats = []string{ofd.Format}
	w.anchor(shanghai, "ca").StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	maker := w.anchor(shanghai, "second")
	maker.Roles = []list.Role{list.RoleSealMaker}
	maker.CredentialTypes = []string{}

	number := must(identifier.NewLicence(residence, police, "20260001", 1))
	x := &sealing{metadata: []string{"ZZBS", number.Text(), "有效期截止日期", "20270101"}}
	x.seal = ofdtest.Seal{Version: 4, CreatedAt: grant, NotBefore: grant, NotAfter: end}
	change(x)
	by := w.listedPolice()
	if x.carried {
		by = ofdtest.Identity{Certificate: holderOf(k.leaf), Key: k.leafKey}
	}

	if x.by.Key != nil {
		by = x.by
	}

	if x.seal.Maker.Key == nil {
		x.seal.Maker = ofdtest.Identity{Certificate: holderOf(k.second), Key: k.secondKey}
	}

	if x.seal.Signers == nil {
		x.seal.Signers = [][]byte{by.Certificate.Raw}
	}

	x.signing.Value = ofdtest.Value{
		Stamp:     x.signing.Value.Stamp,
		Form:      cmp.Or(x.form, ofdtest.FormV4),
		Signer:    by,
		Seal:      x.seal.Make(w.t),
		Time:      cmp.Or(x.at, issued),
		Algorithm: x.algorithm,
	}
	files := ofdtest.Document(x.metadata...)
	if x.before != nil {
		older := x.signing
		older.ShouldCover = func(name string) bool { return name == pageFile }
		x.before(&older)
		files = files.Sign(w.t, older)
	}

	files = files.Sign(w.t, x.signing)
	if x.again != nil {
		other := x.signing
		other.ShouldCover = nil
		x.again(&other)
		files = files.Sign(w.t, other)
	}

	if x.after != nil {
		files = x.after(files)
	}

	w.file = files.Zip(w.t)
	w.c = must(ofd.Read(w.file, nil))
}

func plain(*sealing) {}

// sealedValue is a signature in the form of GB/T 38540 by somebody else, with a seal of the same
// maker for that signer.
func sealedValue(w *world, signer *certs.Certificate, key *sm2sig.PrivateKey, seal ofdtest.Seal) ofdtest.Value {
	seal.Signers = [][]byte{signer.Raw}
	return ofdtest.Value{
		Form:   ofdtest.FormV4,
		Signer: ofdtest.Identity{Certificate: signer, Key: key},
		Seal:   seal.Make(w.t),
		Time:   issued,
	}
}

// aboutMaker logs a status for the seal maker's certificate.
func (w *world) aboutMaker(status statuslog.Status, at trust.Time) {
	c := holderOf(keys().second)
	key := subjectOf{shanghai, statuslog.KindCertificate, statuslog.CertificateSubject(c.Issuer(), c.SerialDER)}
	w.log.entries[key] = append(w.log.entries[key], statuslog.Entry{
		Authority: cityHall,
		Event:     statuslog.Event{Kind: statuslog.KindCertificate, Status: status, Effective: at},
	})
}

var library = string(must(identifier.MakeUSCC("11", "310000", "00000005")))

func revokedLongAgo(der []byte) statuslog.Event {
	e := certificateEvent(der)
	e.Effective = grant - day
	return e
}

// makerUnderCA seals a document under a maker of the city hall whose CA is not the signer's.
func makerUnderCA(w *world) {
	w.sealed(func(x *sealing) {
		x.seal.Maker = ofdtest.Identity{Certificate: holderOf(keys().unlisted), Key: keys().leafKey}
	})

	w.anchor(shanghai, "second").Certificate = keys().unlisted
}

// shareMaker lets the library list the city hall's seal maker too.
func (w *world) shareMaker() {
	a := *w.anchor(shanghai, "second")
	a.ID = "third"
	a.Authority = library
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
}

// sharedMaker seals a document under a maker that two authorities list, and logs a revocation of
// its certificate.
func sharedMaker(revokedBy string) func(*world) {
	return func(w *world) {
		w.sealed(plain)
		w.shareMaker()
		w.say(shanghai, revokedBy, 0, revokedLongAgo(keys().second))
	}
}

func plainStamp(*ofdtest.Stamp) {}

// stampedAt is a sealed document with a timestamp, by an anchor "stamper" of another authority.
func stampedAt(at trust.Time, change func(*ofdtest.Stamp)) func(*world) {
	return func(w *world) {
		k := keys()
		w.sealed(func(x *sealing) {
			x.signing.Value.Stamp = &ofdtest.Stamp{
				Signer: ofdtest.Identity{Certificate: holderOf(k.stamper), Key: k.harbourKey},
				Time:   at,
			}
			change(x.signing.Value.Stamp)
		})

		stamper := anchor("stamper", cityHall, k.stamper)
		stamper.Roles = []list.Role{list.RoleTimestamp}
		stamper.CredentialTypes = []string{}
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, stamper)
	}
}

const pageFile = "Doc_0/Pages/Page_0/Content.xml"

// Nobody without the key can change which of the signed contents a viewer displays.
func TestUnsignedPartsChooseNothing(t *testing.T) {
	const (
		document = "Doc_0/Document.xml"
		side     = "Doc_0/CustomDatas.xml"
	)
	metadata := func(until string) []byte {
		return []byte(
			`<CustomDatas><CustomData Name="ZZBS">1</CustomData><CustomData Name="ZZLXDM">` + residence +
				`</CustomData><CustomData Name="ZZYXQJZRQ">` + until + `</CustomData></CustomDatas>`,
		)
	}

	base := ofdtest.Document().WithFile(side, metadata("20270101"))
	twoRoots := base.WithFile("Doc_0/Old.bin",
		slices.Concat([]byte(`<?xml version="1.0"?> <!-- a > b -->`), base.Data(document)))
	rootAt := func(name string) func(ofdtest.Files) ofdtest.Files {
		return func(f ofdtest.Files) ofdtest.Files {
			return f.WithFile("OFD.xml", bytes.Replace(f.Data("OFD.xml"), []byte(document), []byte(name), 1))
		}
	}

	for name, test := range map[string]struct {
		files      ofdtest.Files
		coverEntry bool
		after      func(ofdtest.Files) ofdtest.Files
		want       verdict.Result
	}{
		"one root":                    {base, false, nil, verdict.Valid},
		"two roots, the entry signed": {twoRoots, true, nil, verdict.Valid},
		"two roots":                   {twoRoots, false, nil, verdict.Indeterminate},
		"the other root":              {twoRoots, false, rootAt("Doc_0/Old.bin"), verdict.Indeterminate},
		"a page as the root":          {base, false, rootAt(pageFile), verdict.Indeterminate},
		"two files of metadata": {
			base.WithFile("CustomDatas.xml", metadata("20200101")),
			true,
			nil,
			verdict.NotRead,
		},
		"a page moved": {base, true, func(f ofdtest.Files) ofdtest.Files {
			return f.WithFile("Doc_0/Signs/Sign_0/"+pageFile, f.Data(pageFile)).WithoutFile(pageFile)
		}, verdict.Invalid},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			var x *sealing
			w.sealed(func(used *sealing) { x = used })
			x.signing.FormatReference = func(name string) string { return name }
			x.signing.ShouldCover = func(name string) bool {
				return name != ofdbuild.SignatureListFile && (test.coverEntry || name != "OFD.xml")
			}

			files := test.files.Sign(t, x.signing)
			if test.after != nil {
				files = test.after(files)
			}

			got := verdict.NotRead
			if c, err := ofd.Read(files.Zip(t), nil); err == nil {
				w.c = c
				got = w.judge().Result
			}

			if got != test.want {
				t.Errorf("verdict = %s, want %s", got, test.want)
			}
		})
	}
}

var sealRows = []row{
	{"inside an image", func(w *world) { w.c.Container = "an image" }, verdict.Valid, codes{verdict.PartJudged}},
	{"a sealed document", func(w *world) { w.sealed(plain) }, verdict.Valid, codes{verdict.StatusNotPublished}},
	{
		"signer under a CA that lists it",
		func(w *world) { w.sealed(func(x *sealing) { x.carried = true }) },
		verdict.Valid,
		codes{verdict.StatusNotPublished},
	},
	{"status kept by identifier", func(w *world) {
		w.sealed(plain)
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grant}
	}, verdict.Indeterminate, codes{verdict.SubjectKeyMissing}},
	{"a page altered", func(w *world) {
		w.sealed(func(x *sealing) {
			x.after = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile(pageFile, append(bytes.Clone(f.Data(pageFile)), ' '))
			}
		})
	}, verdict.Invalid, codes{verdict.ContentAltered, verdict.StatusNotPublished}},
	{"Signature.xml of another document", func(w *world) {
		w.sealed(func(x *sealing) {
			x.after = func(f ofdtest.Files) ofdtest.Files {
				const name = "Doc_0/Signs/Sign_0/Signature.xml"
				return f.WithFile(name, append(bytes.Clone(f.Data(name)), ' '))
			}
		})
	}, verdict.Invalid, codes{verdict.ContentAltered, verdict.StatusNotPublished}},
	{"a page that no reference covers", func(w *world) {
		w.sealed(func(x *sealing) { x.signing.ShouldCover = func(n string) bool { return n == "OFD.xml" } })
	}, verdict.Indeterminate, codes{verdict.ContentNotCovered, verdict.StatusNotPublished}},
	{"metadata that no reference covers", func(w *world) {
		w.sealed(func(x *sealing) {
			x.signing.ShouldCover = func(n string) bool { return n != "OFD.xml" && n != "Doc_0/Signs/Signatures.xml" }
		})
	}, verdict.Indeterminate, codes{verdict.ContentNotCovered}},
	{"check method SHA-1", func(w *world) { w.sealed(func(x *sealing) { x.signing.CheckMethod = "SHA1" }) },
		verdict.Indeterminate, codes{verdict.AlgorithmWeak, verdict.StatusNotPublished}},
	{"check method SHA-1, and an altered page", func(w *world) {
		w.sealed(func(x *sealing) {
			x.signing.CheckMethod = "SHA1"
			x.after = func(f ofdtest.Files) ofdtest.Files { return f.WithFile(pageFile, []byte("<a/>")) }
		})
	}, verdict.Invalid, codes{verdict.ContentAltered, verdict.AlgorithmWeak, verdict.StatusNotPublished}},
	{"SM3 digests under the name of MD5", func(w *world) {
		w.sealed(func(x *sealing) {
			x.signing.ModifyXML = func(xml []byte) []byte {
				return bytes.Replace(xml, []byte("1.2.156.10197.1.401"), []byte("MD5"), 1)
			}
		})
	}, verdict.Indeterminate, codes{verdict.ContentNotCovered, verdict.ContentUndecided, verdict.StatusNotPublished}},
	{
		"an identifier without a type",
		func(w *world) { w.sealed(func(x *sealing) { x.metadata[1] = "1" }) },
		verdict.Indeterminate,
		codes{verdict.TypeNotGranted, verdict.StatusNotPublished},
	},
	{
		"seal forged",
		func(w *world) { w.sealed(func(x *sealing) { x.seal.Forge = true }) },
		verdict.Invalid,
		codes{verdict.SealInvalid, verdict.StatusNotPublished},
	},
	{"seal by an authority without the role", func(w *world) {
		w.sealed(func(x *sealing) {
			x.seal.Maker = ofdtest.Identity{Certificate: holderOf(keys().police), Key: keys().policeKey}
		})
	}, verdict.Indeterminate, codes{verdict.SealUndecided, verdict.StatusNotPublished}},
	{"no maker of seals is listed", func(w *world) {
		w.sealed(plain)
		m := w.anchor(shanghai, "second")
		m.Roles = []list.Role{list.RoleTimestamp}
	}, verdict.Indeterminate, codes{verdict.SealUndecided, verdict.StatusNotPublished}},
	{
		"seal ended before",
		func(w *world) { w.sealed(func(x *sealing) { x.seal.NotAfter = issued - day }) },
		verdict.Invalid,
		codes{verdict.SealNotInForce, verdict.StatusNotPublished},
	},
	{
		"seal ended since",
		func(w *world) { w.sealed(func(x *sealing) { x.seal.NotAfter = issued + 1 }) },
		verdict.Valid,
		codes{verdict.SealEndedLater, verdict.StatusNotPublished},
	},
	{
		"seal of somebody else",
		func(w *world) { w.sealed(func(x *sealing) { x.seal.Signers = [][]byte{keys().harbour} }) },
		verdict.Invalid,
		codes{verdict.SealOfOthers, verdict.StatusNotPublished},
	},
	{"another seal file", func(w *world) {
		w.sealed(func(x *sealing) { x.signing.SealFile = func(s []byte) []byte { return s[2:] } })
	}, verdict.Invalid, codes{verdict.SealFileDiffers, verdict.StatusNotPublished}},
	{"an older signature, not good", func(w *world) {
		w.sealed(
			func(x *sealing) { x.before = func(s *ofdtest.SignOptions) { s.Value.Signer.Key = keys().harbourKey } },
		)
	},
		verdict.Invalid, codes{verdict.OtherSignatureBad, verdict.StatusNotPublished}},
	{
		"another signature, good",
		func(w *world) { w.sealed(func(x *sealing) { x.again = func(*ofdtest.SignOptions) {} }) },
		verdict.Valid,
		codes{verdict.StatusNotPublished},
	},
	{
		"an older signature, good",
		func(w *world) { w.sealed(func(x *sealing) { x.before = func(*ofdtest.SignOptions) {} }) },
		verdict.Valid,
		codes{verdict.StatusNotPublished},
	},
	{"an older signature, that says nothing", func(w *world) {
		w.sealed(func(x *sealing) { x.before = func(s *ofdtest.SignOptions) { s.CheckMethod = "MD5" } })
	}, verdict.Indeterminate, codes{verdict.OtherSignatureOpen, verdict.StatusNotPublished}},
	{"another signature, after one over the list of signatures", func(w *world) {
		w.sealed(func(x *sealing) {
			x.signing.ShouldCover = func(string) bool { return true }
			x.again = func(*ofdtest.SignOptions) {}
		})
	}, verdict.Valid, codes{verdict.StatusNotPublished}},
	{"another listed issuer's signature, after one over the list of signatures", func(w *world) {
		w.sealed(func(x *sealing) {
			x.signing.ShouldCover = func(string) bool { return true }
			x.again = func(s *ofdtest.SignOptions) {
				s.Value = sealedValue(w, holderOf(keys().harbour), keys().harbourKey, x.seal)
			}
		})
	}, verdict.Indeterminate, codes{verdict.ContentAppended, verdict.LaterSignature, verdict.StatusNotPublished}},
	{"maker revoked before the seal", func(w *world) {
		w.sealed(plain)
		w.aboutMaker(statuslog.StatusRevoked, grant-day)
	}, verdict.Invalid, codes{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker revoked before two seals", func(w *world) {
		w.sealed(func(x *sealing) { x.before = func(*ofdtest.SignOptions) {} })
		w.aboutMaker(statuslog.StatusRevoked, grant-day)
	}, verdict.Invalid, codes{verdict.OtherSignatureRevoked, verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker revoked before a forged seal", func(w *world) {
		w.sealed(func(x *sealing) { x.seal.Forge = true })
		w.aboutMaker(statuslog.StatusRevoked, grant-day)
	}, verdict.Invalid, codes{verdict.SealInvalid, verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker revoked after the sealing", func(w *world) {
		w.sealed(plain)
		w.aboutMaker(statuslog.StatusRevoked, issued+1)
	}, verdict.Valid, codes{verdict.StatusNotPublished}},
	{"maker cancelled after the seal", func(w *world) {
		w.sealed(plain)
		w.aboutMaker(statuslog.StatusCancelled, grant+1)
	}, verdict.Valid, codes{verdict.StatusNotPublished}},
	{"maker revoked after the seal, which an attacker may have backdated", func(w *world) {
		w.sealed(plain)
		w.aboutMaker(statuslog.StatusRevoked, issued)
	}, verdict.Indeterminate, codes{verdict.SealUndecided, verdict.StatusNotPublished}},
	{
		"maker revoked by the document's issuer",
		sharedMaker(police),
		verdict.Invalid,
		codes{verdict.SealMakerRevoked, verdict.StatusNotPublished},
	},
	{
		"maker revoked by a CRL",
		sharedMaker(statuslog.CRLAuthority),
		verdict.Invalid,
		codes{verdict.SealMakerRevoked, verdict.StatusNotPublished},
	},
	{
		"maker revoked by one of two authorities that list it",
		sharedMaker(cityHall),
		verdict.Indeterminate,
		codes{verdict.SealUndecided, verdict.StatusNotPublished},
	},
	{"maker revoked by the authority that its certificate names", func(w *world) {
		k := keys()
		own := must(certs.Issue(
			rand.Reader,
			certs.Template{CommonName: "maker", OrganizationCode: library, NotBefore: begin, NotAfter: end},
			k.secondKey.Public(),
			k.root,
			k.rootKey,
		))
		w.sealed(func(x *sealing) { x.seal.Maker = ofdtest.Identity{Certificate: holderOf(own), Key: k.secondKey} })
		w.anchor(shanghai, "second").Certificate = own
		w.shareMaker()
		w.say(shanghai, library, 0, revokedLongAgo(own))
	}, verdict.Invalid, codes{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker revoked by another authority that lists its CA", func(w *world) {
		k := keys()
		makerUnderCA(w)
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, anchor("their-ca", library, k.ca.Raw))
		w.say(shanghai, library, 0, revokedLongAgo(k.unlisted))
		w.say(shanghai, library, 1, revokedLongAgo(k.ca.Raw))
	}, verdict.Valid, codes{verdict.StatusNotPublished}},
	{"timestamp by an authority that a CRL has revoked", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		w.say(shanghai, statuslog.CRLAuthority, 0, certificateEvent(keys().stamper))
	}, verdict.Valid, codes{verdict.TimestampIgnored, verdict.StatusNotPublished}},
	{"maker suspended", func(w *world) {
		w.sealed(plain)
		w.aboutMaker(statuslog.StatusSuspended, issued)
	}, verdict.Indeterminate, codes{verdict.SealUndecided, verdict.StatusNotPublished}},
	{"CRL of the maker's CA, past its next update", func(w *world) {
		makerUnderCA(w)
		w.crl(keys().ca, now-1)
	}, verdict.Valid, codes{verdict.StatusNotPublished}},
	{"CRL of the maker never fetched", func(w *world) {
		makerUnderCA(w)
		for i, a := range w.lists[shanghai].Anchors {
			if a.HasRole(list.RoleSealMaker) {
				w.lists[shanghai].Anchors[i].CRLs = []string{crlAddress}
			}
		}
	}, verdict.Indeterminate, codes{verdict.SealMakerCRLUnavailable, verdict.StatusNotPublished}},
	{"CRL of the maker's CA, past grace", func(w *world) {
		makerUnderCA(w)
		w.crl(keys().ca, now-86401)
	}, verdict.Indeterminate, codes{verdict.SealMakerCRLUnavailable, verdict.StatusNotPublished}},
	{"partition of the maker, past grace", func(w *world) {
		makerUnderCA(w)
		w.partition(w.anchor(shanghai, "second"), keys().ca, now-86401)
	}, verdict.Indeterminate, codes{verdict.SealMakerCRLUnavailable, verdict.StatusNotPublished}},
	{"maker revoked before the seal, CRL past grace", func(w *world) {
		makerUnderCA(w)
		w.crl(keys().ca, now-86401)
		w.say(shanghai, cityHall, 0, revokedLongAgo(keys().unlisted))
	}, verdict.Invalid, codes{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{
		"signed by a clock that is as far ahead as clocks may be",
		func(w *world) { w.sealed(func(x *sealing) { x.at = now + skew }) },
		verdict.Valid,
		codes{verdict.StatusNotPublished},
	},
	{
		"signed a second further ahead",
		func(w *world) { w.sealed(func(x *sealing) { x.at = now + skew + 1 }) },
		verdict.Indeterminate,
		codes{verdict.TimeZoneUnclear, verdict.StatusNotPublished},
	},
	{
		"timestamp",
		stampedAt(issued+3600, plainStamp),
		verdict.Valid,
		codes{verdict.Timestamped, verdict.StatusNotPublished},
	},
	{"timestamp by nobody", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		w.anchor(shanghai, "stamper").Roles = []list.Role{list.RoleIssuer}
	}, verdict.Valid, codes{verdict.TimestampIgnored, verdict.StatusNotPublished}},
	{
		"timestamp over something else",
		stampedAt(issued+3600, func(s *ofdtest.Stamp) { s.StampedBytes = []byte("x") }),
		verdict.Invalid,
		codes{verdict.TimestampInvalid, verdict.StatusNotPublished},
	},
	{"key compromised after the timestamp", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		compromise(w, issued+7200)
	}, verdict.Valid, codes{verdict.KeyCompromisedStamped, verdict.Timestamped, verdict.StatusNotPublished}},
	{"timestamp, the signer's certificate revoked later", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		e := certificateEvent(w.police().Certificate)
		e.Effective = issued + 7200
		w.say(shanghai, police, 0, e)
	}, verdict.Valid, codes{verdict.Timestamped, verdict.CertificateRevokedLater, verdict.StatusNotPublished}},
	{"timestamp, the signer's certificate revoked before it", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		e := certificateEvent(w.police().Certificate)
		e.Effective = issued + 1800
		w.say(shanghai, police, 0, e)
	}, verdict.Invalid, codes{verdict.CertificateRevoked, verdict.Timestamped, verdict.StatusNotPublished}},
	{"key compromised between the signer's time and the timestamp", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		compromise(w, issued+1800)
	}, verdict.Invalid, codes{verdict.KeyCompromised, verdict.Timestamped, verdict.StatusNotPublished}},
	{"stamped after the anchor was withdrawn", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		withdraw(w.police(), issued+1800)
	}, verdict.Invalid, codes{verdict.AnchorWithdrawn, verdict.Timestamped, verdict.StatusNotPublished}},
	{"stamped with a key that was revoked later, asked about a day before that", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		e := certificateEvent(keys().stamper)
		e.Effective = now - 10
		w.say(shanghai, cityHall, 0, e)
		w.q.ValidAt = now - 100
	}, verdict.Valid, codes{verdict.TimestampIgnored, verdict.StatusNotPublished}},
	{"signed before the grant, stamped after it", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		w.police().Since = issued + 1800
	}, verdict.Indeterminate, codes{verdict.AnchorNotYetGranted, verdict.Timestamped, verdict.StatusNotPublished}},
	{"signed during a suspension, stamped after it", func(w *world) {
		stampedAt(issued+3600, plainStamp)(w)
		suspend(w.police(), issued-100)
		reinstate(w.police(), issued+1800)
	}, verdict.Indeterminate, codes{verdict.AnchorSuspended, verdict.Timestamped, verdict.StatusNotPublished}},
	{"format not granted", func(w *world) {
		w.sealed(plain)
		w.police().Formats = []string{"HT1"}
	}, verdict.Indeterminate, codes{verdict.FormatNotGranted, verdict.StatusNotPublished}},
	{"of an unlisted signer", func(w *world) {
		w.sealed(func(x *sealing) { x.carried = true })
		w.anchor(shanghai, "ca").Subjects = []string{stranger}
	}, verdict.Indeterminate, codes{verdict.IssuerNotEnrolled}},
	{"a copy for one purpose that has ended", func(w *world) {
		w.sealed(func(x *sealing) { x.metadata = append(x.metadata, "加注件有效期截止日期", "20260101") })
	}, verdict.Invalid, codes{verdict.CopyEnded, verdict.StatusNotPublished}},
	{"a copy for one purpose that goes on", func(w *world) {
		w.sealed(func(x *sealing) { x.metadata = append(x.metadata, "加注件有效期截止日期", "20261231") })
	}, verdict.Valid, codes{verdict.AnnotatedCopy, verdict.StatusNotPublished}},
	{"a copy that has ended, and so has the licence", func(w *world) {
		w.sealed(func(x *sealing) {
			x.metadata = append(x.metadata[:2], "有效期截止日期", "20260102", "加注件有效期截止日期", "20260101")
		})
	}, verdict.Invalid, codes{verdict.Expired, verdict.StatusNotPublished}},
	{"expired by its metadata", func(w *world) {
		w.sealed(func(x *sealing) { x.metadata[3] = "20260101" })
	}, verdict.Invalid, codes{verdict.Expired, verdict.StatusNotPublished}},
}
