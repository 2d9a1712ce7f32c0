package review

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const ownCRL = "ldap://ca.example/cn=crl1"

var (
	summaryCA   = sync.OnceValue(func() *trusttest.CA { return trusttest.NewWorld(trusttest.Config{}).Root })
	summaryKeys = sync.OnceValue(func() (keys [5]*sm2sig.PublicKey) {
		for i := range keys {
			keys[i] = trusttest.NewKey().Public()
		}

		return keys
	})
	firstCertificate = sync.OnceValue(func() *certs.Certificate { return certificateFor(1, 0) })
)

func certificateFor(authority, key int) *certs.Certificate {
	template := certs.Template{
		CommonName:       "某局",
		OrganizationCode: trusttest.AuthorityCode("310000", authority),
		CRLAddresses:     []string{ownCRL},
	}
	return summaryCA().Certify(template, summaryKeys()[key])
}

// fullList returns a list in which every field has a value.
func fullList() *list.List {
	keys := summaryKeys()
	return &list.List{
		Number:             1,
		SubjectKeyDigest:   trust.Digest{1},
		EarlierSubjectKeys: []trust.Digest{{2}},
		SupplyPoints:       []string{"https://a.example"},
		OperatorStatusKeys: []list.StatusKey{{Key: keys[1], Until: new(uint64(9))}},
		EncryptionKey:      keys[2],
		ApprovalAbove:      50,
		Peers:              []national.Peer{{ID: "peer", Addrs: []string{"/ip4/10.0.0.1/tcp/1"}}},
		CompleteTypes:      []string{"u"},
		Extensions:         trust.Extensions{"x": {1}},
		OpenedTypes:        []string{"u"},
		Counter:            []list.CounterFields{{Type: "t", Fields: []string{"f"}}},
		Codes: []pattern.Pattern{{
			ID:        "c",
			Name:      "码",
			Start:     "https://c.example/",
			MinLength: 30,
			MaxLength: 40,
			Alphabet:  pattern.Digits,
			End:       "#",
			Kind:      pattern.Live,
		}},
		Anchors: []list.Anchor{{
			ID:               "a",
			Name:             "某局",
			Authority:        trusttest.AuthorityCode("310000", 1),
			Roles:            []list.Role{list.RoleIssuer},
			Certificate:      firstCertificate().Raw,
			Subjects:         []string{"s"},
			CredentialTypes:  []string{"t"},
			Formats:          []string{"OFD"},
			Status:           list.Suspended,
			Since:            2000,
			Reason:           "r",
			History:          []list.Period{{Status: list.Granted, Since: 1000, Reason: "q"}},
			CompromisedSince: 1500,
			LastTrustedIndex: new(uint64(5)),
			StatusKeys:       []list.StatusKey{{Key: keys[3], Until: new(uint64(9))}},
			StatusSigner:     list.SignerSelf,
			StatusCoverage:   list.Coverage{Kind: list.CoverageLog, Since: 1000, Interval: 600},
			CRLs:             []string{ownCRL},
		}},
	}
}

// forEachField calls visit with a function that changes one value below v, for each value.
func forEachField(t *testing.T, v reflect.Value, path string, visit func(path string, change func())) {
	switch value := v.Interface().(type) {
	case *sm2sig.PublicKey:
		visit(path, func() { v.Set(reflect.ValueOf(summaryKeys()[4])) })
		return
	case trust.Digest:
		visit(path, func() { v.Set(reflect.ValueOf(trust.Digest{9})) })
		return
	case trust.Extensions:
		visit(path, func() { value["x"] = []byte{2} })
		visit(path+" emptied", v.SetZero)
		return
	case []byte:
		visit(path, func() { v.SetBytes(append(slices.Clone(value), 0)) })
		return
	}

	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			forEachField(t, v.Field(i), path+"."+v.Type().Field(i).Name, visit)
		}
	case v.Kind() == reflect.Pointer && !v.IsNil():
		forEachField(t, v.Elem(), path, visit)
	case v.Kind() == reflect.Slice && v.Len() > 0:
		forEachField(t, v.Index(0), path, visit)
		visit(path+" emptied", v.SetZero)
	case v.Kind() == reflect.String:
		visit(path, func() { v.SetString(v.String() + "x") })
	case v.Kind() == reflect.Bool:
		visit(path, func() { v.SetBool(!v.Bool()) })
	case v.CanInt():
		visit(path, func() { v.SetInt(v.Int() + 1) })
	case v.CanUint():
		visit(path, func() { v.SetUint(v.Uint() + 1) })
	default:
		t.Fatalf("%s has no value in fullList, or a kind that this test cannot change", path)
	}
}

func summaryText(d *Difference) (text string) {
	for _, s := range d.Summarize() {
		text += fmt.Sprintln(s.Heading, trusttest.English(s.Lines))
	}

	return text
}

