package home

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
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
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
	resolution     adapter.Resolution
	resolveErr     error
	storedLicences []adapter.Licence // by a second store
	adapterCalls   int
	revokedInLog   string
}

func newCodeFixture(t *testing.T) *codeFixture {
	f := &codeFixture{fixture: newFixture(t)}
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
	f.view.Provinces[guangdong].List.LoadAll().Codes = codes
	entry := &f.view.National.Provinces[0]
	entry.CodeStarts = []pattern.Grant{
		{Start: codes[0].Start, Kind: pattern.Live},
		{Start: codes[1].Start, Kind: pattern.Printed},
	}
	f.view.Provinces[guangdong].Entry.Types = []string{"11990000000000001G*"}
	f.cfg.Registry = f
	f.cfg.Stores = []Store{{
		Settings: config.Store{Patterns: []string{"app", "paper"}, AllIdentifiers: true},
		Adapter:  f,
	}}
	f.resolveCodesTo(f.newActiveCard())
	f.restartHome()
	return f
}

func (f *codeFixture) newActiveCard() adapter.Licence {
	return adapter.Licence{
		Identifier: f.licenceID,
		Authority:  f.police.Code,
		Type:       cardType,
		Status:     active,
		Holders:    []query.Holder{{Name: holderName, Number: holderNumber}},
		Fields: map[string]string{
			"certificateName":         "示例证",
			"certificateNumber":       "粤A123456789",
			"certificateExpiringDate": "2036-01-01",
			"address":                 "某路",
		},
	}
}

// newLicenceWithoutID returns a licence that has only a local number.
func (f *codeFixture) newLicenceWithoutID(credentialType, authority string) adapter.Licence {
	l := f.newActiveCard()
	l.Identifier = ""
	l.LocalNumber = "L1"
	l.Type = credentialType
	l.Authority = authority
	return l
}

func (f *codeFixture) resolveCodesTo(licences ...adapter.Licence) {
	f.resolution = adapter.Resolution{State: adapter.CodeGood, Licences: licences}
}

func (f *codeFixture) Resolve(context.Context, adapter.ResolveRequest) (adapter.Resolution, error) {
	f.adapterCalls++
	return f.resolution, f.resolveErr
}

func (f *codeFixture) Find(context.Context, adapter.FindRequest) (adapter.FindResponse, error) {
	f.adapterCalls++
	return adapter.FindResponse{Licences: append([]adapter.Licence{}, f.storedLicences...)}, nil
}

func (f *codeFixture) Read(read func(*registry.View, registry.StatusReader)) { read(f.view, f) }

func (f *codeFixture) Events(
	_ trust.Province,
	_ string,
	kind statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	if f.revokedInLog == "" || s != f.key.Subject(f.revokedInLog) {
		return nil, nil
	}

	e := statuslog.Event{Kind: kind, Subject: s, Status: statuslog.StatusRevoked, Effective: f.now}
	return []statuslog.Entry{{Authority: f.police.Code, Recorded: f.now, Event: e}}, nil
}

func (f *codeFixture) newCodeQuery(code string) query.Query {
	id := strings.TrimPrefix(strings.Split(code, ".")[0], "https://")
	q := query.Query{
		ID:        query.NewID(),
		Time:      f.now,
		From:      shanghai,
		Home:      guangdong,
		Authority: requestingOffice,
		Purpose:   purpose,
	}
	return query.CodeRequest{Code: []byte(code), Pattern: id}.ToQuery(q)
}

// assertCodeAnswer checks the reason, match or outcome of the answer, and the status and masked name of
// each licence.
func (f *codeFixture) assertCodeAnswer(what string, q query.Query, want string) []query.DisclosedLicence {
	f.Helper()
	a := f.home.Ask(f.Context(), q)
	got := summarize(a)
	shown, err := a.ShownLicences()
	for _, l := range shown {
		got += " " + l.Status + ":" + l.Holder
	}

	if got != want || err != nil {
		f.Errorf("%s: Ask = %s, %v, want %s", what, got, err, want)
	}

	return shown
}

