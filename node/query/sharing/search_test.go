package sharing

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	zhejiang trust.Province = "330000" // the local province
	shanghai trust.Province = "310000"
)

// searchPaths lists every operation that lists a holder's licences.
var searchPaths = []string{
	"$N/query",
	"/CertShare/queryCertInfoByHolderCode",
	"/CertShare/getDataByHolder",
	"/CertShare/downloadUrlsByHolderCode",
}

// citizenNumber appends the check character to the first 17 digits of an identity number.
func citizenNumber(digits string) string {
	for _, checkChar := range "0123456789X" {
		if number := digits + string(checkChar); identifier.CheckCitizenNumber(number).ChecksumOK {
			return number
		}
	}

	panic("not 17 digits")
}

// visitorNumber is from Shanghai. The county 9999 does not exist.
var visitorNumber = citizenNumber("31999919000101001")

// answerWithLicence is a province's answer to any query if the holder has one licence there.
func answerWithLicence(status string) query.Answer {
	return query.Answer{
		Outcome: query.Answered,
		Status:  status,
		Found:   []query.SearchResult{{Identifier: testID}},
		Fields:  map[string]string{dialect.FieldIdentifier: testID},
	}
}

// A searchFixture is a Handler in Zhejiang whose settings list Shanghai with testType.
type searchFixture struct {
	*fixture
	answersByProvince map[trust.Province]query.Answer
}

func newSearchFixture(inZhejiang, inShanghai query.Answer) *searchFixture {
	f := &searchFixture{
		fixture:           newFixture(config.Sharing{HolderProvinces: map[string][]string{"310000": {testType}}}),
		answersByProvince: map[trust.Province]query.Answer{zhejiang: inZhejiang, shanghai: inShanghai},
	}
	f.cfg.Sender = f
	f.cfg.LocalProvince = zhejiang
	return f
}

func (f *searchFixture) Ask(_ context.Context, q query.Query) query.Answer {
	f.sentQueries = append(f.sentQueries, q)
	return f.answersByProvince[cmp.Or(q.Home, zhejiang)]
}

// search sends the members of both dialects, and returns the response. province may be empty.
func (f *searchFixture) search(path, number, credentialType string, province trust.Province) string {
	body := fmt.Sprintf(`{$HEAD,"data":{"holderCode":%[1]q,"certificateHolderCode":%[1]q,"holderTypeCode":"111",
		"certTypeCode":%[2]q,"certificateTypeCode":%[2]q,"useCause":"事项","authCode":"K","province":%[3]q}}`,
		number, credentialType, province)
	return f.send("POST", path, body).Body.String()
}

// searchedProvinces returns the provinces that received a search, separated by spaces.
func (f *searchFixture) searchedProvinces() string {
	var provinces []string
	for _, q := range f.sentQueries {
		if q.Operation == query.OpSearch {
			provinces = append(provinces, string(cmp.Or(q.Home, zhejiang)))
		}
	}

	return strings.Join(provinces, " ")
}

func TestSearchFollowsTheHoldersNumber(t *testing.T) {
	const (
		local   = "330000"
		both    = "330000 310000"
		success = "成功"
	)
	var (
		active      = answerWithLicence("active")
		emptyList   = query.Answer{Outcome: query.Answered}
		notFound    = query.Answer{Outcome: query.NotFound}
		noStore     = query.Answer{Outcome: query.NotProvided, Reason: "no-store"}
		storeDown   = query.Answer{Outcome: query.TryLater, Reason: "store-unavailable"}
		unreachable = query.Answer{Outcome: query.TryLater, Reason: "home-unreachable"}
		refused     = query.Answer{Outcome: query.NotProvided, Reason: "store-refused"}
		noRight     = query.Answer{Outcome: query.NotAllowed, Reason: "no-right"}
		limited     = query.Answer{Outcome: query.Limited, Reason: "too-many-guesses"}
	)
	for name, c := range map[string]struct {
		inZhejiang, inShanghai    query.Answer
		wantSearched, wantMessage string
	}{
		"a licence here":              {active, active, local, success},
		"a licence at home":           {notFound, active, both, success},
		"an empty list here":          {emptyList, active, both, success},
		"no store here":               {noStore, active, both, success},
		"no licence anywhere":         {notFound, notFound, both, "浙江省、上海市 searched only Zhejiang and Shanghai"},
		"no store here, none at home": {noStore, notFound, both, `searched only Shanghai"`},
		"the home is unreachable":     {notFound, unreachable, both, "home-unreachable"},
		"the home has no store":       {notFound, noStore, both, "no-store"},
		"no right at home":            {notFound, noRight, both, "no-right"},
		"too many guesses at home":    {notFound, limited, both, "too-many-guesses"},
		"the store here is down":      {storeDown, active, local, "store-unavailable"},
		"the store here refuses":      {refused, active, local, "store-refused"},
		"no right here":               {noRight, active, local, "no-right"},
		"too many guesses here":       {limited, active, local, "too-many-guesses"},
	} {
		for _, path := range searchPaths {
			f := newSearchFixture(c.inZhejiang, c.inShanghai)
			if got := f.search(path, visitorNumber, testType, ""); !strings.Contains(got, c.wantMessage) {
				t.Errorf("%s: %s = %s, want %s", name, path, got, c.wantMessage)
			}

			if got := f.searchedProvinces(); got != c.wantSearched {
				t.Errorf("%s: %s searched %s, want %s", name, path, got, c.wantSearched)
			}
		}
	}
}

