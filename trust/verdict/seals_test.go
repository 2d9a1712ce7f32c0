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

// ofdOptions describes how a sealed OFD differs from the default, which is valid.
type ofdOptions struct {
	seal             ofdtest.Seal
	signing          ofdtest.SignOptions
	metadata         []string
	editFiles        func(ofdtest.Files) ofdtest.Files
	laterSignature   func(*ofdtest.SignOptions) // adds a second signature with these changes
	earlierSignature func(*ofdtest.SignOptions) // adds an older signature over the page, with these changes
	signerUnderCA    bool                       // the signer's certificate is not an anchor, but under the CA

	signer    ofdtest.Identity // the signer; none: the police
	signedAt  trust.Time       // 0: issuedAt
	algorithm []int            // that the signature names; nil: the right one
	form      string           // of the signature; "": v4
}

func mustParseCert(der []byte) *certs.Certificate { return must(certs.Parse(der)) }

// useSealedOFD replaces the credential with an OFD that the police have sealed. It makes the anchor
// "second" the seal maker, and turns off the police's status coverage.
func (w *world) useSealedOFD(change func(*ofdOptions)) {
	w.t.Helper()
	k := keys()
	w.policeAnchor().Formats = []string{ofd.Format}
	w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	w.anchor(shanghai, "ca").Formats = []string{ofd.Format}
	w.anchor(shanghai, "ca").StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	maker := w.anchor(shanghai, "second")
	maker.Roles = []list.Role{list.RoleSealMaker}
	maker.CredentialTypes = []string{}

	number := must(identifier.NewLicence(residence, police, "20260001", 1))
	x := &ofdOptions{metadata: []string{"ZZBS", number.Text(), "有效期截止日期", "20270101"}}
	x.seal = ofdtest.Seal{Version: 4, CreatedAt: grantedAt, NotBefore: grantedAt, NotAfter: certEnd}
	change(x)
	by := w.listedPoliceSigner()
	if x.signerUnderCA {
		by = ofdtest.Identity{Certificate: mustParseCert(k.leaf), Key: k.leafKey}
	}

	if x.signer.Key != nil {
		by = x.signer
	}

	if x.seal.Maker.Key == nil {
		x.seal.Maker = ofdtest.Identity{Certificate: mustParseCert(k.second), Key: k.secondKey}
	}

	if x.seal.Signers == nil {
		x.seal.Signers = [][]byte{by.Certificate.Raw}
	}

	x.signing.Value = ofdtest.Value{
		Stamp:     x.signing.Value.Stamp,
		Form:      cmp.Or(x.form, ofdtest.FormV4),
		Signer:    by,
		Seal:      x.seal.Make(w.t),
		Time:      cmp.Or(x.signedAt, issuedAt),
		Algorithm: x.algorithm,
	}
	files := ofdtest.Document(x.metadata...)
	if x.earlierSignature != nil {
		older := x.signing
		older.ShouldCover = func(name string) bool { return name == pageFile }
		x.earlierSignature(&older)
		files = files.Sign(w.t, older)
	}

	files = files.Sign(w.t, x.signing)
	if x.laterSignature != nil {
		other := x.signing
		other.ShouldCover = nil
		x.laterSignature(&other)
		files = files.Sign(w.t, other)
	}

	if x.editFiles != nil {
		files = x.editFiles(files)
	}

	w.file = files.Zip(w.t)
	w.cred = must(ofd.Read(w.file, nil))
}

func defaultOFD(*ofdOptions) {}

// newSealSignature is a signature in the form of GB/T 38540 by somebody else, with a seal of the same
// maker for that signer.
func newSealSignature(w *world, signer *certs.Certificate, key *sm2sig.PrivateKey, seal ofdtest.Seal) ofdtest.Value {
	seal.Signers = [][]byte{signer.Raw}
	return ofdtest.Value{
		Form:   ofdtest.FormV4,
		Signer: ofdtest.Identity{Certificate: signer, Key: key},
		Seal:   seal.Make(w.t),
		Time:   issuedAt,
	}
}

