package verdict_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"html"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A copying is a world with a query for a copy of its document, and the answer.
type copying struct {
	*world
	query query.Query
	copy  []byte
}

func newCopying(t *testing.T, format string) *copying {
	w := newWorld(t)
	held := []*statuslog.SubjectKey{subjectKey(1)}
	identified(held, held)(w)
	q := query.Query{
		ID:         query.NewID(),
		From:       "440000",
		Home:       shanghai,
		Authority:  identifier.USCC(cityHall),
		Purpose:    "入学 <&> 登记",
		Identifier: w.c.Identifier,
		Format:     format,
		Until:      w.q.Now + 3*86400,
	}
	order := copies.Options{Cause: copies.CauseOf(&q), Format: format, Now: w.q.Now, ExpiresAt: q.Until}
	return &copying{w, q, must(copies.Make(w.file, order, copies.Sealer{Key: keys().policeKey}))}
}

// allCopies returns the three forms of a copy.
func allCopies(original []byte, now trust.Time, s copies.Sealer) map[string][]byte {
	all := map[string][]byte{}
	for _, format := range []string{copies.OFD, copies.PDF} {
		all[format] = must(copies.Make(original, copies.Options{Cause: "入学", Format: format, Now: now}, s))
	}

	all["printout"] = []byte(must(qrcode.EncodeCopy(must(pdf.Read(all[copies.PDF], nil)), s.Key)))
	return all
}

func (c *copying) verify(file []byte) *verdict.Verdict {
	read, err := formats.Read(string(file), nil)
	if err != nil {
		return verdict.JudgeReadError(c.view(), err, c.q)
	}

	return verdict.Judge(c.view(), &c.log, read, c.q)
}

func (c *copying) check() error { return copies.Check(c.view(), &c.log, &c.query, c.copy, c.q) }

// forSubtest is like [world.forSubtest], but keeps the copy and its query.
func (c *copying) forSubtest(t *testing.T) *copying {
	copied := *c
	copied.world = c.world.forSubtest(t)
	return &copied
}

func TestCopyIsJudgedAndChecked(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*copying)
		result verdict.Result
		code   verdict.Finding
		err    error
	}{
		"as made": {func(*copying) {}, verdict.Valid, verdict.AnnotatedCopy, nil},
		"in base64": {
			func(c *copying) { c.copy = base64.StdEncoding.AppendEncode(nil, c.copy) },
			verdict.Valid,
			verdict.AnnotatedCopy,
			copies.ErrFormat,
		},
		"revoked": {
			func(c *copying) { under(subjectKey(1), police, 1, statuslog.StatusRevoked)(c.world) },
			verdict.Invalid,
			verdict.CredentialRevoked,
			copies.ErrInvalid,
		},
		"ended": {
			func(c *copying) { c.q.Now = c.query.Until + 1 },
			verdict.Invalid,
			verdict.CopyEnded,
			copies.ErrExpiry,
		},
		"status unknown": {
			func(c *copying) { c.q.SubjectKeys = nil },
			verdict.Indeterminate,
			verdict.SubjectKeyMissing,
			nil,
		},
		"clock in doubt": {
			func(c *copying) { c.q.ClockInDoubt = true },
			verdict.Indeterminate,
			verdict.ClockInDoubt,
			copies.ErrUnverifiable,
		},
		"sealer without a grant": {
			func(c *copying) { c.police().Formats = []string{"HT1"} },
			verdict.Indeterminate,
			verdict.FormatNotGranted,
			copies.ErrUnverifiable,
		},
	} {
		for _, format := range []string{copies.OFD, copies.PDF} {
			t.Run(name+"/"+format, func(t *testing.T) {
				c := newCopying(t, format)
				row.change(c)
				if v := c.verify(c.copy); v.Result != row.result || !v.HasFinding(row.code) {
					t.Errorf("verdict = %s %v, want %s %s", v.Result, v.Reasons, row.result, row.code)
				}

				if err := c.check(); !errors.Is(err, row.err) {
					t.Errorf("Check = %v, want %v", err, row.err)
				}
			})
		}
	}
}

