package verdict_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A sharedKeyWorld is a world in which two authorities list one key, S. The issuer also has the key
// I, and the other authority the key O.
type sharedKeyWorld struct {
	*world
	issuer, other string
	keys          map[rune]ofdtest.Identity
}

// runWithEitherIssuer runs f with either authority as the issuer, because the order of their
// anchors must decide nothing.
func runWithEitherIssuer(t *testing.T, name string, f func(*testing.T, sharedKeyWorld)) {
	for issuer, other := range map[string]string{police: library, library: police} {
		t.Run(name+"/issued by "+issuer, func(t *testing.T) {
			p := sharedKeyWorld{newWorld(t), issuer, other, map[rune]ofdtest.Identity{'S': policeSigner()}}
			p.allowPDFs()
			p.policeAnchor().Formats = []string{ofd.Format, pdf.Format}
			listPoliceCertAgain(p.world, "shared", library).Formats = []string{ofd.Format, pdf.Format}
			p.keys['O'] = p.listNewSigner(other)
			p.anchor(shanghai, newSignerAnchorID).ID = "the-different"
			p.keys['I'] = p.listNewSigner(issuer)
			f(t, p)
		})
	}
}

// sharedKeyAnchor returns an authority's anchor for the key S.
func (p sharedKeyWorld) sharedKeyAnchor(authority string) *list.Anchor {
	if authority == police {
		return p.policeAnchor()
	}

	return p.anchor(shanghai, "shared")
}

// signPDFRevisions returns the revisions of a PDF that is signed with these keys in turn.
func (p sharedKeyWorld) signPDFRevisions(t *testing.T, order string) (revisions [][]byte) {
	f := pdftest.Document()
	for _, key := range order {
		f = pdftest.Seal(t, f, signatureBy(p.keys[key]))
		revisions = append(revisions, f.Data)
	}

	return revisions
}

var expiredAffirmation = statuslog.Event{
	Kind:    statuslog.KindAffirmation,
	Status:  statuslog.StatusValid,
	Expires: now - day,
}

// When two authorities list one key, only the issuer's anchor affects the verdict. In an order of
// signatures, S is the shared key and I is the issuer's own key. Only the last range is affirmed,
// so the log does not show which authority made the earlier signatures. A range is the part of a
// file that one signature covers, and an issuer affirms it by logging it as valid.
func TestSharedKeyCountsForTheIssuer(t *testing.T) {
	for name, row := range map[string]struct {
		change   func(*list.Anchor)
		ofIssuer verdict.Result // if the change is to the issuer's anchor
	}{
		"suspended":     {func(a *list.Anchor) { suspend(a, issuedAt-day) }, verdict.Indeterminate},
		"withdrawn":     {func(a *list.Anchor) { withdraw(a, issuedAt-day) }, verdict.Invalid},
		"granted later": {func(a *list.Anchor) { setGrantTime(a, issuedAt+day) }, verdict.Indeterminate},
		"overdue":       {func(a *list.Anchor) { a.StatusCoverage.Interval = 60 }, verdict.Indeterminate},
	} {
		for _, order := range []string{"S", "SS", "SI", "IS", "SSI", "SIS", "ISI", "ISS"} {
			for _, ofIssuer := range []bool{false, true} {
				if ofIssuer && strings.Contains(order, "IS") {
					continue // that signature does not count; see TestLaterSignatures
				}

				caseName := fmt.Sprintf("%s/%s/ofIssuer=%t", name, order, ofIssuer)
				runWithEitherIssuer(t, caseName, func(t *testing.T, p sharedKeyWorld) {
					changed := p.other
					want := verdict.Valid
					if ofIssuer {
						changed = p.issuer
						want = row.ofIssuer
					}

					row.change(p.sharedKeyAnchor(changed))
					file := p.signPDFRevisions(t, order)[len(order)-1]
					withAffirmation(p.issuer, lastRangeDigest(file))(p.world)
					if v := p.judgeAndDisclose(file); v.Result != want {
						t.Errorf("%s by %s, %s %s: verdict = %s %v, want %s",
							order, p.issuer, changed, name, v.Result, findingsOf(v), want)
					}
				})
			}
		}
	}
}

