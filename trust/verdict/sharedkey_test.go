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

// A platform is a world in which two authorities list one key, S. The issuer also has the key I,
// and the other authority the key O.
type platform struct {
	*world
	issuer, other string
	keys          map[rune]ofdtest.Identity
}

// onPlatforms runs f with either authority as the issuer, because the order of their anchors must
// decide nothing.
func onPlatforms(t *testing.T, name string, f func(*testing.T, platform)) {
	for issuer, other := range map[string]string{police: library, library: police} {
		t.Run(name+"/issued by "+issuer, func(t *testing.T) {
			p := platform{newWorld(t), issuer, other, map[rune]ofdtest.Identity{'S': policeHolder()}}
			p.pdfWorld()
			p.police().Formats = []string{ofd.Format, pdf.Format}
			double(p.world, "shared", library).Formats = []string{ofd.Format, pdf.Format}
			p.keys['O'] = p.furtherKey(other)
			p.anchor(shanghai, "the-further").ID = "the-different"
			p.keys['I'] = p.furtherKey(issuer)
			f(t, p)
		})
	}
}

// shared returns an authority's anchor for the key S.
func (p platform) shared(authority string) *list.Anchor {
	if authority == police {
		return p.police()
	}

	return p.anchor(shanghai, "shared")
}

// sign returns the revisions of a PDF that is signed with these keys in turn.
func (p platform) sign(t *testing.T, order string) (revisions [][]byte) {
	f := pdftest.Document()
	for _, key := range order {
		f = pdftest.Seal(t, f, messageBy(p.keys[key]))
		revisions = append(revisions, f.Data)
	}

	return revisions
}

var ended = statuslog.Event{Kind: statuslog.KindAffirmation, Status: statuslog.StatusValid, Expires: now - day}

// Only the last range is affirmed, so nothing about an earlier one says which of the platform's
// authorities has signed.
func TestSharedKeyCountsForTheIssuer(t *testing.T) {
	for name, row := range map[string]struct {
		change   func(*list.Anchor)
		ofIssuer verdict.Result // if the change is to the issuer's anchor
	}{
		"suspended":     {func(a *list.Anchor) { suspend(a, issued-day) }, verdict.Indeterminate},
		"withdrawn":     {func(a *list.Anchor) { withdraw(a, issued-day) }, verdict.Invalid},
		"granted later": {func(a *list.Anchor) { since(a, issued+day) }, verdict.Indeterminate},
		"overdue":       {func(a *list.Anchor) { a.StatusCoverage.Interval = 60 }, verdict.Indeterminate},
	} {
		for _, order := range []string{"S", "SS", "SI", "IS", "SSI", "SIS", "ISI", "ISS"} {
			for _, ofIssuer := range []bool{false, true} {
				if ofIssuer && strings.Contains(order, "IS") {
					continue // that signature does not count; see TestLaterSignatures
				}

				onPlatforms(t, fmt.Sprintf("%s/%s/ofIssuer=%t", name, order, ofIssuer), func(t *testing.T, p platform) {
					changed := p.other
					want := verdict.Valid
					if ofIssuer {
						changed = p.issuer
						want = row.ofIssuer
					}

					row.change(p.shared(changed))
					file := p.sign(t, order)[len(order)-1]
					affirms(p.issuer, rangeOf(file))(p.world)
					if v := p.present(file); v.Result != want {
						t.Errorf("%s by %s, %s %s: verdict = %s %v, want %s",
							order, p.issuer, changed, name, v.Result, findingsOf(v), want)
					}
				})
			}
		}
	}
}

// The issuer has affirmed its file. The other authority signs it again, and affirms the new range,
// and perhaps the issuer's too.
func TestSharedKeyTakesNoFileOver(t *testing.T) {
	for _, order := range []string{"SS", "SO", "IS", "SSS", "SSO", "SIS", "SIO", "ISS"} {
		for _, end := range []trust.Time{0, ended.Expires} {
			for _, affirmed := range []int{1, 2} {
				name := fmt.Sprintf("%s/expired=%t/%d ranges affirmed", order, end != 0, affirmed)
				onPlatforms(t, name, func(t *testing.T, p platform) {
					revisions := p.sign(t, order)
					e := ended
					slices.Reverse(revisions)
					e.Expires = end
					fileEvent(p.issuer, rangeOf(revisions[1]), e)(p.world)
					for _, r := range revisions[:affirmed] {
						affirms(p.other, rangeOf(r))(p.world)
					}

					if v := p.present(revisions[0]); v.Result == verdict.Valid {
						t.Errorf("%s by %s until %s, %d ranges affirmed by the other: verdict = valid %v",
							order, p.issuer, end, affirmed, findingsOf(v))
					}
				})
			}
		}
	}
}