func TestSearchStaysInOneProvince(t *testing.T) {
	for name, c := range map[string]struct {
		number, credentialType string
		namedProvince          trust.Province
		isOff                  bool
	}{
		"the setting is absent":       {number: visitorNumber, credentialType: testType, isOff: true},
		"the type is not listed":      {number: visitorNumber, credentialType: "11990000000000001G002"},
		"the province is not listed":  {number: citizenNumber("44999919000101001"), credentialType: testType},
		"the holder is local":         {number: citizenNumber("33999919000101001"), credentialType: testType},
		"the client names a province": {number: visitorNumber, credentialType: testType, namedProvince: zhejiang},
	} {
		for _, path := range searchPaths {
			f := newSearchFixture(query.Answer{Outcome: query.NotFound}, answerWithLicence("active"))
			if c.isOff {
				f.cfg.LiveSettings = func() *config.Sharing { return new(config.Sharing) }
			}

			got := f.search(path, c.number, c.credentialType, c.namedProvince)
			if want := `searched only Zhejiang"`; !strings.Contains(got, want) {
				t.Errorf("%s: %s = %s, want %s", name, path, got, want)
			}

			if len(f.sentQueries) != 1 {
				t.Errorf("%s: %s sent %d queries, want 1", name, path, len(f.sentQueries))
			}
		}
	}
}

// Clients read the code, and take "not found" to mean that the holder has no licence.
func TestVisitorIsNeverNotFound(t *testing.T) {
	const notProvided = "服务访问限制|证照源未提供此服务接口"
	for name, c := range map[string]struct {
		number        string
		namedProvince trust.Province
		isProvided    bool
	}{
		"a visitor":        {number: visitorNumber},
		"a resident":       {number: citizenNumber("33999919000101001"), isProvided: true},
		"a named province": {number: visitorNumber, namedProvince: zhejiang, isProvided: true},
	} {
		f := newSearchFixture(query.Answer{Outcome: query.NotFound}, answerWithLicence("active"))
		f.cfg.LiveSettings = func() *config.Sharing { return new(config.Sharing) }
		comparison := fmt.Sprintf(`{$HEAD,"data":{"certificateData":{"certificateHolderCode":%q,
			"certificateTypeCode":%q},"province":%q}}`, c.number, testType, c.namedProvince)
		responses := []string{f.send("POST", "$N/verifyinfo", comparison).Body.String()}
		for _, path := range searchPaths {
			responses = append(responses, f.search(path, c.number, testType, c.namedProvince))
		}

		for _, got := range responses {
			if isRefused := regexp.MustCompile(notProvided).MatchString(got); isRefused == c.isProvided {
				t.Errorf("%s: the response is %s, want not provided: %t", name, got, !c.isProvided)
			}
		}
	}
}

// CertShare omits the licences that are not in force, whereas GB/T 36906 lists them.
func TestSearchWithRevokedLocalLicence(t *testing.T) {
	for path, want := range map[string]string{
		"$N/query":                             "330000",
		"/CertShare/queryCertInfoByHolderCode": "330000 310000",
		"/CertShare/downloadUrlsByHolderCode":  "330000 310000",
	} {
		f := newSearchFixture(answerWithLicence("revoked"), answerWithLicence("active"))
		if got := f.search(path, visitorNumber, testType, ""); !strings.Contains(got, "成功") {
			t.Errorf("%s = %s, want success", path, got)
		}

		if got := f.searchedProvinces(); got != want {
			t.Errorf("%s searched %s, want %s", path, got, want)
		}
	}
}

func TestLocalAnswerCostsNoAdditionalQuery(t *testing.T) {
	for _, path := range searchPaths {
		withSetting := newSearchFixture(answerWithLicence("active"), answerWithLicence("active"))
		withSetting.search(path, visitorNumber, testType, "")

		withoutSetting := newSearchFixture(answerWithLicence("active"), answerWithLicence("active"))
		withoutSetting.cfg.LiveSettings = func() *config.Sharing { return new(config.Sharing) }
		withoutSetting.search(path, visitorNumber, testType, "")

		if got, want := withSetting.sentQueries, withoutSetting.sentQueries; !reflect.DeepEqual(got, want) {
			t.Errorf("%s sent %+v, want %+v", path, got, want)
		}
	}
}

