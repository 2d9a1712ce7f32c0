package dryrun_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/dryrun"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	licence = "11100000000013338W011"
	holder  = "张三"
	number  = "20260001"
)

// A world has a published list with the issuers police and trade, and a folder of samples.
type world struct {
	t *testing.T
	*trusttest.World
	home, other *trusttest.Province
	inForce     *list.Document
	dir         string
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, World: trusttest.NewWorld(trusttest.Config{Time: ofdtest.Now}), dir: t.TempDir()}
	w.home = w.Admit("310000")
	w.other = w.Admit("330000")
	w.home.CA = w.Root.NewSubordinate("CA")
	w.home.NewAnchors = append(w.home.NewAnchors, w.newAnchor("ca", list.RoleCA, w.home.CA.Certificate))
	for _, id := range []string{"police", "trade"} {
		code, _ := w.home.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: []string{licence}}).Issue()
		w.writeSample(id+"/1.txt", code)
	}

	w.NextNational(nil)
	w.inForce = w.home.NextList(nil)
	return w
}

func (w *world) newAnchor(id string, role list.Role, c *certs.Certificate) list.Anchor {
	a := trusttest.Anchor(id, trusttest.AuthorityCode("310000", 77), c)
	a.Roles = []list.Role{role}
	a.CredentialTypes = nil
	if role != list.RoleIssuer {
		a.Formats = nil
		a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}

	return a
}

func (w *world) writeSample(name, content string) {
	path := filepath.Join(w.dir, name)
	_ = os.MkdirAll(filepath.Dir(path), 0o700)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

// dryRunDraft runs the samples against an unsigned draft, long after every list has expired.
func (w *world) dryRunDraft(change func(*list.List)) *dryrun.Report {
	w.t.Helper()
	draft := w.home.DraftList()
	change(draft)
	slices.SortFunc(draft.Anchors, func(a, b list.Anchor) int { return strings.Compare(a.ID, b.ID) })
	done := 0
	r, err := dryrun.Run(w.t.Context(), dryrun.Config{
		NationalList: w.National(),
		ListInForce:  w.inForce,
		Draft:        trusttest.Must(list.Read(trusttest.Must(draft.Sign()))),
		Now:          w.Now() + 200*trusttest.Day,
		ReadSample: func(file string) (string, error) {
			content, err := os.ReadFile(file)
			return string(content), err
		},
		Progress: func(n, _ uint64) { done = int(n) },
	}, []string{w.dir, filepath.Join(w.dir, "police")})
	if err != nil || done != r.Samples {
		w.t.Fatalf("Run() = %+v, %v, with progress %d", r, err, done)
	}

	return r
}

// assertGroups compares each group of a report, rendered as one line.
func (w *world) assertGroups(r *dryrun.Report, groups ...string) {
	w.t.Helper()
	var got []string
	for _, g := range r.Groups {
		var findings []verdict.Finding
		for _, reason := range g.Reasons {
			findings = append(findings, reason.Finding)
		}

		got = append(
			got,
			fmt.Sprintf("%s: now=%s %v anchor=%s files=%d example=%s",
				g.Change, g.After, findings, g.Anchor, g.Count, filepath.ToSlash(g.Example[len(w.dir)+1:])),
		)
	}

	if !slices.Equal(got, groups) {
		w.t.Errorf("the groups are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(groups, "\n"))
	}
}

func findAnchor(l *list.List, id string) *list.Anchor {
	return &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == id })]
}

