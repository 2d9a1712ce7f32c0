package parse

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) { tier.RunInMemory(m) }

const dayOne trust.Time = 1_700_000_000

func onDay(n trust.Time) trust.Time { return dayOne + n*trusttest.Day }

const licenceType = "11100000MB03271699001"

var (
	localAuthority    = trusttest.AuthorityCode("310000", 1)
	listedAuthority   = trusttest.AuthorityCode("310000", 2)
	unlistedAuthority = trusttest.AuthorityCode("310000", 3)
)

func licenceOf(issuer string) string {
	return trusttest.Must(identifier.NewLicence(licenceType, issuer, "1", 1)).Text()
}

func newParserWithKeys(keys ...byte) *parser {
	a := &remote.Authority{Shared: new(remote.Province)}
	a.Province = "310000"
	a.Authority = localAuthority
	for _, k := range keys {
		key := trusttest.Must(statuslog.ReadSubjectKey(append(make([]byte, 31), k)))
		a.Shared.SubjectKeys = append(a.Shared.SubjectKeys, key)
	}

	p := newParser(Config{
		Authority:   a,
		StatusWords: source.StatusWords{"暂停": statuslog.StatusSuspended},
		Zone:        trust.ChinaZone,
	})
	p.isListed = func(code string) (bool, error) { return code == localAuthority || code == listedAuthority, nil }
	p.now = time.Unix(int64(dayOne), 0)
	return p
}

func newStore(t *testing.T) *state.Store {
	db := trusttest.Must(state.Open(t.TempDir()))
	t.Cleanup(func() { db.Close() })
	return trusttest.Must(db.OpenStore("", statuslog.DefaultSource))
}

func parseRow(p *parser, in *source.Row) (rules.Row, error) { return p.parse(in, p.setKeyAndName) }

// Each case replaces fields in the row of a revoked licence. want is the parsed status and the row's flaw,
// or "-" for none. The parser has a custom mapping, in which 暂停 means suspended.
func TestParse(t *testing.T) {
	type fields = map[source.Column]string
	for _, c := range []struct {
		name string
		with fields
		want string
	}{
		{"revoked", nil, "revoked -"},
		{"word for valid", fields{source.ColumnStatus: "正常"}, "valid -"},
		{"word for suspended", fields{source.ColumnStatus: "暂停"}, "suspended -"},
		{"unmapped status code", fields{source.ColumnStatus: "01"}, "other unknown-status"}, // there is a mapping
		{"empty status", fields{source.ColumnStatus: ""}, "other unknown-status"},
		{"printed number", fields{source.ColumnIdentifier: "沪字第1号"}, "revoked no-licence"},
		{"rounded number", fields{source.ColumnIdentifier: "3.10115E+17"}, "revoked no-licence"},
		{"rounded verbatim number", fields{source.ColumnIdentifier: "verbatim:3.10115E+17"}, "revoked no-licence"},
		{"short handle", fields{source.ColumnIdentifier: "", source.ColumnHandle: "12"}, "revoked no-licence"},
		{"identifier with a space", fields{source.ColumnIdentifier: "A 1"}, "revoked no-licence"},
		{
			"valid row with a space in its identifier",
			fields{source.ColumnIdentifier: "A 1", source.ColumnStatus: "正常"},
			"valid no-licence",
		},
		{
			"handle with full-width and invisible characters",
			fields{source.ColumnIdentifier: "", source.ColumnHandle: "００0102030405060708090a0b0c0d0e0f\u200b"},
			"revoked -",
		},
		{"local number", fields{source.ColumnIdentifier: "A-1"}, "revoked no-licence"},
		{"irregular identifier", fields{source.ColumnIdentifier: "1.2.A-1"}, "revoked odd-identifier"},
		{"verbatim identifier", fields{source.ColumnIdentifier: "verbatim:A-1"}, "revoked -"},
		{"another authority", fields{source.ColumnIdentifier: licenceOf(listedAuthority)}, "revoked other-authority"},
		{"unlisted authority", fields{source.ColumnIdentifier: licenceOf(unlistedAuthority)}, "revoked odd-identifier"},
		{"unreadable effective time", fields{source.ColumnEffective: "soon"}, "other malformed"},
		{"future date in Chinese", fields{source.ColumnEffective: "2099年6月30日"}, "other future"},
		{"placeholder effective time", fields{source.ColumnEffective: "1900-01-01"}, "revoked -"},
		{"effective in the future", fields{source.ColumnEffective: "2099-01-01T00:00:00Z"}, "other future"},
		{"changed in the future", fields{source.ColumnChangedAt: "2099-01-01T00:00:00Z"}, "revoked bad-time"},
		{"reason with a line break", fields{source.ColumnReason: "a\nb"}, "revoked -"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var in source.Row
			in.Fields[source.ColumnIdentifier] = licenceOf(localAuthority)
			in.Fields[source.ColumnStatus] = "吊销"
			for column, text := range c.with {
				in.Fields[column] = text
			}

			r, err := parseRow(newParserWithKeys(1), &in)
			if got := fmt.Sprint(r.Status, " ", r.Flaw); err != nil || got != c.want {
				t.Errorf("parse(%v) = %s, %v, want %s", c.with, got, err, c.want)
			}
		})
	}
}