// logMakerStatus logs a status for the seal maker's certificate.
func (w *world) logMakerStatus(status statuslog.Status, at trust.Time) {
	c := mustParseCert(keys().second)
	key := logKey{shanghai, statuslog.KindCertificate, statuslog.CertificateSubject(c.Issuer(), c.SerialDER)}
	w.log.entries[key] = append(w.log.entries[key], statuslog.Entry{
		Authority: cityHall,
		Event:     statuslog.Event{Kind: statuslog.KindCertificate, Status: status, Effective: at},
	})
}

var library = string(must(identifier.MakeUSCC("11", "310000", "00000005")))

func earlyRevocationEvent(der []byte) statuslog.Event {
	e := certRevocationEvent(der)
	e.Effective = grantedAt - day
	return e
}

// useMakerUnderCA uses an OFD whose seal maker belongs to the city hall, and has a different CA
// from the signer.
func useMakerUnderCA(w *world) {
	w.useSealedOFD(func(x *ofdOptions) {
		x.seal.Maker = ofdtest.Identity{Certificate: mustParseCert(keys().unlisted), Key: keys().leafKey}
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

// withSharedMakerRevokedBy seals a document under a maker that two authorities list, and logs a
// revocation of its certificate.
func withSharedMakerRevokedBy(revokedBy string) func(*world) {
	return func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.shareMaker()
		w.logEvent(shanghai, revokedBy, 0, earlyRevocationEvent(keys().second))
	}
}

func defaultStamp(*ofdtest.Stamp) {}

// withTimestampedOFD uses a sealed OFD with a timestamp from the anchor "stamper", which belongs to
// the city hall.
func withTimestampedOFD(at trust.Time, change func(*ofdtest.Stamp)) func(*world) {
	return func(w *world) {
		k := keys()
		w.useSealedOFD(func(x *ofdOptions) {
			x.signing.Value.Stamp = &ofdtest.Stamp{
				Signer: ofdtest.Identity{Certificate: mustParseCert(k.stamper), Key: k.harbourKey},
				Time:   at,
			}
			change(x.signing.Value.Stamp)
		})

		stamper := newAnchor("stamper", cityHall, k.stamper)
		stamper.Roles = []list.Role{list.RoleTimestamp}
		stamper.CredentialTypes = []string{}
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, stamper)
	}
}

const pageFile = "Doc_0/Pages/Page_0/Content.xml"

// An OFD's entry file, OFD.xml, names the root document that a viewer displays. If the entry file
// is unsigned and there is a second root, or it names something else, the file is not valid.
// Neither is a file with two sets of metadata or a page that was moved after signing.
func TestUnsignedPartsChooseNothing(t *testing.T) {
	const (
		document     = "Doc_0/Document.xml"
		metadataFile = "Doc_0/CustomDatas.xml"
	)
	metadata := func(until string) []byte {
		return []byte(
			`<CustomDatas><CustomData Name="ZZBS">1</CustomData><CustomData Name="ZZLXDM">` + residence +
				`</CustomData><CustomData Name="ZZYXQJZRQ">` + until + `</CustomData></CustomDatas>`,
		)
	}

	base := ofdtest.Document().WithFile(metadataFile, metadata("20270101"))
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
		"one root":                    {files: base, want: verdict.Valid},
		"two roots, the entry signed": {files: twoRoots, coverEntry: true, want: verdict.Valid},
		"two roots":                   {files: twoRoots, want: verdict.Indeterminate},
		"the other root": {
			files: twoRoots, after: rootAt("Doc_0/Old.bin"), want: verdict.Indeterminate,
		},
		"a page as the root": {files: base, after: rootAt(pageFile), want: verdict.Indeterminate},
		"two files of metadata": {
			files:      base.WithFile("CustomDatas.xml", metadata("20200101")),
			coverEntry: true,
			want:       verdict.NotRead,
		},
		"a page moved": {
			files:      base,
			coverEntry: true,
			after: func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Signs/Sign_0/"+pageFile, f.Data(pageFile)).WithoutFile(pageFile)
			},
			want: verdict.Invalid,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			var x *ofdOptions
			w.useSealedOFD(func(used *ofdOptions) { x = used })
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
				w.cred = c
				got = w.judge().Result
			}

			if got != test.want {
				t.Errorf("verdict = %s, want %s", got, test.want)
			}
		})
	}
}