// The report groups the samples by how the draft changes their verdict, with regressions first. The
// fixture lists the authorities police and trade, with one valid sample each. Each expected line is
// a group of samples in the dry run of a draft trust list. The brackets say why they do not pass,
// or did not before.
func TestWorstFirst(t *testing.T) {
	w := newWorld(t)
	police := w.home.Authorities[0]
	code, _ := police.Issue()
	w.writeSample("police/2.png", string(trusttest.Must(qrcode.RenderPNG(code))))
	w.writeSample("forged.txt", trusttest.Must(qrcode.Encode(police.Claims(), trusttest.NewKey(), nil)))
	code, _ = w.home.AddAuthority(trusttest.AuthorityConfig{ID: "new", Types: []string{licence}}).Issue()
	w.writeSample("new.txt", code)
	w.home.AddAuthority(trusttest.AuthorityConfig{ID: "untried", Types: []string{licence}})
	code, _ = w.other.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{licence}}).Issue()
	w.writeSample("zhejiang.txt", code)
	w.writeSample("notes.md", "# Notes")

	r := w.dryRunDraft(func(l *list.List) {
		findAnchor(l, "police").CredentialTypes = []string{"other"}
		findAnchor(l, "trade").StatusCoverage.Interval = 60
	})

	w.assertGroups(r,
		"stops-passing: now=indeterminate [type-not-granted] anchor=police files=2 example=police/1.txt",
		"starts-passing: now=passes [issuer-not-enrolled] anchor=new files=1 example=new.txt",
		"still-not-passing: now=fails [issuer-impersonated] anchor= files=1 example=forged.txt",
		"still-passes: now=passes [] anchor=trade files=1 example=trade/1.txt",
		"not-judged: now=other-province [] anchor= files=1 example=zhejiang.txt",
		"not-judged: now=unread [not-a-qr-payload] anchor= files=1 example=notes.md")
	if r.CheckNoRegressions() == nil {
		t.Error("CheckNoRegressions() = nil, want a refusal")
	}

	if !slices.Equal(r.UntriedAnchors, []string{"untried"}) {
		t.Errorf("UntriedAnchors = %v, want [untried]", r.UntriedAnchors)
	}

	if !strings.Contains(fmt.Sprint(r.Groups[0].Correct), licence) {
		t.Errorf("correction = %v, want the type to add", r.Groups[0].Correct)
	}
}

// Without a valid list in force, no sample passed before, so nothing is a regression. A grant that
// starts too late gets an earlier date as its correction. The fixture lists the authorities police
// and trade, with one valid sample each. Each expected line is a group of samples in the dry run of
// a draft trust list. The brackets say why they do not pass, or did not before.
func TestWithoutAListInForce(t *testing.T) {
	for name, inForce := range map[string]func(*world) *list.Document{
		"none": func(*world) *list.Document { return nil },
		"unsigned": func(w *world) *list.Document {
			return trusttest.Must(list.Read(trusttest.Must(w.inForce.List.Sign())))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.inForce = inForce(w)
			r := w.dryRunDraft(func(l *list.List) { findAnchor(l, "trade").Since = w.Now() })
			w.assertGroups(r,
				"starts-passing: now=passes [trust-list-unavailable] anchor=police files=1 example=police/1.txt",
				"still-not-passing: now=indeterminate [anchor-not-yet-granted] anchor=trade files=1 example=trade/1.txt")
			if r.InForce != nil {
				t.Errorf("InForce = %v, want nil", r.InForce)
			}

			if err := r.CheckNoRegressions(); err != nil {
				t.Errorf("CheckNoRegressions() = %v, want nil", err)
			}

			if len(r.UntriedAnchors) > 0 {
				t.Errorf("UntriedAnchors = %v, want none", r.UntriedAnchors)
			}

			if !strings.Contains(fmt.Sprint(r.Groups[1].Correct), "2025-12-31") {
				t.Errorf("correction = %v, want the date 2025-12-31", r.Groups[1].Correct)
			}
		})
	}
}

// An anchor that does not chain to a national root is reported as rejected and as a regression, but
// not as untried.
func TestRejectedAnchor(t *testing.T) {
	w := newWorld(t)
	r := w.dryRunDraft(func(l *list.List) {
		l.Anchors = append(
			l.Anchors,
			w.newAnchor("stray", list.RoleSealMaker, ofdtest.NewAuthority(t, "").Maker.Certificate),
		)
	})
	if len(r.RejectedAnchors) != 1 || r.RejectedAnchors[0].Code != trust.NotChained {
		t.Errorf("RejectedAnchors = %+v, want one with %s", r.RejectedAnchors, trust.NotChained)
	}

	if r.CheckNoRegressions() == nil {
		t.Error("CheckNoRegressions() = nil, want a refusal")
	}

	if len(r.UntriedAnchors) > 0 {
		t.Errorf("UntriedAnchors = %v, want none", r.UntriedAnchors)
	}
}