// With several subject keys, a licence's first event uses the newest key, or the oldest if its type has QR
// codes. Later events use the key of the first. See docs/formats/writers.md.
func TestSeveralKeys(t *testing.T) {
	s := newStore(t)
	id := licenceOf(localAuthority)
	nextSubject := func(p *parser) trust.Subject {
		r := rules.Row{Name: id}
		v := s.NewView()
		defer v.Close()

		r.Key = rules.NewRowKey(statuslog.KindCredential, trusttest.Must(p.resolveIdentifier(&r)))
		r.Status = statuslog.StatusRevoked
		return rules.Decide(&r, v.View, dayOne).Events[0].Subject
	}

	files := newParserWithKeys(3, 2, 1) // newest first
	codes := newParserWithKeys(3, 2, 1)
	codes.authority.Shared.CodeTypes = map[string]bool{licenceType: true}
	if got, want := nextSubject(files), files.subjectKeys[0].Subject(id); got != want {
		t.Errorf("first subject = %s, want %s under the current key", got, want)
	}

	if got, want := nextSubject(codes), codes.subjectKeys[2].Subject(id); got != want {
		t.Errorf("first subject of a type with codes = %s, want %s under the oldest key", got, want)
	}

	w := s.NewBatch()
	used := files.subjectKeys[1].Subject(id)
	err := cmp.Or(
		w.PutEntry(&statuslog.Entry{Event: statuslog.Event{Kind: statuslog.KindCredential, Subject: used}}),
		w.Commit(false),
	)
	if err != nil {
		t.Fatal(err)
	}

	if got := nextSubject(files); got != used {
		t.Errorf("later subject = %s, want %s as in the first event", got, used)
	}

	if got := nextSubject(codes); got != used {
		t.Errorf("later subject of a type with codes = %s, want %s as in the first event", got, used)
	}
}

func TestUnusualIdentifiers(t *testing.T) {
	second := trusttest.Must(identifier.NewLicence(licenceType, localAuthority, "1", 2)).Text()
	irregular := identifier.VerbatimPrefix + strings.Replace(second, ".1.002", ".1-1.002", 1)
	for _, c := range []struct {
		name        string
		text, meant string
		flaw        rules.Problem
	}{
		{"full-width and invisible characters", strings.Replace(second, ".", "．\u200b", 1), second, 0},
		{"irregular serial number", irregular, irregular, rules.ProblemLowerVersions},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newParserWithKeys(1)
			var in source.Row
			in.Fields[source.ColumnIdentifier] = c.text
			in.Fields[source.ColumnStatus] = "revoked"
			r, err := parseRow(p, &in)
			if err != nil {
				t.Fatal(err)
			}

			if r.Key.Subject() != p.subjectKeys[0].Subject(c.meant) {
				t.Errorf("parse(%q) has the subject of %q, want that of %q", c.text, r.Name, c.meant)
			}

			if r.Flaw != c.flaw {
				t.Errorf("parse(%q).Flaw = %s, want %s", c.text, r.Flaw, c.flaw)
			}
		})
	}
}