// The test changes each field of a fully populated trust list in turn, by reflection. The change
// must appear in the lines, the summary and the rows that a signer reviews, and the field must also
// be shown for a first list. A new field therefore fails until it is displayed.
func TestNoFieldChangesUnseen(t *testing.T) {
	// the operator does not choose them
	header := []string{".Version", ".Province", ".Epoch", ".Number", ".Issued", ".NextUpdate", ".Previous"}
	var paths []string
	forEachField(t, reflect.ValueOf(fullList()).Elem(), "", func(path string, _ func()) { paths = append(paths, path) })
	if len(paths) < 50 {
		t.Fatalf("fullList has %d values, want at least 50", len(paths))
	}

	if len(Compare(fullList(), fullList()).Lines()) > 0 {
		t.Fatalf("an unchanged list has the changes %q", Compare(fullList(), fullList()).Lines())
	}

	for _, path := range subtract(paths, header) {
		changed := fullList()
		forEachField(t, reflect.ValueOf(changed).Elem(), "", func(p string, change func()) {
			if p == path {
				change()
			}
		})

		d := Compare(fullList(), changed)
		if len(d.Lines()) == 0 {
			t.Errorf("a change of %s is missing from Lines()", path)
		}

		if summaryText(d) == "" {
			t.Errorf("a change of %s is missing from the summary", path)
		}

		for _, old := range []*list.List{fullList(), {}} {
			if fmt.Sprint(Rows(old, changed)) == fmt.Sprint(Rows(old, fullList())) {
				t.Errorf("%s is in no row after list %d", path, old.Number)
			}
		}

		changedLines := trusttest.English(Compare(&list.List{}, changed).Lines())
		originalLines := trusttest.English(Compare(&list.List{}, fullList()).Lines())
		if slices.Equal(changedLines, originalLines) {
			t.Errorf("%s is not shown in a first list", path)
		}
	}
}

func newAnchor(id string, authority int, c *certs.Certificate) list.Anchor {
	a := trusttest.Anchor(id, trusttest.AuthorityCode("310000", authority), c)
	a.CredentialTypes = []string{"t"}
	a.StatusCoverage.Interval = 600
	return a
}

