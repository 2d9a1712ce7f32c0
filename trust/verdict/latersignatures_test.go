package verdict_test

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

func policeSigner() ofdtest.Identity {
	return ofdtest.Identity{Certificate: mustParseCert(keys().police), Key: keys().policeKey}
}

// newSignerAnchorID is the ID of the anchor that listSigner and listNewSigner add.
const newSignerAnchorID = "the-further"

// listNewSigner lists a new key for an authority of Shanghai, under newSignerAnchorID.
func (w *world) listNewSigner(authority string) ofdtest.Identity {
	k := keys()
	key := must(sm2sig.Generate(rand.Reader))
	der := must(certs.Issue(
		rand.Reader,
		certs.Template{CommonName: "further", NotBefore: certStart, NotAfter: certEnd},
		key.Public(),
		k.root,
		k.rootKey,
	))
	return w.listSigner(authority, ofdtest.Identity{Certificate: mustParseCert(der), Key: key})
}

func (w *world) listSigner(authority string, h ofdtest.Identity) ofdtest.Identity {
	a := newAnchor(newSignerAnchorID, authority, h.Certificate.Raw)
	a.Formats = []string{ofd.Format, pdf.Format}
	a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
	return h
}

func (w *world) judgeAndDisclose(file []byte) *verdict.Verdict {
	w.input.Budget = budget.New(verdict.MaxWork, nil)
	w.input.Disclose = true
	w.cred = must(formats.Read(string(file), w.input.Budget))
	return w.judge()
}