// The issuer has affirmed its file. The other authority cannot make a valid file by signing it
// again and affirming the new range, or both ranges. In an order of signatures, S is the shared
// key, I is the issuer's key and O is the other authority's key. A range is the part of a file that
// one signature covers, and an issuer affirms it by logging it as valid.
func TestSharedKeyTakesNoFileOver(t *testing.T) {
	for _, order := range []string{"SS", "SO", "IS", "SSS", "SSO", "SIS", "SIO", "ISS"} {
		for _, end := range []trust.Time{0, expiredAffirmation.Expires} {
			for _, affirmed := range []int{1, 2} {
				name := fmt.Sprintf("%s/expired=%t/%d ranges affirmed", order, end != 0, affirmed)
				runWithEitherIssuer(t, name, func(t *testing.T, p sharedKeyWorld) {
					revisions := p.signPDFRevisions(t, order)
					e := expiredAffirmation
					slices.Reverse(revisions)
					e.Expires = end
					withFileEvent(p.issuer, lastRangeDigest(revisions[1]), e)(p.world)
					for _, r := range revisions[:affirmed] {
						withAffirmation(p.other, lastRangeDigest(r))(p.world)
					}

					if v := p.judgeAndDisclose(revisions[0]); v.Result == verdict.Valid {
						t.Errorf("%s by %s until %s, %d ranges affirmed by the other: verdict = valid %v",
							order, p.issuer, end, affirmed, findingsOf(v))
					}
				})
			}
		}
	}
}

// An issuer replaces its own expired file by signing it again. In an order of signatures, S is the
// shared key and I is the issuer's own key.
func TestSharedKeyRenews(t *testing.T) {
	for _, order := range []string{"SS", "SI", "IS", "SSS"} {
		runWithEitherIssuer(t, order, func(t *testing.T, p sharedKeyWorld) {
			revisions := p.signPDFRevisions(t, order)
			file := revisions[len(order)-1]
			withFileEvent(p.issuer, lastRangeDigest(revisions[0]), expiredAffirmation)(p.world)
			withAffirmation(p.issuer, lastRangeDigest(file))(p.world)
			v := p.judgeAndDisclose(file)
			if v.Result != verdict.Valid {
				t.Fatalf("verdict = %s %v, want valid", v.Result, findingsOf(v))
			}

			if v.Issuer.Authority != p.issuer {
				t.Errorf("Issuer.Authority = %v, want %v", v.Issuer.Authority, p.issuer)
			}
		})
	}
}

// An OFD has two signatures by the Shanghai police, of which the second is affirmed as valid.
// Zhejiang lists the first key too. The file is valid, unless Zhejiang has withdrawn that key. Each
// case names a flaw of the first signature that the second one repairs: it covers the list of
// signatures, which has since changed; it omits the page; or its affirmation has expired. No repair
// hides the withdrawal.
func TestOtherProvinceObjectsToTheFirstKey(t *testing.T) {
	exceptSignatureList := func(name string) bool { return name != ofdbuild.SignatureListFile }
	for name, row := range map[string]struct {
		cover func(string) bool // of the first signature
		ended bool              // the first range was affirmed, and has expired
	}{
		"nothing":  {cover: exceptSignatureList},
		"the list": {cover: func(string) bool { return true }},
		"omitted content": {
			cover: func(name string) bool {
				return exceptSignatureList(name) && !strings.HasSuffix(name, "Content.xml")
			},
		},
		"an end": {cover: exceptSignatureList, ended: true},
	} {
		for withdrawn, want := range map[bool]verdict.Result{false: verdict.Valid, true: verdict.Indeterminate} {
			t.Run(fmt.Sprintf("%s/withdrawn=%t", name, withdrawn), func(t *testing.T) {
				w := newWorld(t)
				w.allowPDFs()
				w.policeAnchor().Formats = []string{ofd.Format}
				elsewhere := listPoliceCertInZhejiang(w)
				elsewhere.Formats = []string{ofd.Format}
				if withdrawn {
					withdraw(elsewhere, issuedAt-day)
				}

				first := ofdtest.SignOptions{
					Value:       ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeSigner(), Time: issuedAt},
					ShouldCover: row.cover,
				}
				second := ofdtest.SignOptions{
					Value: ofdtest.Value{
						Form:   ofdtest.FormMessage,
						Signer: w.listNewSigner(police),
						Time:   issuedAt,
					},
					ShouldCover: exceptSignatureList,
				}
				file := ofdtest.Document().Sign(t, first).Sign(t, second).Zip(t)
				ranges := must(formats.Read(string(file), nil)).File.Ranges
				withAffirmation(police, ranges[1].Digest)(w)
				if row.ended {
					withFileEvent(police, ranges[0].Digest, expiredAffirmation)(w)
				}

				if v := w.judgeAndDisclose(file); v.Result != want {
					t.Errorf("withdrawn %v: verdict = %s %v, want %s", withdrawn, v.Result, findingsOf(v), want)
				}
			})
		}
	}
}