// Each dangerous change is named before 200 routine ones. The old list has one anchor, "a" of
// authority 1, which is suspended and whose key 0 was stolen. certificateFor takes the numbers of
// an authority and a key.
func TestDangerousChanges(t *testing.T) {
	var routineAnchors []list.Anchor
	plain := summaryCA().Certify(certs.Template{CommonName: "x"}, summaryKeys()[4])
	for i := range 200 {
		routineAnchors = append(routineAnchors, newAnchor(fmt.Sprint("n", i), 100+i, plain))
	}

	own := certificateFor(1, 4)
	foreign := certificateFor(2, 4)
	editAnchor := func(f func(*list.Anchor)) func(*list.List) { return func(l *list.List) { f(&l.Anchors[0]) } }
	addAnchor := func(authority int, c *certs.Certificate, f func(*list.Anchor)) func(*list.List) {
		return func(l *list.List) {
			l.Anchors = append(l.Anchors, newAnchor("b", authority, c))
			f(&l.Anchors[len(l.Anchors)-1])
		}
	}

	unchanged := func(*list.Anchor) {}
	appendStatus := func(a *list.Anchor, s list.Status) {
		a.History = periodsOf(a)
		a.Status = s
		a.Since++
	}

	for name, c := range map[string]struct {
		change   func(*list.List)
		want     risk
		wantText string
	}{
		"a CA with subjects": {
			addAnchor(2, summaryCA().Certificate, func(a *list.Anchor) { a.Subjects = []string{"victim"} }),
			riskCASubjects,
			"anchor b + subject victim",
		},
		"a new single signer": {
			addAnchor(2, foreign, func(a *list.Anchor) { a.Single = true }),
			riskSingleSigner,
			foreign.Digest().String(),
		},
		"an anchor becomes a single signer": {
			editAnchor(func(a *list.Anchor) { a.Single = true }),
			riskSingleSigner,
			firstCertificate().Digest().String(),
		},
		"an additional subject": {
			editAnchor(func(a *list.Anchor) { a.Subjects = []string{"s", "victim"} }),
			riskCASubjects,
			"victim",
		},
		"another authority":  {addAnchor(3, foreign, unchanged), riskAuthorityMismatch, "CN=某局"},
		"an earlier grant":   {editAnchor(func(a *list.Anchor) { a.History[0].Since-- }), riskDates, "00:16:39"},
		"a later suspension": {editAnchor(func(a *list.Anchor) { a.Since++ }), riskDates, "00:33:21"},
		"a later compromise": {
			editAnchor(func(a *list.Anchor) { a.CompromisedSince++ }),
			riskCompromise,
			"previously:",
		},
		"a re-grant": {
			editAnchor(func(a *list.Anchor) { appendStatus(a, list.Granted) }),
			riskRegrant,
			"suspended → granted",
		},
		"a re-grant in between": {editAnchor(func(a *list.Anchor) {
			appendStatus(a, list.Granted)
			appendStatus(a, list.Suspended)
		}), riskRegrant, "suspended → granted"},
		"a stolen key again": {
			addAnchor(2, certificateFor(2, 0), unchanged),
			riskRegrant,
			"has the key of anchor a",
		},
		"operator signing": {
			editAnchor(func(a *list.Anchor) { a.StatusSigner = list.SignerOperator }),
			riskStatusSigner,
			"the authority → the operator",
		},
		"the same by a sibling": {
			addAnchor(1, own, func(a *list.Anchor) { a.StatusSigner = list.SignerOperator }),
			riskStatusSigner,
			"the authority → the operator",
		},
		"a sibling's status key": {
			addAnchor(1, own, func(a *list.Anchor) { a.StatusKeys = []list.StatusKey{{Key: summaryKeys()[4]}} }),
			riskStatusSigner,
			"+ status key",
		},
		"a sibling": {addAnchor(1, own, unchanged), riskAdditionalCertificate, own.Digest().String()},
		"a sibling drops its heartbeats": {
			addAnchor(1, own, func(a *list.Anchor) { a.StatusCoverage.Interval = 0 }),
			riskCoverage,
			"no longer has a heartbeat interval",
		},
		"no coverage": {
			editAnchor(func(a *list.Anchor) { a.StatusCoverage = list.Coverage{Kind: list.CoverageNone} }),
			riskCoverage,
			"→ revocations not reported",
		},
		"a longer interval": {
			editAnchor(func(a *list.Anchor) { a.StatusCoverage.Interval = 3600 }),
			riskCoverage,
			"1h",
		},
		"no CRL": {
			editAnchor(func(a *list.Anchor) { a.CRLs = nil }),
			riskCRL,
			"− CRL address " + ownCRL,
		},
		"a foreign CRL": {
			addAnchor(2, foreign, func(a *list.Anchor) { a.CRLs = []string{"http://x.example"} }),
			riskCRL,
			"http://x.example",
		},
		"no second officer": {func(l *list.List) { l.ApprovalAbove = 0 }, riskFewerApprovals, "was 50"},
		"a counter field": {
			func(l *list.List) { l.Counter[0].Fields = []string{"f", "姓名"} },
			riskCounterFields,
			"immediately see these fields of type t: f, 姓名",
		},
		"a type is opened": {
			func(l *list.List) { l.OpenedTypes = []string{"t"} },
			riskOpenedTypes,
			"the type t is opened",
		},
		"all issuers listed": {
			func(l *list.List) { l.CompleteTypes = []string{"t"} },
			riskCompleteTypes,
			"all issuers of the type t",
		},
		"a new epoch": {func(l *list.List) { l.Epoch++ }, riskEpoch, "epoch 1 follows"},
		"a province's key": {
			func(l *list.List) { l.EncryptionKey = summaryKeys()[4] },
			riskProvinceKeys,
			"encryption key",
		},
		"a removal": {
			func(l *list.List) { l.Anchors = l.Anchors[1:] },
			riskAnchorIdentity,
			"anchor a is removed",
		},
		"a higher limit": {func(l *list.List) { l.ApprovalAbove = 51 }, riskFewerApprovals, "was 50"},
		"a lower limit":  {func(l *list.List) { l.ApprovalAbove = 49 }, riskNone, "49"},
		"a shorter interval": {
			editAnchor(func(a *list.Anchor) { a.StatusCoverage.Interval = 60 }),
			riskNone,
			"every 1m",
		},
		"a new authority": {
			addAnchor(2, foreign, func(a *list.Anchor) { a.CRLs = []string{ownCRL} }),
			riskNone,
			"201",
		},
	} {
		next := fullList()
		next.Anchors = append(next.Anchors, routineAnchors...)
		c.change(next)
		d := Compare(fullList(), next)
		first := d.Summarize()[0]
		text := summaryText(d)
		if c.want == riskNone && first.DangerousCount > 0 {
			t.Errorf("%s: the summary is\n%swant no dangerous change", name, text)
		}

		if c.want != riskNone && first.Heading.Format != riskHeadings[c.want].Format {
			t.Errorf("%s: first heading = %q, want %q", name, first.Heading.Format, riskHeadings[c.want].Format)
		}

		if !strings.Contains(text, c.wantText) {
			t.Errorf("%s: the summary is\n%swant it to contain %q", name, text, c.wantText)
		}

		top := Rows(fullList(), next)[0].Items[0]
		hasSameDanger := top.Danger.Format == first.Heading.Format
		if top.Detail || hasSameDanger != (c.want != riskNone) {
			t.Errorf("%s: the rows begin with %+v, want risk %d", name, top, c.want)
		}
	}

	old := &list.List{Number: 1, Anchors: routineAnchors}
	next := &list.List{Anchors: slices.Clone(routineAnchors)}
	for i := range next.Anchors {
		next.Anchors[i].StatusCoverage.Interval = 0
	}

	s := Compare(old, next).Summarize()
	if len(s) != 1 {
		t.Fatalf("200 dropped intervals give %v, want one section", s)
	}

	if s[0].DangerousCount != 200 {
		t.Errorf("DangerousCount = %d, want 200", s[0].DangerousCount)
	}

	if len(s[0].Lines) != 1 {
		t.Fatalf("Lines = %v, want one line", s[0].Lines)
	}

	if got := strings.Count(s[0].Lines[0].String(), "n1"); got != 111 { // n1, n10 to n19, and n100 to n199
		t.Errorf("count of named anchors that start with n1 = %d, want 111", got)
	}
}