// TestLaterSignatures checks when a second signature counts as the issuer's own. The rule is the
// same for OFD and PDF. The police make the first signature at issuedAt.
func TestLaterSignatures(t *testing.T) {
	laterAnchor := func(w *world) *list.Anchor { return w.anchor(shanghai, newSignerAnchorID) }
	withCRLStatus := func(status statuslog.Status, at trust.Time) func(*world) {
		return func(w *world) {
			e := certRevocationEvent(laterAnchor(w).Certificate)
			e.Status = status
			e.Effective = at
			w.logEvent(shanghai, statuslog.CRLAuthority, 0, e)
		}
	}

	stolenLater := func(w *world) {
		laterAnchor(w).CompromisedSince = issuedAt + day
		laterAnchor(w).LastTrustedIndex = new(uint64)
	}

	for name, row := range map[string]struct {
		authority      string
		change         func(*world)
		at             trust.Time // that the later signature states
		countsAsIssuer bool
	}{
		"a second key of the issuer": {
			authority: police, change: func(*world) {}, at: issuedAt, countsAsIssuer: true,
		},
		"the same, withdrawn afterwards": {
			authority:      police,
			change:         func(w *world) { withdraw(laterAnchor(w), issuedAt+day) },
			at:             issuedAt,
			countsAsIssuer: true,
		},
		"the same, withdrawn before": {
			authority: police, change: func(w *world) { withdraw(laterAnchor(w), issuedAt-day) }, at: issuedAt,
		},
		"the same, and the signature is backdated": {
			authority: police,
			change:    func(w *world) { withdraw(laterAnchor(w), issuedAt-day) },
			at:        issuedAt - 2*day,
		},
		"the same, stolen says the list": {authority: police, change: stolenLater, at: issuedAt},
		"the same, stolen says a CRL": {
			authority: police, change: withCRLStatus(statuslog.StatusRevoked, issuedAt+day), at: issuedAt,
		},
		"the same, not granted the format": {
			authority: police, change: func(w *world) { laterAnchor(w).Formats = []string{"HT1"} }, at: issuedAt,
		},
		"an unlisted key": {
			authority: police, change: func(w *world) { removeAnchor(w, newSignerAnchorID) }, at: issuedAt,
		},
		"another authority": {
			authority: library, change: func(*world) {}, at: issuedAt,
		},
		"another authority, stolen says the list": {authority: library, change: stolenLater, at: issuedAt},
		"another authority, stolen says a CRL": {
			authority: library, change: withCRLStatus(statuslog.StatusRevoked, issuedAt+day), at: issuedAt,
		},
		"another authority, superseded": {
			authority: library, change: withCRLStatus(statuslog.StatusSuperseded, issuedAt-day), at: issuedAt,
		},
	} {
		t.Run(name+"/OFD", func(t *testing.T) {
			w := newWorld(t)
			var seal ofdtest.Seal
			w.useSealedOFD(func(x *ofdOptions) { seal = x.seal })
			seal.Maker = ofdtest.Identity{Certificate: mustParseCert(keys().second), Key: keys().secondKey}
			seal.Picture = must(specimen.Seal("示例局"))
			signing := func(by ofdtest.Identity, at trust.Time) ofdtest.SignOptions {
				s := ofdtest.SignOptions{
					Value:  newSealSignature(w, by.Certificate, by.Key, seal),
					Stamps: []string{specimen.StampAnnot},
				}
				s.Value.Time = at
				return s
			}

			id := must(identifier.NewLicence(residence, police, "20260001", 1)).Text()
			once := ofdtest.Files(specimen.Document("ZZBS", id)).Sign(t, signing(policeSigner(), issuedAt))
			twice := once.Sign(t, signing(w.listNewSigner(row.authority), row.at))
			row.change(w)
			asIssued := disclosure.Show(w.judgeAndDisclose(once.Zip(t)), firstPage, noFollowingPages).Pages[0]
			v := w.judgeAndDisclose(twice.Zip(t))
			shown := disclosure.Show(v, firstPage, noFollowingPages).Pages[0]
			if v.Result != verdict.Valid || v.HasFinding(verdict.LaterSignature) == row.countsAsIssuer {
				t.Errorf("verdict = %s %v, want valid, with a note: %v", v.Result, v.Reasons, !row.countsAsIssuer)
			}

			isReportedOmitted := len(shown.Omitted) == 1 && shown.Omitted[0].Code == "later-signature"
			drawn := shown.SVG != asIssued.SVG
			if shown.SVG == "" {
				t.Error("the page is not drawn")
			}

			if drawn != row.countsAsIssuer {
				t.Errorf("the later seal is drawn: %t, want %t", drawn, row.countsAsIssuer)
			}

			if isReportedOmitted == row.countsAsIssuer {
				t.Errorf("Omitted = %v, want later-signature: %t", shown.Omitted, !row.countsAsIssuer)
			}
		})

		t.Run(name+"/PDF", func(t *testing.T) {
			w := newWorld(t)
			w.allowPDFs()
			once := pdftest.Seal(t, pdftest.Document(), policeSignature())
			later := signatureBy(w.listNewSigner(row.authority))
			later.Value.Time = row.at
			twice := pdftest.Seal(t, once, later).Data
			w.logEvent(shanghai, police, 1, statuslog.Event{ // too late to prove the file older than a theft
				Kind:      statuslog.KindAffirmation,
				Subject:   fileKey.FileSubject(lastRangeDigest(twice)),
				Status:    statuslog.StatusValid,
				Effective: now,
			})
			row.change(w)
			want := verdict.Indeterminate
			sealed := once.Data
			if row.countsAsIssuer {
				want = verdict.Valid
				sealed = twice
			}

			v := w.judgeAndDisclose(twice)
			shown := disclosure.Show(v, firstPage, noFollowingPages).Pages[0].PDF
			if v.Result != want {
				t.Errorf("verdict = %s %v, want %s", v.Result, findingsOf(v), want)
			}

			if v.HasFinding(verdict.ChangedAfterSealing) == row.countsAsIssuer {
				t.Errorf("findings = %v, want changed-after-sealing: %t", findingsOf(v), !row.countsAsIssuer)
			}

			if len(shown) != len(sealed) {
				t.Errorf("%d bytes are shown, want %d", len(shown), len(sealed))
			}
		})
	}
}