// The store resolves the code to an active licence of 示例甲 with a number, a date and an address. By
// default the answer has none of those fields, and needs one call of the store and no Raft write.
func TestACodeReleasesTheStatusAndAMaskedName(t *testing.T) {
	f := newCodeFixture(t)
	q := f.newCodeQuery(liveCode)
	a := f.home.Ask(t.Context(), q)
	want := fmt.Sprintf(
		`{"licences":[{"type":%q,"typeName":"示例证","authority":%q,"authorityName":%q,"status":"active","holder":"示**"}]}`,
		cardType, f.police.Code, f.view.Provinces[guangdong].List.LoadAll().Anchors[0].Name)
	if string(a.Body) != want {
		t.Errorf("Ask() = %s %s, want %s", summarize(a), a.Body, want)
	}

	if f.adapterCalls != 1 {
		t.Errorf("adapterCalls = %v, want 1", f.adapterCalls)
	}

	if len(f.raftLog) != 0 {
		t.Errorf("the Raft log has %d bytes, want none", len(f.raftLog))
	}

	wantReasons := "query " + q.ID + " code answered holder-code"
	if len(f.usageRecords) != 1 || strings.Join(f.usageRecords[0].Reasons, " ") != wantReasons {
		t.Errorf("the usage records = %+v, want one of this query", f.usageRecords)
	}
}

// TestWhatTheResolverSays checks the answer for each state and error that a store can report for a
// code. A failed call is not retried.
func TestWhatTheResolverSays(t *testing.T) {
	f := newCodeFixture(t)
	for state, want := range map[adapter.CodeState]string{
		adapter.CodeExpired: "code-ended",
		adapter.CodeUsed:    "code-spent",
		adapter.CodeUnknown: "not-found",
		adapter.CodeGood:    "bad-store-answer", // without a licence
		"":                  "bad-store-answer",
	} {
		f.resolution = adapter.Resolution{State: state}
		f.assertCodeAnswer(string(state), f.newCodeQuery(liveCode), want)
	}

	for failure, want := range map[error]string{
		adapter.ErrBadResponse: "bad-store-answer",
		errors.New("nothing"):  "store-unavailable",
	} {
		f.resolveErr = failure
		f.adapterCalls = 0
		f.assertCodeAnswer(failure.Error(), f.newCodeQuery(liveCode), want)
		if f.adapterCalls != 1 {
			t.Errorf("%v: the resolver got the code %d times", failure, f.adapterCalls)
		}
	}
}

// A code reaches the store only if it matches the stated pattern of that province, and the query
// has a purpose.
func TestOnlyItsOwnCodeReachesAHome(t *testing.T) {
	f := newCodeFixture(t)
	noPurpose := f.newCodeQuery(liveCode)
	asPrinted := query.CodeRequest{Code: []byte(liveCode), Pattern: "paper"}.ToQuery(f.newCodeQuery(liveCode))
	noPurpose.Purpose = ""
	f.assertCodeAnswer("a look-alike", f.newCodeQuery("https://app.example.net/Secret01"), "not-its-code")
	f.assertCodeAnswer("another pattern", asPrinted, "not-its-code")
	f.assertCodeAnswer("no purpose", noPurpose, "purpose-needed")
	cfg := f.cfg
	q := f.newCodeQuery(liveCode)
	cfg.LocalProvince = shanghai
	q.Home = "330000"
	sent := answerFunc(func(query.Query) query.Answer {
		f.adapterCalls++
		return query.Answer{}
	})

	if a := newSender(cfg, sent, sent).Ask(t.Context(), q); a.Reason != "not-its-code" || f.adapterCalls != 0 {
		t.Errorf("Ask(another province) = %s after %d calls, want not-its-code after none", summarize(a), f.adapterCalls)
	}
}