func TestRowsThatNeedAnotherConfiguration(t *testing.T) {
	var in source.Row
	in.Fields[source.ColumnIdentifier] = licenceOf(localAuthority)
	if _, err := parseRow(newParserWithKeys(), &in); !errors.Is(err, route.ErrNoSubjectKey) {
		t.Errorf("parse() without a subject key = %v, want %v", err, route.ErrNoSubjectKey)
	}

	if _, err := newParserWithKeys().readSealedFile(&in); !errors.Is(err, route.ErrNoSubjectKey) {
		t.Errorf("readSealedFile() without a subject key = %v, want %v", err, route.ErrNoSubjectKey)
	}

	in.Fields[source.ColumnIdentifier] = "LOCAL:1"
	if _, err := parseRow(newParserWithKeys(1), &in); !errors.Is(err, statement.ErrLocalNumber) {
		t.Errorf("parse(a local number) = %v, want %v", err, statement.ErrLocalNumber)
	}
}

// The columns of a malformed row may be shifted, so its status is unknown and its texts may be
// personal data.
func TestMalformedRowStatesNothing(t *testing.T) {
	in := source.Row{Malformed: true}
	in.Fields[source.ColumnIdentifier] = licenceOf(localAuthority)
	in.Fields[source.ColumnStatus] = "valid"
	in.Fields[source.ColumnReason] = "张三"
	r, err := parseRow(newParserWithKeys(1), &in)
	if err != nil {
		t.Fatal(err)
	}

	if r.Status.String() != "other" {
		t.Errorf("Status = %s, want other", r.Status)
	}

	if r.Flaw != rules.ProblemMalformed {
		t.Errorf("Flaw = %s, want malformed", r.Flaw)
	}

	if r.StatusChangedAt != rules.UnknownChangeTime {
		t.Errorf("StatusChangedAt = %d, want UnknownChangeTime", r.StatusChangedAt)
	}

	if r.Reason != "" {
		t.Errorf("Reason = %q, want none", r.Reason)
	}
}

func TestSubjectOfALicenceKey(t *testing.T) {
	subjectOf := func(p *parser, sourceName, licenceKey string) trust.Subject {
		var in source.Row
		in.Fields[source.ColumnLicenceKey] = licenceKey
		p.sourceName = sourceName
		return trusttest.Must(p.parseLicenceKey(&in)).Key.Subject()
	}

	otherAuthority := newParserWithKeys(1)
	otherAuthority.authority.Authority = listedAuthority
	original := subjectOf(newParserWithKeys(1), "food", "a1")
	for name, test := range map[string]struct {
		subject  trust.Subject
		wantSame bool
	}{
		"a rotated subject key": {subjectOf(newParserWithKeys(2, 1), "food", "a1"), true},
		"a different case":      {subjectOf(newParserWithKeys(1), "food", "A1"), false},
		"a different source":    {subjectOf(newParserWithKeys(1), "drugs", "a1"), false},
		"a different authority": {subjectOf(otherAuthority, "food", "a1"), false},
	} {
		t.Run(name, func(t *testing.T) {
			if isSame := test.subject == original; isSame != test.wantSame {
				t.Errorf("same subject = %t, want %t", isSame, test.wantSame)
			}
		})
	}
}

func TestUnmappedWordsWithPersonalNumberAreNotQuoted(t *testing.T) {
	for _, number := range []string{"11010519491231002X", "13800138000"} {
		result := Result{unmappedWords: source.UnmappedWords{number: 1, "张伟": 1}}
		err := result.CheckStatusWords()
		if !errors.Is(err, ErrUnmappedStatus) || strings.Contains(err.Error(), `"`) {
			t.Errorf("CheckStatusWords() with %s = %v, want ErrUnmappedStatus without any word", number, err)
		}
	}
}
