package queries

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	liveCode    = "https://app.example/Secret01"
	printedCode = "https://paper.example/1234"
	closedType  = "11990000000000001G009"
)

// A codeFixture asks a Home about codes. It is also the home's resolver, and its status log.
type codeFixture struct {
	*fixture
	adapter.Adapter
	resolution adapter.Resolution
	failure    error
	kept       []adapter.Licence // by a second store
	calls      int
	revoked    string // a name
}

func newCodeFixture(t *testing.T) *codeFixture {
	d := &codeFixture{fixture: newFixture(t)}
	codes := []pattern.Pattern{
		{
			ID:        "app",
			Name:      "示例码",
			Start:     "https://app.example/",
			MinLength: 21,
			MaxLength: 64,
			Alphabet:  pattern.Alphanumeric,
			Kind:      pattern.Live,
		},
		{
			ID:        "paper",
			Name:      "纸件",
			Start:     "https://paper.example/",
			MinLength: 23,
			MaxLength: 200,
			Alphabet:  pattern.ASCII,
			Kind:      pattern.Printed,
		},
	}
	d.view.Provinces[guangdong].List.LoadAll().Codes = codes
	entry := &d.view.National.Provinces[0]
	entry.CodeStarts = []pattern.Grant{
		{Start: codes[0].Start, Kind: pattern.Live},
		{Start: codes[1].Start, Kind: pattern.Printed},
	}
	d.view.Provinces[guangdong].Entry.Types = []string{"11990000000000001G*"}
	d.cfg.Registry = d
	d.cfg.Stores = []Store{{
		Settings: config.Store{Patterns: []string{"app", "paper"}, AllIdentifiers: true},
		Adapter:  d,
	}}
	d.show(d.card())
	d.restart()
	return d
}

func (d *codeFixture) card() adapter.Licence {
	return adapter.Licence{
		Identifier: d.id,
		Authority:  d.police.Code,
		Type:       cardType,
		Status:     active,
		Holders:    []query.Holder{{Name: name, Number: number}},
		Fields: map[string]string{
			"certificateName":         "示例证",
			"certificateNumber":       "粤A123456789",
			"certificateExpiringDate": "2036-01-01",
			"address":                 "某路",
		},
	}
}

// local returns a licence that has only a local number.
func (d *codeFixture) local(credentialType, authority string) adapter.Licence {
	l := d.card()
	l.Identifier = ""
	l.LocalNumber = "L1"
	l.Type = credentialType
	l.Authority = authority
	return l
}

func (d *codeFixture) show(licences ...adapter.Licence) {
	d.resolution = adapter.Resolution{State: adapter.CodeGood, Licences: licences}
}

func (d *codeFixture) Resolve(context.Context, adapter.ResolveRequest) (adapter.Resolution, error) {
	d.calls++
	return d.resolution, d.failure
}

func (d *codeFixture) Find(context.Context, adapter.FindRequest) (adapter.FindResponse, error) {
	d.calls++
	return adapter.FindResponse{Licences: append([]adapter.Licence{}, d.kept...)}, nil
}

func (d *codeFixture) Read(read func(*registry.View, registry.StatusReader)) { read(d.view, d) }

func (d *codeFixture) Events(
	_ trust.Province,
	_ string,
	kind statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	if d.revoked == "" || s != d.key.Subject(d.revoked) {
		return nil, nil
	}

	e := statuslog.Event{Kind: kind, Subject: s, Status: statuslog.StatusRevoked, Effective: d.now}
	return []statuslog.Entry{{Authority: d.police.Code, Recorded: d.now, Event: e}}, nil
}

func (d *codeFixture) about(code string) query.Query {
	id := strings.TrimPrefix(strings.Split(code, ".")[0], "https://")
	q := query.Query{ID: query.NewID(), Time: d.now, From: shanghai, Home: guangdong, Authority: hall, Purpose: purpose}
	return query.CodeRequest{Code: []byte(code), Pattern: id}.ToQuery(q)
}

// wantShown checks the reason, match or outcome of the answer, and the status and masked name of
// each licence.
func (d *codeFixture) wantShown(what string, q query.Query, want string) []query.DisclosedLicence {
	d.Helper()
	a := d.home.Ask(d.Context(), q)
	got := summary(a)
	shown, err := a.ShownLicences()
	for _, l := range shown {
		got += " " + l.Status + ":" + l.Holder
	}

	if got != want || err != nil {
		d.Errorf("%s: Ask = %s, %v, want %s", what, got, err, want)
	}

	return shown
}