// The status log revokes a licence, but the store that resolves its scanned code calls it active.
// The answer must say revoked, with the masked name 示** and no fields, even if the store pads the
// licence's local number or a different store keeps the licence. If the store must give a local
// number and omits it, its answer is rejected.
func TestNoRevocationEscapesThroughACode(t *testing.T) {
	f := newCodeFixture(t)
	both := f.newActiveCard()
	both.LocalNumber = "l1  "
	f.cfg.Settings().Codes = []config.CodeDisclosurePolicy{{
		Pattern:    "app",
		Fields:     []string{"address"},
		HolderCode: []string{"info"},
	}}
	f.cfg.Stores[0].Settings.LocalNumbers = true
	f.restartHome()
	f.resolveCodesTo(both)
	f.revokedInLog = f.licenceID
	for _, l := range f.assertCodeAnswer("a padded number", f.newCodeQuery(liveCode), "answered revoked:示**") {
		if l.HolderCode != "" || l.Fields != nil {
			t.Errorf("a revoked licence yields %+v", l)
		}
	}

	f.resolveCodesTo(f.newActiveCard())
	f.assertCodeAnswer("the local number is omitted", f.newCodeQuery(liveCode), "bad-store-answer")

	f.cfg.Stores = []Store{
		{Settings: config.Store{LocalNumbers: true}, Adapter: f},
		{Settings: config.Store{Patterns: []string{"app"}}, Adapter: f},
	}
	f.restartHome()
	f.storedLicences = []adapter.Licence{both}
	f.assertCodeAnswer("another store keeps it", f.newCodeQuery(liveCode), "answered revoked:示**")
}

// A scan yields the identifier only if the policy lists that field and the licence is in force.
// The identifier does not come with a holder's code.
func TestCodeReleasesIdentifier(t *testing.T) {
	for _, row := range []struct {
		field, status  string
		wantIdentifier bool
	}{
		{"address", "active", false},
		{"certificateIdentifier", "active", true},
		{"certificateIdentifier", "revoked", false},
	} {
		f := newCodeFixture(t)
		f.cfg.Settings().Codes = []config.CodeDisclosurePolicy{{Pattern: "app", Fields: []string{row.field}}}
		f.restartHome()
		f.resolveCodesTo(f.newActiveCard())
		if row.status == "revoked" {
			f.revokedInLog = f.licenceID
		}

		licence := f.assertCodeAnswer(row.field, f.newCodeQuery(liveCode), "answered "+row.status+":示**")[0]
		if (licence.Identifier != "") != row.wantIdentifier || licence.HolderCode != "" {
			t.Errorf("%+v: got identifier %q and holder's code %q", row, licence.Identifier, licence.HolderCode)
		}
	}
}

func TestCodeReleasesLocalNameOnlyWithTheNumber(t *testing.T) {
	for field, want := range map[string]bool{"address": false, "localNumber": true} {
		f := newCodeFixture(t)
		fields := []string{"certificateIdentifier", field}
		f.cfg.Settings().Codes = []config.CodeDisclosurePolicy{{Pattern: "app", Fields: fields}}
		f.restartHome()
		card := f.newActiveCard()
		card.Identifier = ""
		card.LocalNumber = localNumber
		f.resolveCodesTo(card)

		licence := f.assertCodeAnswer(field, f.newCodeQuery(liveCode), "answered active:示**")[0]
		if (licence.Identifier != "") != want {
			t.Errorf("fields %v: identifier = %q, want one: %t", fields, licence.Identifier, want)
		}
	}
}

// verdictOnCode returns the clerk's verdict on the live code.
func (f *codeFixture) verdictOnCode() *verdict.Verdict {
	q := f.newCodeQuery(liveCode)
	a := f.home.Ask(f.Context(), q)
	return verdict.JudgeHomeAnswer(f.view, verdict.Input{Now: f.now}, verdict.HomeAnswer{Pattern: "app"}, &q, &a)
}