func TestCopyMustAnswerTheQuery(t *testing.T) {
	foreign := func(marks ...string) func(*copying) { // made by other software
		return func(c *copying) {
			c.sealed(func(x *sealing) {
				x.metadata = append(
					append(x.metadata, "JZJZZSY", html.EscapeString(copies.CauseOf(&c.query))),
					marks...,
				)
			})

			c.copy = c.file
		}
	}

	lastDay := newCopying(t, copies.OFD).query.Until.Std().In(trust.ChinaZone).Format("20060102")
	for name, row := range map[string]struct {
		change func(*copying)
		want   error
	}{
		"nothing":          {func(c *copying) { c.copy = nil }, copies.ErrFormat},
		"HTML":             {func(c *copying) { c.copy = []byte("<html></html>") }, copies.ErrFormat},
		"OFD for PDF":      {func(c *copying) { c.query.Format = copies.PDF }, copies.ErrFormat},
		"the original":     {func(c *copying) { c.copy = c.file }, copies.ErrNotAnnotated},
		"another licence":  {func(c *copying) { c.query.Identifier += "1" }, copies.ErrLicenceMismatch},
		"another home":     {func(c *copying) { c.query.Home = "440000" }, copies.ErrLicenceMismatch},
		"another query":    {func(c *copying) { c.query.ID = query.NewID() }, copies.ErrCauseMismatch},
		"another receiver": {func(c *copying) { c.query.Authority = identifier.USCC(police) }, copies.ErrCauseMismatch},
		"another name":     {func(c *copying) { c.query.AuthorityName = "某局" }, copies.ErrCauseMismatch},
		"another purpose":  {func(c *copying) { c.query.Purpose = "入学" }, copies.ErrCauseMismatch},
		"a day too long":   {func(c *copying) { c.query.Until -= 86400 }, copies.ErrExpiry},
		"expiry as a day":  {foreign("JZJYXQJZSJ", lastDay), nil},
		"no expiry":        {foreign(), copies.ErrExpiry},
		"a copy of a copy": {foreign("JZJYXQJZSJ", lastDay, "JZJZZSY", "贷款"), copies.ErrCopyOfCopy},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCopying(t, copies.OFD)
			row.change(c)
			if err := c.check(); !errors.Is(err, row.want) {
				t.Errorf("Check = %v, want %v", err, row.want)
			}
		})
	}
}

func TestCopyDisclosesItsCauseOnRequest(t *testing.T) {
	c := newCopying(t, copies.PDF)
	for disclose, cause := range map[bool]string{false: "", true: copies.CauseOf(&c.query)} {
		t.Run(fmt.Sprintf("disclose=%t", disclose), func(t *testing.T) {
			c := c.forSubtest(t)
			c.q.Disclose = disclose
			if got := *c.verify(c.copy).Credential.Copy; got != (verdict.Copy{Until: c.query.Until, Cause: cause}) {
				t.Errorf("disclose %v: copy = %+v, want the cause %q", disclose, got, cause)
			}
		})
	}
}

func TestCopyIsNoBetterThanItsOriginal(t *testing.T) {
	k := keys()
	seal := ofdtest.Seal{
		Version:   4,
		CreatedAt: grant,
		NotBefore: grant,
		NotAfter:  end,
		Signers:   [][]byte{k.police, k.leaf},
		Maker:     ofdtest.Identity{Certificate: holderOf(k.second), Key: k.secondKey},
	}.Make(t)
	originals := []*certs.Certificate{holderOf(k.police), holderOf(k.leaf)}
	for name, row := range map[string]struct {
		change func(*world)
		want   verdict.Result
	}{
		"good":             {func(*world) {}, verdict.Valid},
		"good, under a CA": {func(w *world) { w.sealed(func(x *sealing) { x.carried = true }) }, verdict.Valid},
		"suspended at issue": {func(w *world) {
			suspend(w.police(), issued-1)
			reinstate(w.police(), issued+1)
		}, verdict.Indeterminate},
		"withdrawn before":  {func(w *world) { withdraw(w.police(), issued) }, verdict.Invalid},
		"withdrawn later":   {func(w *world) { withdraw(w.police(), issued+1) }, verdict.Valid},
		"stolen key":        {func(w *world) { compromise(w, issued) }, verdict.Invalid},
		"perhaps backdated": {func(w *world) { compromise(w, issued+1) }, verdict.Indeterminate},
		"registered before": {func(w *world) {
			compromise(w, issued+1)
			proveAt(w, police, 1)
		}, verdict.Valid},
		"another was registered": {func(w *world) {
			compromise(w, issued+1)
			proveAt(w, police, 1)
			w.sealed(func(x *sealing) { x.metadata = append(x.metadata, "持证主体", "李四") })
		}, verdict.Indeterminate},
		"no grant": {func(w *world) { w.police().Formats = []string{"HT1"} }, verdict.Indeterminate},
		"certificate revoked": {func(w *world) {
			key := subjectOf{
				shanghai,
				statuslog.KindCertificate,
				statuslog.CertificateSubject(originals[0].Issuer(), originals[0].SerialDER),
			}
			w.log.entries[key] = []statuslog.Entry{{
				Authority: police,
				Event: statuslog.Event{
					Kind:      statuslog.KindCertificate,
					Status:    statuslog.StatusRevoked,
					Effective: issued,
				},
			}}
		}, verdict.Invalid},
	} {
		t.Run(name, func(t *testing.T) {
			c := &copying{world: newWorld(t)}
			c.sealed(plain)
			row.change(c.world)
			successor := copies.Sealer{Key: k.leafKey, Certificate: k.leaf, Seal: seal, OriginalSigners: originals}
			for form, file := range allCopies(c.file, c.q.Now, successor) {
				original := c.verify(c.file)
				v := c.verify(file)
				if original.Result != row.want {
					t.Errorf("verdict on the original = %s %v, want %s", original.Result, original.Reasons, row.want)
				}

				if v.Result != row.want {
					t.Errorf("%s: verdict = %s %v, want %s", form, v.Result, findingsOf(v), row.want)
				}
			}
		})
	}
}