// An issuer replaces its own expired file by signing it again.
func TestSharedKeyRenews(t *testing.T) {
	for _, order := range []string{"SS", "SI", "IS", "SSS"} {
		onPlatforms(t, order, func(t *testing.T, p platform) {
			revisions := p.sign(t, order)
			file := revisions[len(order)-1]
			fileEvent(p.issuer, rangeOf(revisions[0]), ended)(p.world)
			affirms(p.issuer, rangeOf(file))(p.world)
			v := p.present(file)
			if v.Result != verdict.Valid {
				t.Fatalf("verdict = %s %v, want valid", v.Result, findingsOf(v))
			}

			if v.Issuer.Authority != p.issuer {
				t.Errorf("Issuer.Authority = %v, want %v", v.Issuer.Authority, p.issuer)
			}
		})
	}
}

// Another province lists the first key too, and only it knows that the key was withdrawn. Nothing
// that the second signature fixes hides that.
func TestOtherProvinceObjectsToTheFirstKey(t *testing.T) {
	notList := func(name string) bool { return name != ofdbuild.SignatureListFile }
	for name, row := range map[string]struct {
		cover func(string) bool // of the first signature
		ended bool              // the first range was affirmed, and has expired
	}{
		"nothing":  {notList, false},
		"the list": {func(string) bool { return true }, false},
		"omitted content": {
			func(name string) bool { return notList(name) && !strings.HasSuffix(name, "Content.xml") },
			false,
		},
		"an end": {notList, true},
	} {
		for withdrawn, want := range map[bool]verdict.Result{false: verdict.Valid, true: verdict.Indeterminate} {
			t.Run(fmt.Sprintf("%s/withdrawn=%t", name, withdrawn), func(t *testing.T) {
				w := newWorld(t)
				w.pdfWorld()
				w.police().Formats = []string{ofd.Format}
				elsewhere := twin(w)
				elsewhere.Formats = []string{ofd.Format}
				if withdrawn {
					withdraw(elsewhere, issued-day)
				}

				first := ofdtest.SignOptions{
					Value:       ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeHolder(), Time: issued},
					ShouldCover: row.cover,
				}
				second := ofdtest.SignOptions{
					Value:       ofdtest.Value{Form: ofdtest.FormMessage, Signer: w.furtherKey(police), Time: issued},
					ShouldCover: notList,
				}
				file := ofdtest.Document().Sign(t, first).Sign(t, second).Zip(t)
				ranges := must(formats.Read(string(file), nil)).File.Ranges
				affirms(police, ranges[1].Digest)(w)
				if row.ended {
					fileEvent(police, ranges[0].Digest, ended)(w)
				}

				if v := w.present(file); v.Result != want {
					t.Errorf("withdrawn %v: verdict = %s %v, want %s", withdrawn, v.Result, findingsOf(v), want)
				}
			})
		}
	}
}

// Two provinces list the issuer's first key and that of a co-signer. The provinces that list the
// key of the issuer's last signature judge the co-signer. Of the findings under an earlier
// signature a withdrawal remains, but not a doubt.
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
		name              string
		act               func(*world)
		shared, own, both verdict.Result
	}{
		{"nobody objects", func(*world) {}, valid, valid, valid},
		{
			"Shanghai suspends",
			func(w *world) { suspend(w.anchor(shanghai, "the-cosigner"), issued-day) },
			indeterminate,
			indeterminate,
			indeterminate,
		},
		{
			"Zhejiang suspends",
			func(w *world) { suspend(w.anchor(zhejiang, "the-cosigner"), issued-day) },
			indeterminate,
			valid,
			valid,
		},
		{
			"Zhejiang withdraws",
			func(w *world) { withdraw(w.anchor(zhejiang, "the-cosigner"), issued-day) },
			indeterminate,
			valid,
			indeterminate,
		},
	} {
		for signedWith, want := range map[string]verdict.Result{shared: c.shared, own: c.own, both: c.both} {
			t.Run(c.name+"/"+signedWith, func(t *testing.T) {
				w := newWorld(t)
				w.pdfWorld()
				w.police().Formats = []string{ofd.Format}
				twin(w).Formats = []string{ofd.Format}
				cosigner := w.furtherKey(library)
				w.anchor(shanghai, "the-further").ID = "the-cosigner"
				w.lists[zhejiang].Anchors = append(
					w.lists[zhejiang].Anchors,
					anchor("the-cosigner", harbour, cosigner.Certificate.Raw),
				)
				further := w.furtherKey(police)

				files := ofdtest.Document("证照类型代码", residence)
				sign := func(by ofdtest.Identity, omitted string) {
					cover := func(name string) bool {
						return name != ofdbuild.SignatureListFile && path.Base(name) != omitted
					}
					files = files.Sign(t, ofdtest.SignOptions{
						Value:       ofdtest.Value{Form: ofdtest.FormMessage, Signer: by, Time: issued},
						ShouldCover: cover,
					})
				}

				sign(cosigner, "OFD.xml")
				switch signedWith {
				case shared:
					sign(policeHolder(), "")
				case own:
					sign(further, "")
				case both:
					sign(policeHolder(), "Content.xml")
					sign(further, "")
				}

				file := files.Zip(t)
				ranges := must(formats.Read(string(file), nil)).File.Ranges
				affirms(police, ranges[len(ranges)-1].Digest)(w)

				c.act(w)
				if v := w.present(file); v.Result != want {
					t.Errorf("signed with %s; %s: verdict = %s %v, want %s",
						signedWith, c.name, v.Result, findingsOf(v), want)
				}
			})
		}
	}
}