// A licence without an identifier is valid only if its store has AllIdentifiers, as it does at
// first. Otherwise it might be revoked under an identifier that the store omits.
func TestARecordWithoutItsIdentifier(t *testing.T) {
	f := newCodeFixture(t)
	f.resolveCodesTo(f.newLicenceWithoutID(cardType, f.police.Code))
	if v := f.verdictOnCode(); v.Result != verdict.Valid {
		t.Errorf("from a store that reports all identifiers: %s %v, want valid", v.Result, v.Reasons)
	}

	f.cfg.Stores[0].Settings.AllIdentifiers = false
	f.revokedInLog = f.licenceID
	f.restartHome()
	if v := f.verdictOnCode(); v.Result != verdict.Indeterminate || !v.HasFinding(verdict.IdentifierNotLinked) {
		t.Errorf("revoked under an identifier that the store omits: %s %v, want %s",
			v.Result, v.Reasons, verdict.IdentifierNotLinked)
	}
}

// The store reports the licence as active, but its dates decide. 长期 means no expiry date, and 示**
// is the holder's masked name.
func TestTheNodeAppliesARecordsDates(t *testing.T) {
	f := newCodeFixture(t)
	today := f.now.Std().In(trust.ChinaZone).Format(time.DateOnly)
	for _, c := range []struct{ field, value, wantStatus string }{
		{"certificateExpiringDate", "1999-01-01", expired},
		{"certificateExpiringDate", today + " 00:00:00", active},
		{"certificateExpiringDate", "长期", active},
		{"certificateExpiringDate", "soon", unknown},
		{"certificateEffectiveDate", "2999-01-01", notYetValid},
	} {
		l := f.newActiveCard()
		l.Fields[c.field] = c.value
		f.resolveCodesTo(l)
		f.assertCodeAnswer(c.field+" "+c.value, f.newCodeQuery(liveCode), "answered "+c.wantStatus+":示**")
	}
}

// TestAHomeSpeaksOnlyForItsOwn checks that both the home node and the requesting node reject a
// licence whose authority or type does not belong to the home province. The home is Guangdong (44),
// which may issue the types 11990000000000001G*.
func TestAHomeSpeaksOnlyForItsOwn(t *testing.T) {
	f := newCodeFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("status")}
	f.restartHome()
	requester := f.cfg
	requester.LocalProvince = shanghai
	for _, c := range []struct {
		credentialType, authority string
		belongsToHome             bool
	}{
		{cardType, f.police.Code, true},
		{cardType, trusttest.AuthorityCode(guangdong, 99), true}, // in no trust list, like most
		{cardType, "440100", true},
		{cardType, trusttest.AuthorityCode(shanghai, 1), false},
		{cardType, "310100", false},
		{cardType, "11990000000000001G", false},
		{cardType, "", false},
		{"11100000000013127D001", f.police.Code, false},
	} {
		want := "answered active:示**"
		relayed := "answered"
		if !c.belongsToHome {
			want = "bad-store-answer"
			relayed = "home-overreaches"
		}

		f.resolveCodesTo(f.newLicenceWithoutID(c.credentialType, c.authority))
		f.assertCodeAnswer(fmt.Sprint(c), f.newCodeQuery(liveCode), want)
		body := trusttest.Must(strictjson.Marshal(query.CodeAnswer{
			Licences: []query.DisclosedLicence{{Type: c.credentialType, Authority: c.authority, Status: active}},
		}))
		dishonest := answerFunc(func(query.Query) query.Answer {
			return query.Answer{Outcome: query.Answered, Body: body}
		})

		sender := newSender(requester, noLocalHome, dishonest)
		if got := summarize(sender.Ask(t.Context(), f.newCodeQuery(liveCode))); got != relayed {
			t.Errorf("%v: the requesting node says %s, want %s", c, got, relayed)
		}
	}
}