// The second province cannot tell the difference, so the same rights, limits and records apply. The
// queries about the licences go there too, even if their identifiers would lead elsewhere.
func TestRepeatedSearchEqualsNamedSearch(t *testing.T) {
	queriesOf := func(path string, province trust.Province) []query.Query {
		f := newSearchFixture(query.Answer{Outcome: query.NotFound}, answerWithLicence("active"))
		body := f.search(path, visitorNumber, testType, province)
		if !strings.Contains(path, "downloadUrls") {
			return f.sentQueries
		}

		var response struct{ Data []struct{ Content string } }
		if err := json.Unmarshal([]byte(body), &response); err != nil {
			t.Fatalf("%s = %s, want links", path, body)
		}

		f.send("GET", response.Data[0].Content, "")
		return f.sentQueries
	}

	for _, path := range searchPaths {
		if got, want := queriesOf(path, "")[1:], queriesOf(path, shanghai); !reflect.DeepEqual(got, want) {
			t.Errorf("after the local search, %s sent %+v, want %+v", path, got, want)
		}
	}
}

// findNumber returns the first number for which matches is true. Its first 14 digits are prefix.
func findNumber(t *testing.T, prefix string, matches func(number string) bool) string {
	for i := range 1000 {
		for _, checkChar := range "0123456789X" {
			if number := fmt.Sprintf("%s%03d%c", prefix, i, checkChar); matches(number) {
				return number
			}
		}
	}

	t.Fatalf("no number that starts with %s matches", prefix)
	return ""
}

func TestSearchOmitsTheHoldersCode(t *testing.T) {
	for _, path := range searchPaths {
		f := newSearchFixture(query.Answer{Outcome: query.NotFound}, answerWithLicence("active"))
		f.search(path, visitorNumber, testType, "")
		if got, want := f.searchedProvinces(), "330000 310000"; got != want {
			t.Errorf("%s: searched provinces = %s, want %s", path, got, want)
		}

		for _, q := range f.sentQueries {
			if q.Operation == query.OpSearch && q.HolderCode != "" {
				t.Errorf("%s: the search in %q has the holder's code", path, q.Home)
			}
		}
	}
}

func TestProvinceInNumber(t *testing.T) {
	hasCitizenChecksum := func(number string) bool { return identifier.CheckCitizenNumber(number).ChecksumOK }
	isCreditCode := func(number string) bool {
		_, err := identifier.ParseUSCC(number)
		return err == nil
	}

	creditCode := trusttest.AuthorityCode(shanghai, 1)
	bornIn2000 := citizenNumber("31999920000101001")
	oldNumber := visitorNumber[:6] + visitorNumber[8:17]
	endingInX := findNumber(t, "31999919000101", func(n string) bool { return hasCitizenChecksum(n) && n[17] == 'X' })

	// These two would pass as credit codes from Shanghai.
	mistyped := findNumber(t, "44319919000101", func(n string) bool {
		return !hasCitizenChecksum(n) && isCreditCode(n)
	})
	foreign := findNumber(t, "93319919000101", func(n string) bool { return hasCitizenChecksum(n) && isCreditCode(n) })

	// As identity numbers, these credit codes would have a date of birth.
	codeWith1899 := findNumber(t, "91319918991231", isCreditCode)
	codeWith2100 := findNumber(t, "91319921000101", isCreditCode)

	for name, c := range map[string]struct {
		number, numberType string
		want               trust.Province
	}{
		"an identity number":                 {visitorNumber, "111", shanghai},
		"an identity number without a type":  {visitorNumber, "", shanghai},
		"an old identity number":             {oldNumber, "111", shanghai},
		"a lower-case x":                     {strings.ToLower(endingInX), "111", shanghai},
		"a credit code":                      {creditCode, "001", shanghai},
		"a credit code as an identity":       {creditCode, "111", shanghai},
		"a credit code that reads as 1899":   {codeWith1899, "111", shanghai},
		"a credit code that reads as 2100":   {codeWith2100, "", shanghai},
		"a holder born in 2000":              {bornIn2000, "111", shanghai},
		"a truncated credit code":            {creditCode[:17], "001", ""},
		"a credit code's wrong last letter":  {creditCode[:17] + "I", "001", ""},
		"a shop's registration number":       {oldNumber, "001", ""},
		"an identity number as another type": {visitorNumber, "414", ""},
		"a credit code as another type":      {creditCode, "414", ""},
		"a masked number":                    {visitorNumber[:14] + "****", "111", ""},
		"a mistyped identity number":         {mistyped, "111", ""},
		"a foreigner's number":               {foreign, "111", ""},
		"a passport":                         {"E12345678", "111", ""},
		"no number":                          {"", "111", ""},
	} {
		if got := validate.ProvinceInNumber(query.Holder{Number: c.number, NumberType: c.numberType}); got != c.want {
			t.Errorf("%s: ProvinceInNumber() = %q, want %q", name, got, c.want)
		}
	}
}