// The copy maker is the anchor "ca" with the key leafKey. It forges each file itself.
func TestCopyMakerSealsOnlyCopies(t *testing.T) {
	k := keys()
	held := []*statuslog.SubjectKey{subjectKey(1)}
	of := func(signer []byte) string {
		return fmt.Sprint(int64(issued), " ", strings.Repeat("1", 64), " ", base64.StdEncoding.EncodeToString(signer))
	}

	inDays := func(n trust.Time) string { return (issued + n*day).Std().In(trust.ChinaZone).Format("20060102") }
	marks := []string{"JZJZZSY", "入学", "JZJYXQJZSJ", inDays(90), "HutongOriginal", of(k.police)}
	id := []string{"ZZBS", must(identifier.NewLicence(residence, police, "20260001", 1)).Text()}
	good := slices.Concat(id, marks)
	for name, row := range map[string]struct {
		metadata []string
		change   func(*world)
		result   verdict.Result
		code     verdict.Finding
	}{
		"a copy":      {good, nil, verdict.Valid, verdict.AnnotatedCopy},
		"an original": {id, nil, verdict.Indeterminate, verdict.RoleNotGranted},
		"no original's signer": {
			slices.Concat(id, marks[:4]),
			nil,
			verdict.Indeterminate,
			verdict.RoleNotGranted,
		},
		"no identifier": {marks, nil, verdict.Indeterminate, verdict.RoleNotGranted},
		"no expiry": {
			slices.Concat(id, marks[:2], marks[4:]),
			nil,
			verdict.Indeterminate,
			verdict.RoleNotGranted,
		},
		"a late expiry": {
			slices.Concat(id, marks[:3], []string{inDays(91)}, marks[4:]),
			nil,
			verdict.Indeterminate,
			verdict.RoleNotGranted,
		},
		"its own original": {
			slices.Concat(id, marks[:5], []string{of(k.leaf)}),
			nil,
			verdict.Indeterminate,
			verdict.RoleNotGranted,
		},
		"a type that it is missing": {
			good,
			func(w *world) { w.anchor(shanghai, "ca").CredentialTypes = []string{} },
			verdict.Indeterminate,
			verdict.TypeNotGranted,
		},
		"a type that the issuer is missing": {
			good,
			func(w *world) { w.police().CredentialTypes = []string{} },
			verdict.Indeterminate,
			verdict.TypeNotGranted,
		},
		"another authority's issuer, for a file that names no authority": {
			good, func(w *world) {
				w.police().Authority = cityHall
				w.c.Authority = ""
			}, verdict.Invalid, verdict.AuthorityMismatch,
		},
		"revoked": {
			good,
			under(held[0], police, 1, statuslog.StatusRevoked),
			verdict.Invalid,
			verdict.CredentialRevoked,
		},
		"before the issuer's coverage": {
			good,
			func(w *world) { w.police().StatusCoverage.Since = now + 1 },
			verdict.Indeterminate,
			verdict.StatusNotCovered,
		},
		"a revoked certificate": {good, func(w *world) {
			c := holderOf(k.leaf)
			key := subjectOf{shanghai, statuslog.KindCertificate, statuslog.CertificateSubject(c.Issuer(), c.SerialDER)}
			w.log.entries[key] = []statuslog.Entry{{
				Authority: police,
				Event: statuslog.Event{
					Kind:      statuslog.KindCertificate,
					Status:    statuslog.StatusRevoked,
					Effective: issued,
				},
			}}
		}, verdict.Invalid, verdict.CertificateRevoked},
		"a stolen key": {good, func(w *world) {
			a := w.anchor(shanghai, "ca")
			a.CompromisedSince = issued
			a.LastTrustedIndex = new(uint64)
		}, verdict.Invalid, verdict.KeyCompromised},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			identified(held, held)(w)
			w.sealed(func(x *sealing) {
				x.carried = true
				x.metadata = row.metadata
			})

			w.police().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grant}
			maker := w.anchor(shanghai, "ca")
			maker.Roles = []list.Role{list.RoleCopyMaker}
			maker.StatusKeys = []list.StatusKey{}
			if row.change != nil {
				row.change(w)
			}

			v := verdict.Judge(w.view(), &w.log, w.c, w.q)
			if v.Result != row.result {
				t.Errorf("verdict = %s %v, want %s", v.Result, findingsOf(v), row.result)
			}

			if !v.HasFinding(row.code) {
				t.Errorf("findings = %v, want %s among them", findingsOf(v), row.code)
			}

			if v.Result == verdict.Valid && v.HasFinding(verdict.StatusNotPublished) {
				t.Errorf("findings = %v, want no status-not-published in a valid verdict", findingsOf(v))
			}
		})
	}
}