// TestACodeOfSomebodyElse checks that a code shows a licence only if it matches the holder, type
// and identifier that the query states. An answer is written as "match status:masked names".
func TestACodeOfSomebodyElse(t *testing.T) {
	type holders = []query.Holder
	own := query.Holder{Name: holderName, Number: holderNumber}
	spouse := query.Holder{Name: "示例乙", Number: "990000199001010025"}
	for what, c := range map[string]struct {
		stated query.Holder
		stored holders
		want   string
	}{
		"the holder": {own, holders{own}, "same active:示**"},
		"a co-owner": {spouse, holders{own, spouse}, "same active:示**、示**"},
		"halves of two owners": {
			query.Holder{Name: holderName, Number: spouse.Number},
			holders{own, spouse},
			"different",
		},
		"another person":     {own, holders{spouse}, "different"},
		"a masked name":      {query.Holder{Name: holderName}, holders{{Name: "示**"}}, "cannot-tell"},
		"two masked names":   {query.Holder{Name: "示**"}, holders{{Name: "示**"}}, "cannot-tell"},
		"no number in store": {own, holders{{Name: holderName}}, "cannot-tell"},
		"no type in store": {
			query.Holder{Number: "E1234567", NumberType: "414"},
			holders{{Name: holderName, Number: "E1234567"}},
			"same active:示**",
		},
		"no type stated": {
			own,
			holders{{Name: holderName, Number: holderNumber, NumberType: "118"}},
			"same active:示**",
		},
		"another kind of paper": {
			query.Holder{Number: "E1234567", NumberType: "414"},
			holders{{Number: "E1234567", NumberType: "114"}},
			"different",
		},
	} {
		f := newCodeFixture(t)
		l := f.newActiveCard()
		q := f.newCodeQuery(liveCode)
		l.Holders = c.stored
		q.Holder = c.stated
		f.resolveCodesTo(l)
		f.assertCodeAnswer(what, q, c.want)
	}

	f := newCodeFixture(t)
	q := f.newCodeQuery(liveCode)
	q.Type = "11990000000000001G002"
	f.assertCodeAnswer("another type", q, "different")
	f.assertCodeAnswer("the code names the licence",
		f.newCodeQuery(printedCode+"?id="+f.licenceID), "answered active:示**")
	f.assertCodeAnswer("the code names another",
		f.newCodeQuery(printedCode+"?id="+f.otherLicenceID), "bad-store-answer")
}

// closedType is a licence type that offices may not query. A scanned code shows such a licence only
// if the policy for the code's pattern names the type; liveCode has the pattern "app", and
// printedCode does not. A sensitive type must also be opened by the trust list. An expected answer
// is a refusal, or the outcome followed by "status:masked name" for each licence shown. MatchOnly
// omits the name.
func TestClosedTypesStayClosed(t *testing.T) {
	f := newCodeFixture(t)
	sensitive := f.newLicenceWithoutID(closedType, f.police.Code)
	typed := f.newCodeQuery(liveCode)
	typed.Type = closedType
	f.assertCodeAnswer("asked for", typed, "right-needed")
	if f.adapterCalls != 0 {
		t.Error("a refusal has spent the code")
	}

	f.resolveCodesTo(sensitive, f.newActiveCard())
	f.assertCodeAnswer("beside an open one", f.newCodeQuery(liveCode), "answered active:示**")
	f.resolveCodesTo(sensitive)
	f.assertCodeAnswer("alone", f.newCodeQuery(liveCode), "right-needed")
	f.cfg.Settings().Codes = []config.CodeDisclosurePolicy{
		{Pattern: "app", Types: []string{closedType}, MatchOnly: true},
	}
	f.restartHome()
	f.assertCodeAnswer("opened", typed, "same active:")
	f.assertCodeAnswer("opened for another pattern", f.newCodeQuery(printedCode), "not-found")
	f.setTypeFlags(closedType, typeFlags{sensitive: true})
	f.assertCodeAnswer("sensitive", typed, "right-needed")
	f.assertCodeAnswer("sensitive, and not asked for", f.newCodeQuery(liveCode), "right-needed")
	f.setTypeFlags(closedType, typeFlags{sensitive: true, opened: true})
	f.assertCodeAnswer("sensitive, and opened by the trust list", typed, "same active:")
}

