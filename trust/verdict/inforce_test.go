package verdict_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

var licenceID = must(identifier.NewLicence(residence, police, "20260001", 1)).Text()

var secondVersion = must(identifier.NewLicence(residence, police, "20260001", 2)).Text()

// ofdShowing makes the credential an OFD with this metadata, whose issuer publishes statuses.
func ofdShowing(metadata ...string) func(*world) {
	return func(w *world) {
		identified(onlyOne, onlyOne)(w)
		w.sealed(func(x *sealing) { x.metadata = metadata })
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grant}
	}
}

// codeShowing makes the credential a code without an end, with these names and values on its face.
func codeShowing(face ...string) func(*world) {
	return func(w *world) {
		c := claims()
		c.ExpiresAt = 0
		c.Fields = nil
		for pair := range slices.Chunk(face, 2) {
			c.Fields = append(c.Fields, credential.Claim{Name: pair[0], Value: pair[1]})
			if pair[1] == licenceID {
				c.Handle = one.Handle(licenceID)
			}
		}

		w.lists[shanghai].SubjectKeyDigest = one.Digest()
		w.q.SubjectKeys = heldKeys{one}
		w.c = w.issue(c, keys().policeKey)
	}
}

func inOrder(changes ...func(*world)) func(*world) {
	return func(w *world) {
		for _, change := range changes {
			change(w)
		}
	}
}

// statedUnder logs an event of the police under a name, later than all before it.
func statedUnder(name string, s statuslog.Status, until trust.Time) func(*world) {
	return fileEvent(police, trust.Digest{}, statuslog.Event{Subject: one.Subject(name), Status: s, Expires: until})
}

var nameRows = func() []row {
	file := ofdShowing("ZZBS", licenceID, "证照编号", "l0001")
	code := codeShowing("证照编号", "L0001")
	revoked := statedUnder("L0001", statuslog.StatusRevoked, 0)

	pinned := func(w *world) {
		w.say(shanghai, police, 0, *statement.PinEvent(one.Subject(licenceID), statuslog.State{}))
	}

	withoutSubjectKeys := func(w *world) { w.q.SubjectKeys = nil }

	return []row{
		{"its printed number is another credential's identifier", inOrder(file, revoked), verdict.Valid, nil},
		{
			"its lower version is suspended",
			inOrder(ofdShowing("ZZBS", secondVersion), statedUnder(licenceID, statuslog.StatusSuspended, 0)),
			verdict.Indeterminate,
			codes{verdict.VersionNotStated},
		},
		{"a printed number needs no subject key", inOrder(code, withoutSubjectKeys), verdict.Valid, nil},
		{
			"a file with only a printed number",
			ofdShowing("ZZLXDM", residence, "证照编号", "L0001"),
			verdict.Indeterminate,
			codes{verdict.FileStatusNotStated},
		},
		{"the link to its file does not replace coverage", inOrder(file, pinned, func(w *world) {
			w.police().StatusCoverage.Since = now - day
			w.q.ValidAt = now - 2*day
		}),
			verdict.Indeterminate, codes{verdict.StatusNotCovered}},
	}
}()

// It is 08:00 on 1 June in China.
var endRows = func() []row {
	file := ofdShowing("ZZBS", licenceID)
	expired := codes{verdict.Expired}
	ended := statedUnder(licenceID, statuslog.StatusValid, now-day)
	return []row{
		{"the log has an end", inOrder(file, statedUnder(licenceID, statuslog.StatusValid, now)), verdict.Valid, nil},
		{"the end in the log has passed", inOrder(file, ended), verdict.Invalid, expired},
		{
			"before the end in the log",
			inOrder(file, ended, func(w *world) { w.q.ValidAt = now - day }),
			verdict.Valid,
			nil,
		},
		{
			"renewed in the log",
			inOrder(file, ended, statedUnder(licenceID, statuslog.StatusValid, now+day)),
			verdict.Valid,
			nil,
		},
		{
			"the log does not extend a signed end",
			inOrder(
				ofdShowing("ZZBS", licenceID, "ZZYXQJZRQ", "2026-05-20"),
				statedUnder(licenceID, statuslog.StatusValid, now+day),
			),
			verdict.Invalid,
			expired,
		},
		{
			"a file's end under a common name",
			ofdShowing("ZZBS", licenceID, "有效期至", "2026-05-20"),
			verdict.Invalid,
			expired,
		},
		{
			"one end in two notations",
			ofdShowing("ZZBS", licenceID, "有效期至", "2026年6月1日", "ZZYXQJZRQ", "20260601"),
			verdict.Valid,
			nil,
		},
		{
			"the last day, written with a time",
			ofdShowing("ZZBS", licenceID, "有效期截止日期", "2026-06-01 00:00:00"),
			verdict.Valid,
			nil,
		},
		{"an end on a code's face", codeShowing("有效期至", "2026-05-31"), verdict.Invalid, expired},
		{
			"a start on a code's face",
			codeShowing("有效期自", "2026-06-02"),
			verdict.Invalid,
			codes{verdict.NotYetValid},
		},
		{
			"an unreadable end on a code's face",
			codeShowing("有效期至", "年底"),
			verdict.Indeterminate,
			codes{verdict.DateUnreadable},
		},
	}
}()

func TestPlaceholderIsNotAnIdentifier(t *testing.T) {
	for name, text := range map[string]string{
		"Chinese for none": "无",
		"null":             "null",
		"upper-case null":  "NULL",
		"slash":            "/",
		"hyphen":           "-",
		"dash":             "——",
		"not applicable":   "N/A",
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			ofdShowing("ZZLXDM", residence, "ZZBS", text)(w)
			if v := w.judge(); v.Result != verdict.Indeterminate {
				t.Errorf("Judge(a file whose identifier is %q) = %s %v, want indeterminate",
					text, v.Result, findingsOf(v))
			}
		})
	}
}