func TestACodeReleasesTheStatusAndAMaskedName(t *testing.T) {
	d := newCodeFixture(t)
	q := d.about(liveCode)
	a := d.home.Ask(t.Context(), q)
	want := fmt.Sprintf(
		`{"licences":[{"type":%q,"typeName":"示例证","authority":%q,"authorityName":%q,"status":"active","holder":"示**"}]}`,
		cardType, d.police.Code, d.view.Provinces[guangdong].List.LoadAll().Anchors[0].Name)
	if string(a.Body) != want || d.calls != 1 || len(d.commands) != 0 {
		t.Errorf("Ask = %s %s after %d calls and %d bytes to the Raft state, want %s after one call",
			summary(a), a.Body, d.calls, len(d.commands), want)
	}

	if len(d.uses) != 1 || strings.Join(d.uses[0].Reasons, " ") != "query "+q.ID+" code answered holder-code" {
		t.Errorf("the usage records = %+v, want one of this query", d.uses)
	}
}

func TestWhatTheResolverSays(t *testing.T) {
	d := newCodeFixture(t)
	for state, want := range map[adapter.CodeState]string{
		adapter.CodeExpired: "code-ended",
		adapter.CodeUsed:    "code-spent",
		adapter.CodeUnknown: "not-found",
		adapter.CodeGood:    "bad-store-answer",
		"":                  "bad-store-answer",
	} {
		d.resolution = adapter.Resolution{State: state}
		d.wantShown(string(state), d.about(liveCode), want)
	}

	for failure, want := range map[error]string{
		adapter.ErrBadResponse: "bad-store-answer",
		errors.New("nothing"):  "store-unavailable",
	} {
		d.failure = failure
		d.calls = 0
		d.wantShown(failure.Error(), d.about(liveCode), want)
		if d.calls != 1 {
			t.Errorf("%v: the resolver got the code %d times", failure, d.calls)
		}
	}
}

func TestOnlyItsOwnCodeReachesAHome(t *testing.T) {
	d := newCodeFixture(t)
	noPurpose := d.about(liveCode)
	asPrinted := query.CodeRequest{Code: []byte(liveCode), Pattern: "paper"}.ToQuery(d.about(liveCode))
	noPurpose.Purpose = ""
	d.wantShown("a look-alike", d.about("https://app.example.net/Secret01"), "not-its-code")
	d.wantShown("another pattern", asPrinted, "not-its-code")
	d.wantShown("no purpose", noPurpose, "purpose-needed")
	cfg := d.cfg
	q := d.about(liveCode)
	cfg.LocalProvince = shanghai
	q.Home = "330000"
	sent := answerFunc(func(query.Query) query.Answer {
		d.calls++
		return query.Answer{}
	})

	if a := NewSender(cfg, sent, sent).Ask(t.Context(), q); a.Reason != "not-its-code" || d.calls != 0 {
		t.Errorf("Ask(another province) = %s after %d calls, want not-its-code after none", summary(a), d.calls)
	}
}

func TestNoRevocationEscapesThroughACode(t *testing.T) {
	d := newCodeFixture(t)
	both := d.card()
	both.LocalNumber = "l1  "
	d.cfg.Settings().Codes = []config.CodeDisclosurePolicy{{
		Pattern:    "app",
		Fields:     []string{"address"},
		HolderCode: []string{"info"},
	}}
	d.cfg.Stores[0].Settings.LocalNumbers = true
	d.restart()
	d.show(both)
	d.revoked = d.id
	for _, l := range d.wantShown("a padded number", d.about(liveCode), "answered revoked:示**") {
		if l.HolderCode != "" || l.Fields != nil {
			t.Errorf("a revoked licence yields %+v", l)
		}
	}

	d.show(d.card())
	d.wantShown("the local number is omitted", d.about(liveCode), "bad-store-answer")

	d.cfg.Stores = []Store{
		{Settings: config.Store{LocalNumbers: true}, Adapter: d},
		{Settings: config.Store{Patterns: []string{"app"}}, Adapter: d},
	}
	d.restart()
	d.kept = []adapter.Licence{both}
	d.wantShown("another store keeps it", d.about(liveCode), "answered revoked:示**")
}