// A licence with a non-standard identifier names no authority. Its first signature covers too
// little under each that lists the key.
func TestSharedFirstKeyCoversTooLittle(t *testing.T) {
	for _, issuer := range []string{police, library} {
		t.Run("issued by "+issuer, func(t *testing.T) {
			w := newWorld(t)
			w.sealed(plain)
			w.lists[shanghai].SubjectKeyDigest = fileKey.Digest()
			w.q.SubjectKeys = heldKeys{fileKey}
			double(w, "shared", library).Formats = []string{ofd.Format}
			first := ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeHolder(), Time: issued},
			}
			second := first
			first.ShouldCover = func(name string) bool {
				return !strings.HasSuffix(name, "Content.xml") && name != ofdbuild.SignatureListFile
			}

			second.Value.Signer = w.furtherKey(issuer)
			file := ofdtest.Document("ZZBS", "L-1", "证照类型代码", residence).Sign(t, first).Sign(t, second).Zip(t)
			if v := w.present(file); v.Result != verdict.Valid {
				t.Errorf("by %s: verdict = %s %v, want valid", issuer, v.Result, findingsOf(v))
			}

			anchors := map[string]*list.Anchor{police: w.police(), library: w.anchor(shanghai, "shared")}
			suspend(anchors[issuer], issued-day)
			if v := w.present(file); !v.HasFinding(verdict.AnchorSuspended) {
				t.Errorf("by %s during a suspension: verdict = %s %v, want anchor-suspended",
					issuer, v.Result, findingsOf(v))
			}
		})
	}
}

// The police have affirmed the first range. The library shares their key, signs again, and affirms
// the second range.
func TestSharedFirstKeyLiftsNothing(t *testing.T) {
	for name, row := range map[string]struct {
		end          trust.Time // of the police's affirmation
		ownKey, both bool       // the library signs with a key of its own; it affirms the first range too
		want         verdict.Result
	}{
		"in force":                        {0, true, false, verdict.Valid},
		"expired":                         {now - day, true, false, verdict.Invalid},
		"expired, and the shared key":     {now - day, false, false, verdict.Invalid},
		"expired, and both ranges":        {now - day, true, true, verdict.Indeterminate},
		"both ranges, and the shared key": {now - day, false, true, verdict.Indeterminate},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.pdfWorld()
			w.police().Formats = []string{ofd.Format}
			double(w, "shared", library).Formats = []string{ofd.Format}
			s := ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeHolder(), Time: issued},
			}
			s.ShouldCover = func(name string) bool { return name != ofdbuild.SignatureListFile }
			once := ofdtest.Document().Sign(t, s)
			if row.ownKey {
				s.Value.Signer = w.furtherKey(library)
			}

			twice := once.Sign(t, s).Zip(t)
			ranges := must(formats.Read(string(twice), nil)).File.Ranges
			fileEvent(police, ranges[0].Digest, statuslog.Event{
				Kind:    statuslog.KindAffirmation,
				Status:  statuslog.StatusValid,
				Expires: row.end,
			})(w)
			affirms(library, ranges[1].Digest)(w)
			if row.both {
				affirms(library, ranges[0].Digest)(w)
			}

			if v := w.present(twice); v.Result != row.want {
				t.Errorf("verdict = %s %v, want %s", v.Result, findingsOf(v), row.want)
			}
		})
	}
}