// Changes to the province share one row, and so do the changes to all anchors of one authority. The
// old list has one anchor, which is named 某局 and issues the type t.
func TestOneRowForEachAuthority(t *testing.T) {
	const listedAuthority, newKey = 1, 4

	next := fullList()
	next.Epoch++
	next.Peers = nil
	next.Anchors[0].CRLs = nil
	sibling := newAnchor("b", listedAuthority, certificateFor(listedAuthority, newKey))
	sibling.Name = "公安部"
	sibling.CredentialTypes = []string{"u", "t"}
	next.Anchors = slices.Insert(next.Anchors, 0, sibling)

	rows := Rows(fullList(), next)
	if len(rows) != 2 {
		t.Fatalf("Rows = %v, want the province and one authority", rows)
	}

	items := rows[0].Items
	if len(items) != 2 {
		t.Fatalf("the first row has %v, want 2 items", items)
	}

	if !items[0].IsDangerous() {
		t.Errorf("first item = %v, want the epoch as a danger", items[0])
	}

	if !items[1].Detail {
		t.Errorf("second item = %v, want the peer as a detail", items[1])
	}

	row := rows[1]
	showsName := slices.ContainsFunc(row.Items, func(i RowItem) bool {
		return !i.Detail && strings.Contains(i.Text.String(), "公安部")
	})
	if row.Name != "某局" {
		t.Errorf("second row: Name = %q, want 某局", row.Name)
	}

	if !slices.Equal(row.Types, []string{"t", "u"}) {
		t.Errorf("second row: Types = %v, want [t u]", row.Types)
	}

	if !showsName {
		t.Errorf("second row: Items = %v, want the new anchor's name outside the details", row.Items)
	}
}

// Raising the start of coverage for three anchors with heartbeats is one routine change. The other
// changes are risks, and are reported for each anchor.
func TestRaisedCoverageStartsTakeOneLine(t *testing.T) {
	listWith := func(since trust.Time, interval uint32) *list.List {
		l := fullList()
		l.Issued = 5000
		l.Anchors = slices.Repeat(l.Anchors, 3)
		for i := range l.Anchors {
			l.Anchors[i].ID = fmt.Sprint("a", i)
			l.Anchors[i].StatusCoverage.Since = since + trust.Time(i)
			l.Anchors[i].StatusCoverage.Interval = interval
		}

		return l
	}

	for name, c := range map[string]struct {
		old, new  *list.List
		wantLines int
		wantRisk  risk
	}{
		"raised": {
			old:       listWith(1000, 600),
			new:       listWith(2000, 600),
			wantLines: 1,
			wantRisk:  riskNone,
		},
		"lowered": {
			old:       listWith(2000, 600),
			new:       listWith(1000, 600),
			wantLines: 3,
			wantRisk:  riskCoverage,
		},
		"raised into the future": {
			old:       listWith(1000, 600),
			new:       listWith(5001, 600),
			wantLines: 3,
			wantRisk:  riskCoverage,
		},
		"without an interval": {
			old:       listWith(1000, 0),
			new:       listWith(2000, 0),
			wantLines: 3,
			wantRisk:  riskCoverage,
		},
		"with a longer interval": {
			old:       listWith(1000, 600),
			new:       listWith(2000, 900),
			wantLines: 4,
			wantRisk:  riskCoverage,
		},
	} {
		diff := Compare(c.old, c.new)
		if len(diff.changes) != c.wantLines {
			t.Errorf("%s: Compare() = %v, want %d lines", name, diff.Lines(), c.wantLines)
		} else if diff.changes[0].risk != c.wantRisk {
			t.Errorf("%s: risk of the first change = %v, want %v", name, diff.changes[0].risk, c.wantRisk)
		}
	}
}