// TestReleasesOfACode checks which fields a scanned code discloses by default, under a disclosure
// policy, and with the right "info". The live code has the pattern "app", and the printed code
// "paper". Both show a licence with a number, an expiry date and an address.
func TestReleasesOfACode(t *testing.T) {
	f := newCodeFixture(t)
	const withDisclosure, withoutDisclosure = true, false
	resolveLicence := func(code string, disclose bool) query.DisclosedLicence {
		t.Helper()
		q := f.newCodeQuery(code)
		q.Body = bytes.Replace(q.Body, []byte("{"), fmt.Appendf(nil, `{"disclose":%t,`, disclose), 1)
		f.restartHome()
		return append(f.assertCodeAnswer(code, q, "answered active:示**"), query.DisclosedLicence{})[0]
	}

	got := fmt.Sprint(resolveLicence(printedCode, withDisclosure).Fields)
	if got != "map[certificateExpiringDate:2036-01-01 certificateNumber:********789]" {
		t.Errorf("a printed code releases %s, want the expiry and a masked number", got)
	}

	for _, id := range []string{"app", "paper"} {
		f.cfg.Settings().Codes = append(f.cfg.Settings().Codes, config.CodeDisclosurePolicy{
			Pattern:    id,
			Fields:     []string{dialect.FieldHolderName},
			HolderCode: []string{"info"},
		})
	}

	l := resolveLicence(liveCode, withDisclosure)
	if len(l.Fields) != 1 || l.Fields[dialect.FieldHolderName] != holderName {
		t.Errorf("Fields = %v, want only the holder's name", l.Fields)
	}

	if resolveLicence(printedCode, withoutDisclosure).HolderCode != "" {
		t.Error("a printed code releases a holder code")
	}

	f.storedLicences = []adapter.Licence{f.newActiveCard()}
	for _, c := range []struct {
		op   query.Operation
		want string
	}{{query.OpCopy, "code-wrong"}, {query.OpInfo, "answered active"}, {query.OpInfo, "code-used"}} {
		q := f.newMatchingQuery(c.op)
		q.Identifier = l.Identifier
		q.HolderCode = l.HolderCode
		f.assertAnswerAndNoLeak(q, c.want)
	}

	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("info")}
	if resolveLicence(liveCode, withDisclosure).Fields["address"] == "" {
		t.Error("with the right to info: the address is missing although disclosure was requested")
	}

	if resolveLicence(liveCode, withoutDisclosure).Fields["address"] != "" {
		t.Error("with the right to info: the address is released although disclosure was not requested")
	}
}

// An office that guesses codes is blocked from resolving more of them, but its other queries and
// other offices still work. Guesses at the holder of a printed code are limited too. "same
// active:示**" means that the holder matches, and that one active licence is shown with a masked
// name.
func TestTenThousandGuessedCodes(t *testing.T) {
	f := newCodeFixture(t)
	f.resolution = adapter.Resolution{State: adapter.CodeUnknown}
	newGuess := func(i int) query.Query {
		q := f.newCodeQuery(fmt.Sprint(liveCode, i))
		q.Holder.Name = holderName
		return q
	}

	for i := range 10_000 {
		f.home.Ask(t.Context(), newGuess(i))
	}

	if f.adapterCalls != defaultMissesPerRequester {
		t.Errorf("adapterCalls = %v, want %v", f.adapterCalls, defaultMissesPerRequester)
	}

	if bytes.Contains(f.raftLog, []byte("Secret")) {
		t.Error("the Raft log contains a guessed code")
	}

	f.resolveCodesTo(f.newActiveCard())
	f.storedLicences = []adapter.Licence{f.newActiveCard()}
	q := newGuess(0)
	f.assertCodeAnswer("a right guess", q, "too-many-guesses")
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpStatus), "answered active")
	q.Authority = identifier.USCC(trusttest.AuthorityCode(shanghai, 8))
	f.assertCodeAnswer("another office", q, "same active:示**")

	q = query.CodeRequest{Code: []byte(printedCode), Pattern: "paper"}.ToQuery(q)
	q.Holder.Name = "示例乙"

	const earlierCalls = defaultMissesPerRequester + 2 // the guesses and the two answered queries
	for f.adapterCalls < earlierCalls+defaultMissesPerPerson && !t.Failed() {
		f.assertCodeAnswer("a guess at the holder of a paper", q, "different")
	}

	f.assertCodeAnswer("one more", q, "too-many-guesses")
}