// The list of signatures is not signed, so the holder can edit it. Removing the entry of a
// co-signer whose key was stolen does not hide that there was another signature.
func TestRevokedCosignerCannotBeDropped(t *testing.T) {
	w := newWorld(t)
	w.useSealedOFD(defaultOFD)
	sign := func(by ofdtest.Identity, cover func(string) bool) ofdtest.SignOptions {
		return ofdtest.SignOptions{
			Value:       ofdtest.Value{Form: ofdtest.FormMessage, Signer: by, Time: issuedAt},
			ShouldCover: cover,
		}
	}

	exceptSignatureList := func(name string) bool { return name != ofdbuild.SignatureListFile }
	onlyContent := func(name string) bool { return exceptSignatureList(name) && name != "OFD.xml" }
	files := ofdtest.Document("ZZBS", licenceID).Sign(
		t,
		sign(w.listNewSigner(library), onlyContent),
	).Sign(t, sign(policeSigner(), exceptSignatureList))
	markKeyStolen(w.anchor(shanghai, newSignerAnchorID))
	if v := w.judgeAndDisclose(files.Zip(t)); !v.HasFinding(verdict.OtherSignatureRevoked) {
		t.Errorf("as issued: verdict = %s %v, want other-signature-revoked", v.Result, findingsOf(v))
	}

	entries := strings.SplitAfter(string(files.Data(ofdbuild.SignatureListFile)), "<ofd:Signature ")
	v := w.judgeAndDisclose(files.WithFile(ofdbuild.SignatureListFile, []byte(entries[0]+entries[2])).Zip(t))
	if !v.HasFinding(verdict.OtherSignatureOpen) {
		t.Errorf("without the first entry: verdict = %s %v, want other-signature-open", v.Result, findingsOf(v))
	}
}

// Universities seal in these orders. S is the SM2 key, R the RSA key of the same authority, and x a
// stranger's.
func TestOrdersOfSignatures(t *testing.T) {
	rsa := ofdtest.NewRSAIdentity(t, "university", 2048)
	for order, want := range map[string]verdict.Result{
		"SSRRR": verdict.Valid,
		"SRS":   verdict.Valid,
		"RS":    verdict.Valid,
		"SxR":   verdict.Valid,
		"SRx":   verdict.Indeterminate,
		"xS":    verdict.Indeterminate,
	} {
		t.Run(order, func(t *testing.T) {
			w := newWorld(t)
			w.allowPDFs()
			w.national.Roots = append(w.national.Roots, rsa.Certificate.Raw)
			w.province(shanghai).Algorithms = []string{"SM2", "RS256"}
			by := map[rune]pdftest.SignatureSpec{
				'S': policeSignature(),
				'R': signatureBy(w.listSigner(police, rsa)),
				'x': unlistedSignature(),
			}
			f := pdftest.Document()
			for _, key := range order {
				s := by[key]
				s.Placement.ReservedBytes = 2000
				f = pdftest.Seal(t, f, s)
			}

			withAffirmation(police, lastRangeDigest(f.Data))(w)
			if v := w.judgeAndDisclose(f.Data); v.Result != want {
				t.Errorf("verdict = %s %v, want %s", v.Result, v.Reasons, want)
			}
		})
	}
}

// A second signature with a good key does not make up for a first signature whose anchor was
// withdrawn.
func TestLaterKeyHealsNothing(t *testing.T) {
	w := newWorld(t)
	w.allowPDFs()
	once := pdftest.Seal(t, pdftest.Document(), policeSignature())
	file := pdftest.Seal(t, once, signatureBy(w.listNewSigner(police))).Data
	withAffirmation(police, lastRangeDigest(file))(w)
	withdraw(w.policeAnchor(), issuedAt-day)
	v := w.judgeAndDisclose(file)
	if v.Result != verdict.Invalid || !slices.Equal(findingsOf(v), findingList{verdict.AnchorWithdrawn}) {
		t.Errorf("verdict = %s %v, want only the withdrawal of the first key", v.Result, v.Reasons)
	}
}