// A co-signer whom both Shanghai and Zhejiang list signs an OFD. The issuer then signs with a key
// that both provinces list, with a key that only Shanghai lists, or with both keys in turn.
// Suspending the co-signer makes the file indeterminate only if that province lists the issuer's
// last key. A withdrawal does so even if the province lists only the earlier key.
func TestWhoJudgesACosigner(t *testing.T) {
	const (
		shared = "the shared key"
		own    = "a key that only Shanghai lists"
		both   = "the shared key without the page, and then the other"
	)
	const (
		valid         = verdict.Valid
		indeterminate = verdict.Indeterminate
	)
	for _, c := range []struct {
		name           string
		change         func(*world)
		wantWithShared verdict.Result
		wantWithOwn    verdict.Result
		wantWithBoth   verdict.Result
	}{
		{
			name:           "nobody objects",
			change:         func(*world) {},
			wantWithShared: valid,
			wantWithOwn:    valid,
			wantWithBoth:   valid,
		},
		{
			name:           "Shanghai suspends",
			change:         func(w *world) { suspend(w.anchor(shanghai, "the-cosigner"), issuedAt-day) },
			wantWithShared: indeterminate,
			wantWithOwn:    indeterminate,
			wantWithBoth:   indeterminate,
		},
		{
			name:           "Zhejiang suspends",
			change:         func(w *world) { suspend(w.anchor(zhejiang, "the-cosigner"), issuedAt-day) },
			wantWithShared: indeterminate,
			wantWithOwn:    valid,
			wantWithBoth:   valid,
		},
		{
			name:           "Zhejiang withdraws",
			change:         func(w *world) { withdraw(w.anchor(zhejiang, "the-cosigner"), issuedAt-day) },
			wantWithShared: indeterminate,
			wantWithOwn:    valid,
			wantWithBoth:   indeterminate,
		},
	} {
		for signedWith, want := range map[string]verdict.Result{
			shared: c.wantWithShared,
			own:    c.wantWithOwn,
			both:   c.wantWithBoth,
		} {
			t.Run(c.name+"/"+signedWith, func(t *testing.T) {
				w := newWorld(t)
				w.allowPDFs()
				w.policeAnchor().Formats = []string{ofd.Format}
				listPoliceCertInZhejiang(w).Formats = []string{ofd.Format}
				cosigner := w.listNewSigner(library)
				w.anchor(shanghai, newSignerAnchorID).ID = "the-cosigner"
				w.lists[zhejiang].Anchors = append(
					w.lists[zhejiang].Anchors,
					newAnchor("the-cosigner", harbour, cosigner.Certificate.Raw),
				)
				secondSigner := w.listNewSigner(police)

				files := ofdtest.Document("证照类型代码", residence)
				sign := func(by ofdtest.Identity, omitted string) {
					cover := func(name string) bool {
						return name != ofdbuild.SignatureListFile && path.Base(name) != omitted
					}
					files = files.Sign(t, ofdtest.SignOptions{
						Value:       ofdtest.Value{Form: ofdtest.FormMessage, Signer: by, Time: issuedAt},
						ShouldCover: cover,
					})
				}

				sign(cosigner, "OFD.xml")
				switch signedWith {
				case shared:
					sign(policeSigner(), "")
				case own:
					sign(secondSigner, "")
				case both:
					sign(policeSigner(), "Content.xml")
					sign(secondSigner, "")
				}

				file := files.Zip(t)
				ranges := must(formats.Read(string(file), nil)).File.Ranges
				withAffirmation(police, ranges[len(ranges)-1].Digest)(w)

				c.change(w)
				if v := w.judgeAndDisclose(file); v.Result != want {
					t.Errorf("signed with %s; %s: verdict = %s %v, want %s",
						signedWith, c.name, v.Result, findingsOf(v), want)
				}
			})
		}
	}
}