// An OFD licence passes once the draft has its signer, seal maker, timestamp authority and a
// subject key. The reports contain no personal data or verdict. The fixture lists the authorities
// police and trade, with one valid sample each. Each expected line is a group of samples in the dry
// run of a draft trust list. The brackets say why they do not pass, or did not before.
func TestSealedLicence(t *testing.T) {
	w := newWorld(t)
	ca := ofdtest.Identity{Certificate: w.home.CA.Certificate, Key: w.home.CA.Key}
	authority := trusttest.AuthorityCode("310000", 77)
	issue := func(name string, usage ...string) ofdtest.Identity {
		return ca.Issue(t, certs.Template{
			CommonName:       name,
			NotBefore:        ofdtest.Now - 9000,
			NotAfter:         ofdtest.NotAfter,
			ExtendedKeyUsage: usage,
		})
	}

	signer := issue("signer")
	maker := issue("maker")
	stamper := issue("stamper", certs.Timestamping)
	at := ofdtest.Now - 3600
	seal := ofdtest.Seal{
		Version:   4,
		CreatedAt: at,
		NotBefore: at,
		NotAfter:  ofdtest.NotAfter,
		Maker:     maker,
		Signers:   [][]byte{signer.Certificate.Raw},
	}
	id := trusttest.Must(identifier.NewLicence(licence, authority, number, 1)).Text()
	w.writeSample(
		"licence.ofd",
		string(ofdtest.Document("ZZBS", id, "持证主体", holder).Sign(t, ofdtest.SignOptions{Value: ofdtest.Value{
			Form:   ofdtest.FormV4,
			Signer: signer,
			Seal:   seal.Make(t),
			Time:   at,
			Stamp:  &ofdtest.Stamp{Signer: stamper, Time: at},
		}}).Zip(t)),
	)
	issuer := w.newAnchor("signer", list.RoleIssuer, signer.Certificate)
	issuer.CredentialTypes = []string{licence}
	issuer.Formats = []string{ofd.Format}
	helpers := []list.Anchor{
		w.newAnchor("maker", list.RoleSealMaker, maker.Certificate),
		w.newAnchor("stamper", list.RoleTimestamp, stamper.Certificate),
		w.newAnchor("other-maker", list.RoleSealMaker, issue("other").Certificate),
	}
	unchanged := []string{
		"still-passes: now=passes [] anchor=police files=1 example=police/1.txt",
		"still-passes: now=passes [] anchor=trade files=1 example=trade/1.txt",
	}

	r := w.dryRunDraft(func(l *list.List) {
		l.Anchors = append(l.Anchors, issuer)
		l.SubjectKeyDigest = trust.Digest{}
	})

	const undecided = "still-not-passing: now=indeterminate [seal-undecided subject-key-missing] " +
		"anchor=signer files=1 example=licence.ofd"
	w.assertGroups(r, append([]string{undecided}, unchanged...)...)
	text := string(trusttest.Must(strictjson.Marshal(r)))

	r = w.dryRunDraft(func(l *list.List) {
		l.Anchors = append(append(l.Anchors, issuer), helpers...)
		l.SubjectKeyDigest = trust.Digest{1}
	})

	const passing = "starts-passing: now=passes [issuer-not-enrolled] anchor=signer files=1 example=licence.ofd"
	w.assertGroups(r, append([]string{passing}, unchanged...)...)
	if !slices.Equal(r.UntriedAnchors, []string{"other-maker"}) {
		t.Errorf("Untried = %q, want only the other seal maker", r.UntriedAnchors)
	}

	text = strings.ReplaceAll(text+string(trusttest.Must(strictjson.Marshal(r))), w.dir, "")
	for _, secret := range []string{holder, number, `"valid"`, `"result"`} {
		if strings.Contains(text, secret) {
			t.Errorf("a report has %s: %s", secret, text)
		}
	}
}

// Granting the PDF format makes a signed PDF pass, but not a rewritten copy. The fixture lists the
// authorities police and trade, with one valid sample each. Each expected line is a group of
// samples in the dry run of a draft trust list. The brackets say why they do not pass, or did not
// before.
func TestSealedPDF(t *testing.T) {
	w := newWorld(t)
	police := w.home.Authorities[0]
	file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
		Value: ofdtest.Value{Signer: ofdtest.Identity{Certificate: police.Certificate, Key: police.Key}, Time: w.Now()},
	}).Data
	w.writeSample("issued.pdf", string(file))
	w.writeSample("saved.pdf", string(pdftest.SimulateResave(file)))
	w.assertGroups(w.dryRunDraft(func(l *list.List) { findAnchor(l, "police").Formats = []string{"HT1", "PDF"} }),
		"starts-passing: now=passes [format-not-granted] anchor=police files=1 example=issued.pdf",
		"still-not-passing: now=indeterminate [file-rewritten] anchor= files=1 example=saved.pdf",
		"still-passes: now=passes [] anchor=police files=1 example=police/1.txt",
		"still-passes: now=passes [] anchor=trade files=1 example=trade/1.txt")
}
