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

var secondVersionID = must(identifier.NewLicence(residence, police, "20260001", 2)).Text()

// withOFDMetadata makes the credential an OFD with this metadata, whose issuer publishes statuses.
func withOFDMetadata(metadata ...string) func(*world) {
	return func(w *world) {
		withLicenceOFD(onlyKey1, onlyKey1)(w)
		w.useSealedOFD(func(x *ofdOptions) { x.metadata = metadata })
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grantedAt}
	}
}

// withUndatedCode uses a code without an expiry time. fields alternates names and values.
func withUndatedCode(fields ...string) func(*world) {
	return func(w *world) {
		c := defaultClaims()
		c.ExpiresAt = 0
		c.Fields = nil
		for pair := range slices.Chunk(fields, 2) {
			c.Fields = append(c.Fields, credential.Claim{Name: pair[0], Value: pair[1]})
			if pair[1] == licenceID {
				c.Handle = subjectKey1.Handle(licenceID)
			}
		}

		w.lists[shanghai].SubjectKeyDigest = subjectKey1.Digest()
		w.input.SubjectKeys = subjectKeySet{subjectKey1}
		w.cred = w.issueCode(c, keys().policeKey)
	}
}

func noChange(*world) {}

// inOrder returns a change that applies the given changes in order.
func inOrder(changes ...func(*world)) func(*world) {
	return func(w *world) {
		for _, change := range changes {
			change(w)
		}
	}
}

// withStatusOf logs a status from the police for an identifier, after all existing events.
func withStatusOf(name string, s statuslog.Status, until trust.Time) func(*world) {
	return withFileEvent(police, trust.Digest{}, statuslog.Event{
		Subject: subjectKey1.Subject(name),
		Status:  s,
		Expires: until,
	})
}

var nameRows = func() []verdictCase {
	file := withOFDMetadata("ZZBS", licenceID, "证照编号", "l0001")
	code := withUndatedCode("证照编号", "L0001")
	revoked := withStatusOf("L0001", statuslog.StatusRevoked, 0)

	pinned := func(w *world) {
		w.logEvent(shanghai, police, 0, *statement.PinEvent(subjectKey1.Subject(licenceID), statuslog.State{}))
	}

	withoutSubjectKeys := func(w *world) { w.input.SubjectKeys = nil }

	return []verdictCase{
		{"its printed number is another credential's identifier", inOrder(file, revoked), verdict.Valid, nil},
		{
			"its lower version is suspended",
			inOrder(withOFDMetadata("ZZBS", secondVersionID), withStatusOf(licenceID, statuslog.StatusSuspended, 0)),
			verdict.Indeterminate,
			findingList{verdict.VersionNotStated},
		},
		{"a printed number needs no subject key", inOrder(code, withoutSubjectKeys), verdict.Valid, nil},
		{
			"a file with only a printed number",
			withOFDMetadata("ZZLXDM", residence, "证照编号", "L0001"),
			verdict.Indeterminate,
			findingList{verdict.FileStatusNotStated},
		},
		{"the link to its file does not replace coverage", inOrder(file, pinned, func(w *world) {
			w.policeAnchor().StatusCoverage.Since = now - day
			w.input.ValidAt = now - 2*day
		}),
			verdict.Indeterminate, findingList{verdict.StatusNotCovered}},
	}
}()

// It is 08:00 on 1 June in China.
var expiryRows = func() []verdictCase {
	file := withOFDMetadata("ZZBS", licenceID)
	expired := findingList{verdict.Expired}
	expiredInLog := withStatusOf(licenceID, statuslog.StatusValid, now-day)
	return []verdictCase{
		{"the log has an end", inOrder(file, withStatusOf(licenceID, statuslog.StatusValid, now)), verdict.Valid, nil},
		{"the end in the log has passed", inOrder(file, expiredInLog), verdict.Invalid, expired},
		{
			"before the end in the log",
			inOrder(file, expiredInLog, func(w *world) { w.input.ValidAt = now - day }),
			verdict.Valid,
			nil,
		},
		{
			"renewed in the log",
			inOrder(file, expiredInLog, withStatusOf(licenceID, statuslog.StatusValid, now+day)),
			verdict.Valid,
			nil,
		},
		{
			"the log does not extend a signed end",
			inOrder(
				withOFDMetadata("ZZBS", licenceID, "ZZYXQJZRQ", "2026-05-20"),
				withStatusOf(licenceID, statuslog.StatusValid, now+day),
			),
			verdict.Invalid,
			expired,
		},
		{
			"a file's end under a common name",
			withOFDMetadata("ZZBS", licenceID, "有效期至", "2026-05-20"),
			verdict.Invalid,
			expired,
		},
		{
			"one end in two notations",
			withOFDMetadata("ZZBS", licenceID, "有效期至", "2026年6月1日", "ZZYXQJZRQ", "20260601"),
			verdict.Valid,
			nil,
		},
		{
			"the last day, written with a time",
			withOFDMetadata("ZZBS", licenceID, "有效期截止日期", "2026-06-01 00:00:00"),
			verdict.Valid,
			nil,
		},
		{"an end on a code's face", withUndatedCode("有效期至", "2026-05-31"), verdict.Invalid, expired},
		{
			"a start on a code's face",
			withUndatedCode("有效期自", "2026-06-02"),
			verdict.Invalid,
			findingList{verdict.NotYetValid},
		},
		{
			"an unreadable end on a code's face",
			withUndatedCode("有效期至", "年底"),
			verdict.Indeterminate,
			findingList{verdict.DateUnreadable},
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
			withOFDMetadata("ZZLXDM", residence, "ZZBS", text)(w)
			if v := w.judge(); v.Result != verdict.Indeterminate {
				t.Errorf("Judge(a file whose identifier is %q) = %s %v, want indeterminate",
					text, v.Result, findingsOf(v))
			}
		})
	}
}