// A licence names no authority, and its first signature, made with a shared key, omits the page.
// The authority whose second signature covers the page is the issuer, and its anchor for the shared
// key still counts.
func TestSharedFirstKeyCoversTooLittle(t *testing.T) {
	for _, issuer := range []string{police, library} {
		t.Run("issued by "+issuer, func(t *testing.T) {
			w := newWorld(t)
			w.useSealedOFD(defaultOFD)
			w.lists[shanghai].SubjectKeyDigest = fileKey.Digest()
			w.input.SubjectKeys = subjectKeySet{fileKey}
			listPoliceCertAgain(w, "shared", library).Formats = []string{ofd.Format}
			first := ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeSigner(), Time: issuedAt},
			}
			second := first
			first.ShouldCover = func(name string) bool {
				return !strings.HasSuffix(name, "Content.xml") && name != ofdbuild.SignatureListFile
			}

			second.Value.Signer = w.listNewSigner(issuer)
			file := ofdtest.Document("ZZBS", "L-1", "证照类型代码", residence).Sign(t, first).Sign(t, second).Zip(t)
			if v := w.judgeAndDisclose(file); v.Result != verdict.Valid {
				t.Errorf("by %s: verdict = %s %v, want valid", issuer, v.Result, findingsOf(v))
			}

			anchors := map[string]*list.Anchor{police: w.policeAnchor(), library: w.anchor(shanghai, "shared")}
			suspend(anchors[issuer], issuedAt-day)
			if v := w.judgeAndDisclose(file); !v.HasFinding(verdict.AnchorSuspended) {
				t.Errorf("by %s during a suspension: verdict = %s %v, want anchor-suspended",
					issuer, v.Result, findingsOf(v))
			}
		})
	}
}

// The police have affirmed the first range. The library shares their key, signs again, and affirms
// the second range. That must not remove the expiry date that the police have stated. A range is
// the part of a file that one signature covers, and an issuer affirms it by logging it as valid.
func TestSharedFirstKeyLiftsNothing(t *testing.T) {
	for name, row := range map[string]struct {
		expiresAt    trust.Time // of the police's affirmation
		ownKey, both bool       // the library signs with a key of its own; it affirms the first range too
		want         verdict.Result
	}{
		"in force":                    {ownKey: true, want: verdict.Valid},
		"expired":                     {expiresAt: now - day, ownKey: true, want: verdict.Invalid},
		"expired, and the shared key": {expiresAt: now - day, want: verdict.Invalid},
		"expired, and both ranges": {
			expiresAt: now - day, ownKey: true, both: true, want: verdict.Indeterminate,
		},
		"both ranges, and the shared key": {expiresAt: now - day, both: true, want: verdict.Indeterminate},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.allowPDFs()
			w.policeAnchor().Formats = []string{ofd.Format}
			listPoliceCertAgain(w, "shared", library).Formats = []string{ofd.Format}
			s := ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeSigner(), Time: issuedAt},
			}
			s.ShouldCover = func(name string) bool { return name != ofdbuild.SignatureListFile }
			once := ofdtest.Document().Sign(t, s)
			if row.ownKey {
				s.Value.Signer = w.listNewSigner(library)
			}

			twice := once.Sign(t, s).Zip(t)
			ranges := must(formats.Read(string(twice), nil)).File.Ranges
			withFileEvent(police, ranges[0].Digest, statuslog.Event{
				Kind:    statuslog.KindAffirmation,
				Status:  statuslog.StatusValid,
				Expires: row.expiresAt,
			})(w)
			withAffirmation(library, ranges[1].Digest)(w)
			if row.both {
				withAffirmation(library, ranges[0].Digest)(w)
			}

			if v := w.judgeAndDisclose(twice); v.Result != row.want {
				t.Errorf("verdict = %s %v, want %s", v.Result, findingsOf(v), row.want)
			}
		})
	}
}