// One store resolves the code to an active licence, but the status comes from the store that keeps
// the licence. An answer is written as "outcome status:masked name".
func TestTheOwningStoresStatusCountsForACode(t *testing.T) {
	f := newCodeFixture(t)
	resolver := f.cfg.Stores[0]
	kept := f.newActiveCard()
	kept.Status = revoked
	f.storedLicences = []adapter.Licence{kept}
	f.cfg.Stores = []Store{{Adapter: f}, resolver}
	f.restartHome()
	f.assertCodeAnswer("an adapter keeps it", f.newCodeQuery(liveCode), "answered revoked:示**")
	for want, storeAnswer := range map[string]query.Answer{
		"answered active:示**":  {Outcome: query.Answered, Status: active},
		"answered revoked:示**": {Outcome: query.Answered, Status: revoked},
		"answered unknown:示**": {Outcome: query.NotFound}, // some stores deny that a revoked licence exists
		"try-later":            {Outcome: query.TryLater},
	} {
		f.cfg.Stores[0] = Store{DialectClient: answerFunc(func(q query.Query) query.Answer {
			storeAnswer.ID = q.ID
			return storeAnswer
		})}

		f.restartHome()
		f.resolveCodesTo(f.newActiveCard())
		f.assertCodeAnswer("a store with a dialect keeps it", f.newCodeQuery(liveCode), want)
	}
}

// A licence that has only a local number gets its status from the store's status and expiry date,
// not from the status log. 长期 means no expiry date.
func TestTheStoreDecidesOnALicenceWithoutAnIdentifier(t *testing.T) {
	f := newCodeFixture(t)
	f.cfg.Stores[0].Settings.LocalNumbers = true
	f.restartHome()
	for _, c := range []struct{ storeStatus, expiryDate, want string }{
		{active, "长期", active},
		{revoked, "长期", revoked},
		{active, "1999-01-01", expired},
	} {
		l := f.newLicenceWithoutID(cardType, f.police.Code)
		l.Status = c.storeStatus
		l.Fields["certificateExpiringDate"] = c.expiryDate
		f.storedLicences = []adapter.Licence{l}
		f.revokedInLog = l.LocalName() // a logged revocation of a local name is ignored
		f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpStatus, l.LocalName()), "answered "+c.want)
	}
}

// Codes that are expired or used, or that make the resolver fail, are limited to ten times
// MissesPerRequester.
func TestGuessesAreLimitedHoweverTheResolverRefusesThem(t *testing.T) {
	for state, failure := range map[adapter.CodeState]error{
		adapter.CodeExpired: nil,
		adapter.CodeUsed:    nil,
		"refused":           adapter.ErrRefused,
		"HTML":              adapter.ErrBadResponse,
	} {
		f := newCodeFixture(t)
		f.cfg.Settings().MissesPerRequester = 2
		f.resolution = adapter.Resolution{State: state}
		f.resolveErr = failure
		f.restartHome()
		for i := range 100 {
			f.home.Ask(t.Context(), f.newCodeQuery(fmt.Sprint(liveCode, i)))
		}

		if f.adapterCalls != 20 {
			t.Errorf("%s: %d guesses reached the resolver, want 20", state, f.adapterCalls)
		}
	}
}

// The code is genuine, but shows a card and not the requested title. Three such queries are
// answered although only two misses are allowed.
func TestAGoodCodeWithoutTheTypeIsNotAGuess(t *testing.T) {
	f := newCodeFixture(t)
	f.cfg.Settings().MissesPerRequester = 2
	f.restartHome()
	q := f.newCodeQuery(liveCode)
	q.Type = titleType
	for range 3 {
		f.assertCodeAnswer("the holder is missing the type", q, "different")
	}
}

// If a printed code belongs to a type that is not open to queries, the answer does not reveal that
// the licence exists.
func TestAPrintedCodeHidesAClosedType(t *testing.T) {
	f := newCodeFixture(t)
	f.resolveCodesTo(f.newLicenceWithoutID(closedType, f.police.Code))
	q := f.newCodeQuery(printedCode)
	f.assertCodeAnswer("any type", q, "not-found")
	q.Type = cardType
	f.assertCodeAnswer("an open type", q, "not-found")
}