// verdictOnCode returns the clerk's verdict on the live code.
func (d *codeFixture) verdictOnCode() *verdict.Verdict {
	q := d.about(liveCode)
	a := d.home.Ask(d.Context(), q)
	return verdict.JudgeHomeAnswer(d.view, verdict.Input{Now: d.now}, verdict.HomeAnswer{Pattern: "app"}, &q, &a)
}

func TestARecordWithoutItsIdentifier(t *testing.T) {
	d := newCodeFixture(t)
	d.show(d.local(cardType, d.police.Code))
	if v := d.verdictOnCode(); v.Result != verdict.Valid {
		t.Errorf("from a store that reports all identifiers: %s %v, want valid", v.Result, v.Reasons)
	}

	d.cfg.Stores[0].Settings.AllIdentifiers = false
	d.revoked = d.id
	d.restart()
	if v := d.verdictOnCode(); v.Result != verdict.Indeterminate || !v.HasFinding(verdict.IdentifierNotLinked) {
		t.Errorf("revoked under an identifier that the store omits: %s %v, want %s",
			v.Result, v.Reasons, verdict.IdentifierNotLinked)
	}
}

func TestTheNodeAppliesARecordsDates(t *testing.T) {
	d := newCodeFixture(t)
	today := d.now.Std().In(trust.ChinaZone).Format(time.DateOnly)
	for _, c := range [][3]string{
		{"certificateExpiringDate", "1999-01-01", expired},
		{"certificateExpiringDate", today + " 00:00:00", active},
		{"certificateExpiringDate", "长期", active},
		{"certificateExpiringDate", "soon", unknown},
		{"certificateEffectiveDate", "2999-01-01", notYetValid},
	} {
		l := d.card()
		l.Fields[c[0]] = c[1]
		d.show(l)
		d.wantShown(c[0]+" "+c[1], d.about(liveCode), "answered "+c[2]+":示**")
	}
}

func TestAHomeSpeaksOnlyForItsOwn(t *testing.T) {
	d := newCodeFixture(t)
	d.cfg.Settings().Rights = []config.QueryPermission{rightTo("status")}
	d.restart()
	requester := d.cfg
	requester.LocalProvince = shanghai
	for _, c := range []struct {
		credentialType, authority string
		own                       bool
	}{
		{cardType, d.police.Code, true},
		{cardType, trusttest.AuthorityCode(guangdong, 99), true}, // in no trust list, like most
		{cardType, "440100", true},
		{cardType, trusttest.AuthorityCode(shanghai, 1), false},
		{cardType, "310100", false},
		{cardType, "11990000000000001G", false},
		{cardType, "", false},
		{"11100000000013127D001", d.police.Code, false},
	} {
		want := "answered active:示**"
		relayed := "answered"
		if !c.own {
			want = "bad-store-answer"
			relayed = "home-overreaches"
		}

		d.show(d.local(c.credentialType, c.authority))
		d.wantShown(fmt.Sprint(c), d.about(liveCode), want)
		body := trusttest.Must(strictjson.Marshal(query.CodeAnswer{
			Licences: []query.DisclosedLicence{{Type: c.credentialType, Authority: c.authority, Status: active}},
		}))
		dishonest := answerFunc(func(query.Query) query.Answer {
			return query.Answer{Outcome: query.Answered, Body: body}
		})

		if got := summary(NewSender(requester, nil, dishonest).Ask(t.Context(), d.about(liveCode))); got != relayed {
			t.Errorf("%v: the requesting node says %s, want %s", c, got, relayed)
		}
	}
}

func TestACodeOfSomebodyElse(t *testing.T) {
	type holders = []query.Holder
	own := query.Holder{Name: name, Number: number}
	spouse := query.Holder{Name: "示例乙", Number: "990000199001010025"}
	for what, c := range map[string]struct {
		stated query.Holder
		stored holders
		want   string
	}{
		"the holder":           {own, holders{own}, "same active:示**"},
		"a co-owner":           {spouse, holders{own, spouse}, "same active:示**、示**"},
		"halves of two owners": {query.Holder{Name: name, Number: spouse.Number}, holders{own, spouse}, "different"},
		"another person":       {own, holders{spouse}, "different"},
		"a masked name":        {query.Holder{Name: name}, holders{{Name: "示**"}}, "cannot-tell"},
		"two masked names":     {query.Holder{Name: "示**"}, holders{{Name: "示**"}}, "cannot-tell"},
		"no number in store":   {own, holders{{Name: name}}, "cannot-tell"},
		"no type in store": {
			query.Holder{Number: "E1234567", NumberType: "414"},
			holders{{Name: name, Number: "E1234567"}},
			"same active:示**",
		},
		"no type stated": {own, holders{{Name: name, Number: number, NumberType: "118"}}, "same active:示**"},
		"another kind of paper": {
			query.Holder{Number: "E1234567", NumberType: "414"},
			holders{{Number: "E1234567", NumberType: "114"}},
			"different",
		},
	} {
		d := newCodeFixture(t)
		l := d.card()
		q := d.about(liveCode)
		l.Holders = c.stored
		q.Holder = c.stated
		d.show(l)
		d.wantShown(what, q, c.want)
	}

	d := newCodeFixture(t)
	q := d.about(liveCode)
	q.Type = "11990000000000001G002"
	d.wantShown("another type", q, "different")
	d.wantShown("the code names the licence", d.about(printedCode+"?id="+d.id), "answered active:示**")
	d.wantShown("the code names another", d.about(printedCode+"?id="+d.other), "bad-store-answer")
}