var sealRows = []verdictCase{
	{
		"inside an image",
		func(w *world) { w.cred.Container = "an image" },
		verdict.Valid,
		findingList{verdict.PartJudged},
	},
	{
		"a sealed document",
		func(w *world) { w.useSealedOFD(defaultOFD) },
		verdict.Valid,
		findingList{verdict.StatusNotPublished},
	},
	{
		"signer under a CA that lists it",
		func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.signerUnderCA = true }) },
		verdict.Valid,
		findingList{verdict.StatusNotPublished},
	},
	{"status kept by identifier", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grantedAt}
	}, verdict.Indeterminate, findingList{verdict.SubjectKeyMissing}},
	{"a page altered", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile(pageFile, append(bytes.Clone(f.Data(pageFile)), ' '))
			}
		})
	}, verdict.Invalid, findingList{verdict.ContentAltered, verdict.StatusNotPublished}},
	{"Signature.xml of another document", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files {
				const name = "Doc_0/Signs/Sign_0/Signature.xml"
				return f.WithFile(name, append(bytes.Clone(f.Data(name)), ' '))
			}
		})
	}, verdict.Invalid, findingList{verdict.ContentAltered}},
	{"a page that no reference covers", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.signing.ShouldCover = func(n string) bool { return n == "OFD.xml" } })
	}, verdict.Indeterminate, findingList{verdict.ContentNotCovered, verdict.StatusNotPublished}},
	{"metadata that no reference covers", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.signing.ShouldCover = func(n string) bool { return n != "OFD.xml" && n != "Doc_0/Signs/Signatures.xml" }
		})
	}, verdict.Indeterminate, findingList{verdict.ContentNotCovered}},
	{"check method SHA-1", func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.signing.CheckMethod = "SHA1" }) },
		verdict.Indeterminate, findingList{verdict.AlgorithmWeak, verdict.StatusNotPublished}},
	{"check method SHA-1, and an altered page", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.signing.CheckMethod = "SHA1"
			x.editFiles = func(f ofdtest.Files) ofdtest.Files { return f.WithFile(pageFile, []byte("<a/>")) }
		})
	}, verdict.Invalid, findingList{verdict.ContentAltered, verdict.AlgorithmWeak, verdict.StatusNotPublished}},
	{"SM3 digests under the name of MD5", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.signing.ModifyXML = func(xml []byte) []byte {
				return bytes.Replace(xml, []byte("1.2.156.10197.1.401"), []byte("MD5"), 1)
			}
		})
	}, verdict.Indeterminate, findingList{
		verdict.ContentNotCovered,
		verdict.ContentUndecided,
	}},
	{
		"an identifier without a type",
		func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.metadata[1] = "1" }) },
		verdict.Indeterminate,
		findingList{verdict.TypeNotGranted, verdict.StatusNotPublished},
	},
	{
		"seal forged",
		func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.seal.Forge = true }) },
		verdict.Invalid,
		findingList{verdict.SealInvalid, verdict.StatusNotPublished},
	},
	{"seal by an authority without the role", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.seal.Maker = ofdtest.Identity{Certificate: mustParseCert(keys().police), Key: keys().policeKey}
		})
	}, verdict.Indeterminate, findingList{verdict.SealUndecided, verdict.StatusNotPublished}},
	{"no maker of seals is listed", func(w *world) {
		w.useSealedOFD(defaultOFD)
		m := w.anchor(shanghai, "second")
		m.Roles = []list.Role{list.RoleTimestamp}
	}, verdict.Indeterminate, findingList{verdict.SealUndecided, verdict.StatusNotPublished}},
	{
		"seal ended before",
		func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.seal.NotAfter = issuedAt - day }) },
		verdict.Invalid,
		findingList{verdict.SealNotInForce, verdict.StatusNotPublished},
	},
	{
		"seal ended since",
		func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.seal.NotAfter = issuedAt + 1 }) },
		verdict.Valid,
		findingList{verdict.SealEndedLater, verdict.StatusNotPublished},
	},
	{
		"seal of somebody else",
		func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.seal.Signers = [][]byte{keys().harbour} }) },
		verdict.Invalid,
		findingList{verdict.SealOfOthers, verdict.StatusNotPublished},
	},
	{"another seal file", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.signing.SealFile = func(s []byte) []byte { return s[2:] } })
	}, verdict.Invalid, findingList{verdict.SealFileDiffers, verdict.StatusNotPublished}},
	{"an older signature, not good", func(w *world) {
		w.useSealedOFD(
			func(x *ofdOptions) {
				x.earlierSignature = func(s *ofdtest.SignOptions) { s.Value.Signer.Key = keys().harbourKey }
			},
		)
	},
		verdict.Invalid, findingList{verdict.OtherSignatureBad, verdict.StatusNotPublished}},
	{
		"another signature, good",
		func(w *world) {
			w.useSealedOFD(func(x *ofdOptions) { x.laterSignature = func(*ofdtest.SignOptions) {} })
		},
		verdict.Valid,
		findingList{verdict.StatusNotPublished},
	},
	{
		"an older signature, good",
		func(w *world) {
			w.useSealedOFD(func(x *ofdOptions) { x.earlierSignature = func(*ofdtest.SignOptions) {} })
		},
		verdict.Valid,
		findingList{verdict.StatusNotPublished},
	},
	{"an older signature, that says nothing", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.earlierSignature = func(s *ofdtest.SignOptions) { s.CheckMethod = "MD5" }
		})
	}, verdict.Indeterminate, findingList{verdict.OtherSignatureOpen, verdict.StatusNotPublished}},
	{"another signature, after one over the list of signatures", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.signing.ShouldCover = func(string) bool { return true }
			x.laterSignature = func(*ofdtest.SignOptions) {}
		})
	}, verdict.Valid, findingList{verdict.StatusNotPublished}},
	{"another listed issuer's signature, after one over the list of signatures", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.signing.ShouldCover = func(string) bool { return true }
			x.laterSignature = func(s *ofdtest.SignOptions) {
				s.Value = newSealSignature(w, mustParseCert(keys().harbour), keys().harbourKey, x.seal)
			}
		})
	}, verdict.Indeterminate, findingList{verdict.ContentAppended, verdict.LaterSignature, verdict.StatusNotPublished}},
	{"maker revoked before the seal", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.logMakerStatus(statuslog.StatusRevoked, grantedAt-day)
	}, verdict.Invalid, findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker revoked before two seals", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.earlierSignature = func(*ofdtest.SignOptions) {} })
		w.logMakerStatus(statuslog.StatusRevoked, grantedAt-day)
	}, verdict.Invalid, findingList{
		verdict.OtherSignatureRevoked,
		verdict.SealMakerRevoked,
		verdict.StatusNotPublished,
	}},
	{"maker revoked before a forged seal", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.seal.Forge = true })
		w.logMakerStatus(statuslog.StatusRevoked, grantedAt-day)
	}, verdict.Invalid, findingList{verdict.SealInvalid, verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker revoked after the sealing", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.logMakerStatus(statuslog.StatusRevoked, issuedAt+1)
	}, verdict.Valid, findingList{verdict.StatusNotPublished}},
	{"maker cancelled after the seal", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.logMakerStatus(statuslog.StatusCancelled, grantedAt+1)
	}, verdict.Valid, findingList{verdict.StatusNotPublished}},
	{"maker revoked after the seal, which an attacker may have backdated", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.logMakerStatus(statuslog.StatusRevoked, issuedAt)
	}, verdict.Indeterminate, findingList{verdict.SealUndecided, verdict.StatusNotPublished}},
	{
		"maker revoked by the document's issuer",
		withSharedMakerRevokedBy(police),
		verdict.Invalid,
		findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished},
	},
	{
		"maker revoked by a CRL",
		withSharedMakerRevokedBy(statuslog.CRLAuthority),
		verdict.Invalid,
		findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished},
	},
	{
		"maker revoked by one of two authorities that list it",
		withSharedMakerRevokedBy(cityHall),
		verdict.Indeterminate,
		findingList{verdict.SealUndecided, verdict.StatusNotPublished},
	},
	{"maker revoked by the authority that its certificate names", func(w *world) {
		k := keys()
		own := must(certs.Issue(
			rand.Reader,
			certs.Template{CommonName: "maker", OrganizationCode: library, NotBefore: certStart, NotAfter: certEnd},
			k.secondKey.Public(),
			k.root,
			k.rootKey,
		))
		w.useSealedOFD(func(x *ofdOptions) {
			x.seal.Maker = ofdtest.Identity{Certificate: mustParseCert(own), Key: k.secondKey}
		})
		w.anchor(shanghai, "second").Certificate = own
		w.shareMaker()
		w.logEvent(shanghai, library, 0, earlyRevocationEvent(own))
	}, verdict.Invalid, findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker revoked by another authority that lists its CA", func(w *world) {
		k := keys()
		useMakerUnderCA(w)
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, newAnchor("their-ca", library, k.ca.Raw))
		w.logEvent(shanghai, library, 0, earlyRevocationEvent(k.unlisted))
		w.logEvent(shanghai, library, 1, earlyRevocationEvent(k.ca.Raw))
	}, verdict.Valid, findingList{verdict.StatusNotPublished}},
	{"timestamp by an authority that a CRL has revoked", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		w.logEvent(shanghai, statuslog.CRLAuthority, 0, certRevocationEvent(keys().stamper))
	}, verdict.Valid, findingList{verdict.TimestampIgnored, verdict.StatusNotPublished}},
	{"maker suspended", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.logMakerStatus(statuslog.StatusSuspended, issuedAt)
	}, verdict.Indeterminate, findingList{verdict.SealUndecided, verdict.StatusNotPublished}},
	{"CRL of the maker's CA, past its next update", func(w *world) {
		useMakerUnderCA(w)
		w.logCRL(keys().ca, now-1)
	}, verdict.Valid, findingList{verdict.StatusNotPublished}},
	{"CRL of the maker never fetched", func(w *world) {
		useMakerUnderCA(w)
		for i, a := range w.lists[shanghai].Anchors {
			if a.HasRole(list.RoleSealMaker) {
				w.lists[shanghai].Anchors[i].CRLs = []string{crlAddress}
			}
		}
	}, verdict.Indeterminate, findingList{verdict.SealMakerCRLUnavailable, verdict.StatusNotPublished}},
	{"CRL of the maker's CA, past grace", func(w *world) {
		useMakerUnderCA(w)
		w.logCRL(keys().ca, now-86401)
	}, verdict.Indeterminate, findingList{verdict.SealMakerCRLUnavailable, verdict.StatusNotPublished}},
	{"partition of the maker, past grace", func(w *world) {
		useMakerUnderCA(w)
		w.logPartitionCRL(w.anchor(shanghai, "second"), keys().ca, now-86401)
	}, verdict.Indeterminate, findingList{verdict.SealMakerCRLUnavailable, verdict.StatusNotPublished}},
	{"maker revoked before the seal, CRL past grace", func(w *world) {
		useMakerUnderCA(w)
		w.logCRL(keys().ca, now-86401)
		w.logEvent(shanghai, cityHall, 0, earlyRevocationEvent(keys().unlisted))
	}, verdict.Invalid, findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{
		"signed by a clock that is as far ahead as clocks may be",
		func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.signedAt = now + skew }) },
		verdict.Valid,
		findingList{verdict.StatusNotPublished},
	},
	{
		"signed a second further ahead",
		func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.signedAt = now + skew + 1 }) },
		verdict.Indeterminate,
		findingList{verdict.TimeZoneUnclear, verdict.StatusNotPublished},
	},
	{
		"timestamp",
		withTimestampedOFD(issuedAt+3600, defaultStamp),
		verdict.Valid,
		findingList{verdict.Timestamped, verdict.StatusNotPublished},
	},
	{"timestamp by nobody", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		w.anchor(shanghai, "stamper").Roles = []list.Role{list.RoleIssuer}
	}, verdict.Valid, findingList{verdict.TimestampIgnored, verdict.StatusNotPublished}},
	{
		"timestamp over something else",
		withTimestampedOFD(issuedAt+3600, func(s *ofdtest.Stamp) { s.StampedBytes = []byte("x") }),
		verdict.Invalid,
		findingList{verdict.TimestampInvalid, verdict.StatusNotPublished},
	},
	{"key compromised after the timestamp", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		compromisePoliceKey(w, issuedAt+7200)
	}, verdict.Valid, findingList{verdict.KeyCompromisedStamped, verdict.Timestamped, verdict.StatusNotPublished}},
	{"timestamp, the signer's certificate revoked later", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		e := certRevocationEvent(w.policeAnchor().Certificate)
		e.Effective = issuedAt + 7200
		w.logEvent(shanghai, police, 0, e)
	}, verdict.Valid, findingList{verdict.Timestamped, verdict.CertificateRevokedLater, verdict.StatusNotPublished}},
	{"timestamp, the signer's certificate revoked before it", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		e := certRevocationEvent(w.policeAnchor().Certificate)
		e.Effective = issuedAt + 1800
		w.logEvent(shanghai, police, 0, e)
	}, verdict.Invalid, findingList{verdict.CertificateRevoked, verdict.Timestamped, verdict.StatusNotPublished}},
	{"key compromised between the signer's time and the timestamp", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		compromisePoliceKey(w, issuedAt+1800)
	}, verdict.Invalid, findingList{verdict.KeyCompromised, verdict.Timestamped, verdict.StatusNotPublished}},
	{"stamped after the anchor was withdrawn", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		withdraw(w.policeAnchor(), issuedAt+1800)
	}, verdict.Invalid, findingList{verdict.AnchorWithdrawn, verdict.Timestamped, verdict.StatusNotPublished}},
	{"stamped with a key that was revoked later, asked about a day before that", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		e := certRevocationEvent(keys().stamper)
		e.Effective = now - 10
		w.logEvent(shanghai, cityHall, 0, e)
		w.input.ValidAt = now - 100
	}, verdict.Valid, findingList{verdict.TimestampIgnored, verdict.StatusNotPublished}},
	{"signed before the grant, stamped after it", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		w.policeAnchor().Since = issuedAt + 1800
	}, verdict.Indeterminate, findingList{
		verdict.AnchorNotYetGranted,
		verdict.Timestamped,
		verdict.StatusNotPublished,
	}},
	{"signed during a suspension, stamped after it", func(w *world) {
		withTimestampedOFD(issuedAt+3600, defaultStamp)(w)
		suspend(w.policeAnchor(), issuedAt-100)
		reinstate(w.policeAnchor(), issuedAt+1800)
	}, verdict.Indeterminate, findingList{verdict.AnchorSuspended, verdict.Timestamped, verdict.StatusNotPublished}},
	{"format not granted", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.policeAnchor().Formats = []string{"HT1"}
	}, verdict.Indeterminate, findingList{verdict.FormatNotGranted, verdict.StatusNotPublished}},
	{"of an unlisted signer", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.signerUnderCA = true })
		w.anchor(shanghai, "ca").Subjects = []string{stranger}
	}, verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled}},
	{"a copy for one purpose that has ended", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.metadata = append(x.metadata, "加注件有效期截止日期", "20260101") })
	}, verdict.Invalid, findingList{verdict.CopyEnded, verdict.StatusNotPublished}},
	{"a copy for one purpose that goes on", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.metadata = append(x.metadata, "加注件有效期截止日期", "20261231") })
	}, verdict.Valid, findingList{verdict.AnnotatedCopy, verdict.StatusNotPublished}},
	{"a copy that has ended, and so has the licence", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.metadata = append(x.metadata[:2], "有效期截止日期", "20260102", "加注件有效期截止日期", "20260101")
		})
	}, verdict.Invalid, findingList{verdict.Expired, verdict.StatusNotPublished}},
	{"expired by its metadata", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.metadata[3] = "20260101" })
	}, verdict.Invalid, findingList{verdict.Expired, verdict.StatusNotPublished}},
}