// Neither signer is listed. The first certificate is named "anybody", and the second "further".
func TestUnlistedFileNamesItsLastSigner(t *testing.T) {
	w := newWorld(t)
	by := signatureBy(w.listNewSigner(police))
	removeAnchor(w, newSignerAnchorID)
	once := pdftest.Seal(t, pdftest.Document(), unlistedSignature())
	v := w.judgeAndDisclose(pdftest.Seal(t, once, by).Data)
	if v.Claimed.Name != "anybody" || v.Claimed.LastSigner != "further" {
		t.Errorf("claimed = %+v, want both signers", v.Claimed)
	}

	if got := findingsOf(v); got[0] != verdict.IssuerNotEnrolled || !v.HasFinding(verdict.ChangedAfterSealing) {
		t.Errorf("signed with two keys: %v, want the missing enrolment before the change", got)
	}

	v = w.judgeAndDisclose(append(pdftest.Seal(t, once, by).Data, "%later\n"...))
	if got := findingsOf(v); got[0] != verdict.ChangedAfterSealing {
		t.Errorf("changed after both signatures: %v, want the change first", got)
	}

	v = w.judgeAndDisclose(pdftest.Seal(t, once, unlistedSignature()).Data)
	if v.Claimed.LastSigner != "" {
		t.Errorf("signed twice with one key: Claimed.LastSigner = %q, want none", v.Claimed.LastSigner)
	}

	if v.HasFinding(verdict.ChangedAfterSealing) {
		t.Errorf("signed twice with one key: findings = %v, want no changed-after-sealing", findingsOf(v))
	}
}

// A later signer cannot become the issuer, or make the licence invalid.
func TestLaterSignerTakesNothingOver(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*ofdOptions, ofdtest.SignOptions)
		want   verdict.Result
	}{
		"its seal follows a signature without one": {func(x *ofdOptions, later ofdtest.SignOptions) {
			x.form = ofdtest.FormMessage
			x.laterSignature = func(s *ofdtest.SignOptions) { *s = later }
		}, verdict.Valid},
		"its signature is broken": {func(x *ofdOptions, later ofdtest.SignOptions) {
			later.Value.Signer.Key = keys().leafKey
			x.laterSignature = func(s *ofdtest.SignOptions) { *s = later }
		}, verdict.Valid},
		"the same, and the issuer signed the list": {func(x *ofdOptions, later ofdtest.SignOptions) {
			later.Value.Signer.Key = keys().leafKey
			x.signing.ShouldCover = func(string) bool { return true }
			x.laterSignature = func(s *ofdtest.SignOptions) { *s = later }
		}, verdict.Indeterminate},
		"its tool changes the entry file": {func(x *ofdOptions, later ofdtest.SignOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("OFD.xml",
					[]byte(strings.Replace(string(f.Data("OFD.xml")), "DocID>1", "DocID>2", 1))).Sign(t, later)
			}
		}, verdict.Indeterminate},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			by := w.listNewSigner(library)
			w.useSealedOFD(func(x *ofdOptions) {
				seal := x.seal
				seal.Maker = by
				row.change(x, ofdtest.SignOptions{Value: newSealSignature(w, by.Certificate, by.Key, seal)})
			})

			v := w.judge()
			if v.Result != row.want {
				t.Fatalf("verdict = %s %v, want %s", v.Result, findingsOf(v), row.want)
			}

			if v.Issuer.Authority != police {
				t.Errorf("Issuer.Authority = %v, want %v", v.Issuer.Authority, police)
			}

			if !v.HasFinding(verdict.LaterSignature) {
				t.Errorf("findings = %v, want %s among them", findingsOf(v), verdict.LaterSignature)
			}
		})
	}
}

func TestLaterSignatureDoesNotRepairFlawedFile(t *testing.T) {
	w := newWorld(t)
	w.allowPDFs()
	once := pdftest.Seal(t, pdftest.Document(), policeSignature())
	w.cred = must(pdf.Read(pdftest.Seal(t, once, harbourSignature()).Data, nil))
	w.cred.File.SignatureErr = credential.ErrRewritten
	if got, want := findingsOf(w.judge()), (findingList{verdict.FileRewritten}); !slices.Equal(got, want) {
		t.Errorf("findings = %v, want %v", got, want)
	}
}