func TestClosedTypesStayClosed(t *testing.T) {
	d := newCodeFixture(t)
	sensitive := d.local(closedType, d.police.Code)
	typed := d.about(liveCode)
	typed.Type = closedType
	d.wantShown("asked for", typed, "right-needed")
	if d.calls != 0 {
		t.Error("a refusal has spent the code")
	}

	d.show(sensitive, d.card())
	d.wantShown("beside an open one", d.about(liveCode), "answered active:示**")
	d.show(sensitive)
	d.wantShown("alone", d.about(liveCode), "right-needed")
	d.cfg.Settings().Codes = []config.CodeDisclosurePolicy{
		{Pattern: "app", Types: []string{closedType}, MatchOnly: true},
	}
	d.restart()
	d.wantShown("opened", typed, "same active:")
	d.wantShown("opened for another pattern", d.about(printedCode), "not-found")
	d.mark(closedType, true, false)
	d.wantShown("sensitive", typed, "right-needed")
	d.wantShown("sensitive, and not asked for", d.about(liveCode), "right-needed")
	d.mark(closedType, true, true)
	d.wantShown("sensitive, and opened by the trust list", typed, "same active:")
}

func TestReleasesOfACode(t *testing.T) {
	d := newCodeFixture(t)
	release := func(code string, disclose bool) query.DisclosedLicence {
		t.Helper()
		q := d.about(code)
		q.Body = bytes.Replace(q.Body, []byte("{"), fmt.Appendf(nil, `{"disclose":%t,`, disclose), 1)
		d.restart()
		return append(d.wantShown(code, q, "answered active:示**"), query.DisclosedLicence{})[0]
	}

	got := fmt.Sprint(release(printedCode, true).Fields)
	if got != "map[certificateExpiringDate:2036-01-01 certificateNumber:********789]" {
		t.Errorf("a printed code releases %s, want the expiry and a masked number", got)
	}

	for _, id := range []string{"app", "paper"} {
		d.cfg.Settings().Codes = append(d.cfg.Settings().Codes, config.CodeDisclosurePolicy{
			Pattern:    id,
			Fields:     []string{fieldHolderName},
			HolderCode: []string{"info"},
		})
	}

	l := release(liveCode, true)
	if len(l.Fields) != 1 || l.Fields[fieldHolderName] != name || release(printedCode, false).HolderCode != "" {
		t.Errorf("the settings release %v, want the name, and no holder's code for a paper", l.Fields)
	}

	d.kept = []adapter.Licence{d.card()}
	for _, c := range []struct {
		op   query.Operation
		want string
	}{{query.OpCopy, "code-wrong"}, {query.OpInfo, "answered active"}, {query.OpInfo, "code-used"}} {
		q := d.query(c.op)
		q.Identifier = l.Identifier
		q.HolderCode = l.HolderCode
		d.want(q, c.want)
	}

	d.cfg.Settings().Rights = []config.QueryPermission{rightTo("info")}
	if release(liveCode, true).Fields["address"] == "" || release(liveCode, false).Fields["address"] != "" {
		t.Error("the right info must release all fields if they are asked for, and only then")
	}
}

func TestTenThousandGuessedCodes(t *testing.T) {
	d := newCodeFixture(t)
	d.resolution = adapter.Resolution{State: adapter.CodeUnknown}
	guess := func(i int) query.Query {
		q := d.about(fmt.Sprint(liveCode, i))
		q.Holder.Name = name
		return q
	}

	for i := range 10_000 {
		d.home.Ask(t.Context(), guess(i))
	}

	if d.calls != defaultMissesPerRequester || bytes.Contains(d.commands, []byte("Secret")) {
		t.Errorf("%d guesses reached the resolver, want %d, and none in the Raft state",
			d.calls, defaultMissesPerRequester)
	}

	d.show(d.card())
	d.kept = []adapter.Licence{d.card()}
	q := guess(0)
	d.wantShown("a right guess", q, "too-many-guesses")
	d.want(d.query(query.OpStatus), "answered active")
	q.Authority = identifier.USCC(trusttest.AuthorityCode(shanghai, 8))
	d.wantShown("another office", q, "same active:示**")

	q = query.CodeRequest{Code: []byte(printedCode), Pattern: "paper"}.ToQuery(q)
	for q.Holder.Name = "示例乙"; d.calls < defaultMissesPerRequester+2+defaultMissesPerPerson && !t.Failed(); {
		d.wantShown("a guess at the holder of a paper", q, "different")
	}

	d.wantShown("one more", q, "too-many-guesses")
}

func TestTheOwningStoresStatusCountsForACode(t *testing.T) {
	d := newCodeFixture(t)
	resolver := d.cfg.Stores[0]
	kept := d.card()
	kept.Status = revoked
	d.kept = []adapter.Licence{kept}
	d.cfg.Stores = []Store{{Adapter: d}, resolver}
	d.restart()
	d.wantShown("an adapter keeps it", d.about(liveCode), "answered revoked:示**")
	for want, says := range map[string]query.Answer{
		"answered active:示**":  {Outcome: query.Answered, Status: active},
		"answered revoked:示**": {Outcome: query.Answered, Status: revoked},
		"answered unknown:示**": {Outcome: query.NotFound}, // some stores deny that a revoked licence exists
		"try-later":            {Outcome: query.TryLater},
	} {
		d.cfg.Stores[0] = Store{DialectClient: answerFunc(func(q query.Query) query.Answer {
			says.ID = q.ID
			return says
		})}

		d.restart()
		d.show(d.card())
		d.wantShown("a store with a dialect keeps it", d.about(liveCode), want)
	}
}

func TestTheStoreDecidesOnALicenceWithoutAnIdentifier(t *testing.T) {
	d := newCodeFixture(t)
	d.cfg.Stores[0].Settings.LocalNumbers = true
	d.restart()
	for _, c := range []struct{ stored, end, want string }{
		{active, "长期", active},
		{revoked, "长期", revoked},
		{active, "1999-01-01", expired},
	} {
		l := d.local(cardType, d.police.Code)
		l.Status = c.stored
		l.Fields["certificateExpiringDate"] = c.end
		d.kept = []adapter.Licence{l}
		d.revoked = l.LocalName() // no reader looks there
		d.want(d.fixture.about(query.OpStatus, l.LocalName()), "answered "+c.want)
	}
}

func TestGuessesAreLimitedHoweverTheResolverRefusesThem(t *testing.T) {
	for state, failure := range map[adapter.CodeState]error{
		adapter.CodeExpired: nil,
		adapter.CodeUsed:    nil,
		"refused":           adapter.ErrRefused,
		"HTML":              adapter.ErrBadResponse,
	} {
		d := newCodeFixture(t)
		d.cfg.Settings().MissesPerRequester = 2
		d.resolution = adapter.Resolution{State: state}
		d.failure = failure
		d.restart()
		for i := range 100 {
			d.home.Ask(t.Context(), d.about(fmt.Sprint(liveCode, i)))
		}

		if d.calls != 20 {
			t.Errorf("%s: %d guesses reached the resolver, want 20", state, d.calls)
		}
	}
}

func TestAGoodCodeWithoutTheTypeIsNotAGuess(t *testing.T) {
	d := newCodeFixture(t)
	d.cfg.Settings().MissesPerRequester = 2
	d.restart()
	q := d.about(liveCode)
	q.Type = titleType
	for range 3 {
		d.wantShown("the holder is missing the type", q, "different")
	}
}

func TestAPrintedCodeHidesAClosedType(t *testing.T) {
	d := newCodeFixture(t)
	d.show(d.local(closedType, d.police.Code))
	q := d.about(printedCode)
	d.wantShown("any type", q, "not-found")
	q.Type = cardType
	d.wantShown("an open type", q, "not-found")
}
