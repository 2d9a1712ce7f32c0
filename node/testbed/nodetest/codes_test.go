//go:build integration || e2e

package nodetest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// Indexes into nodetest.CodePatterns.
const (
	appCode = iota
	bareCode
)

// A liveCodeVisit is a visit that shows live codes.
type liveCodeVisit struct {
	visit
	id      string
	secrets []string // of all codes, without their start
	photo   string   // the holder's, in base64
}

func (s *liveCodeVisit) newCodeRequest(patternIndex int) verdict.Request {
	p := nodetest.CodePatterns(home)[patternIndex]
	code := must(s.store.NewLiveCode(p, s.id))
	s.secrets = append(s.secrets, strings.TrimPrefix(code, p.Start))
	return verdict.Request{Credential: code, Purpose: purpose, Clerk: clerk}
}

// assertVerdict checks the result, basis and first reason of a verdict, or the HTTP status of a refusal.
func (s *liveCodeVisit) assertVerdict(token string, q verdict.Request, want string) *verdict.Verdict {
	s.Helper()
	v, err := s.counter.Client.VerifyAs(s.ctx, token, q)
	got := fmt.Sprint(err)
	if p, ok := errors.AsType[*client.ProblemError](err); ok {
		got = fmt.Sprint(p.Status)
	} else if err == nil {
		got = fmt.Sprint(v.Result, " ", v.Basis, " ", v.Reasons[0].Finding)
	}

	text := string(must(json.Marshal(v))) + fmt.Sprint(err)
	if got != want {
		s.Fatalf("Verify = %s in %s, want %s", got, text, want)
	}

	if strings.Contains(text, s.secrets[len(s.secrets)-1]) {
		s.Fatalf("the response repeats the code: %s", text)
	}

	return v
}

// testEveryEndpoint presents live codes at each endpoint. Whatever does not reach the home must leave
// the code unspent.
func (s *liveCodeVisit) testEveryEndpoint() {
	const valid = "valid home home-confirmed"
	token := s.requester.Token
	q := s.newCodeRequest(appCode)
	requestWith := func(change func(*verdict.Request)) verdict.Request {
		changed := q
		change(&changed)
		return changed
	}

	s.assertVerdict("", q, "indeterminate  code-needs-home")
	s.assertVerdict(token[:len(token)-4]+"AAAA", q, fmt.Sprint(http.StatusUnauthorized))
	s.assertVerdict(token, requestWith(func(q *verdict.Request) { q.Purpose = "" }),
		"indeterminate home code-needs-purpose")
	s.assertVerdict(token, requestWith(func(q *verdict.Request) { q.Clerk = q.Credential }),
		fmt.Sprint(http.StatusBadRequest))
	s.assertVerdict(token, requestWith(func(q *verdict.Request) { q.ValidAt = 1_795_334_400 }),
		fmt.Sprint(http.StatusBadRequest))
	s.assertVerdict(token, requestWith(func(q *verdict.Request) { q.Province = string(relayProvince) }),
		"indeterminate  code-ambiguous")
	l := s.assertVerdict(token, q, valid).Home.Licences[0]
	s.photo = l.Fields[query.PhotoField]
	if s.photo == "" {
		s.Fatal("the verdict is missing the holder's photo")
	}

	s.assertQueryOutcome(api.Query{Operation: query.OpInfo, Identifier: l.Identifier, HolderCode: l.HolderCode},
		query.Answered)
	s.assertVerdict(token, q, "indeterminate home code-used")
	s.assertVerdict(token,
		requestWith(func(q *verdict.Request) {
			q.Credential = q.Credential[:len(q.Credential)-32] + strings.Repeat("0", 32)
		}),
		"indeterminate home code-unknown")

	q = s.newCodeRequest(bareCode)
	if v := s.assertVerdict(token, q, "indeterminate  code-ambiguous"); len(v.Candidates) != 2 {
		s.Errorf("the candidates of a bare number = %v, want two", v.Candidates)
	}

	s.assertVerdict(token, requestWith(func(q *verdict.Request) { q.Province = string(home) }), valid)
	q = s.newCodeRequest(appCode)
	s.assertVerdict(token, requestWith(func(q *verdict.Request) { q.HolderName = new(clerk) }),
		"indeterminate home code-of-another")
	q = s.newCodeRequest(appCode)
	s.assertVerdict(token, requestWith(func(q *verdict.Request) {
		q.Credential = string(must(qr.Encode(q.Credential, qr.M)).PNG())
	}), valid)

	s.testBlankHolders()
	s.testReceipt()
	s.testOldClients()
}

// testBlankHolders requires status 400 for a blank name or number, which must not spend a code.
func (s *liveCodeVisit) testBlankHolders() {
	token := s.requester.Token
	q := s.newCodeRequest(appCode)
	q.HolderName = new("")
	s.assertVerdict(token, q, fmt.Sprint(http.StatusBadRequest))
	q.HolderName = nil
	s.assertVerdict(token, q, "valid home home-confirmed")

	assertBadRequest := func(a api.Answer, err error) {
		s.Helper()
		if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Status != http.StatusBadRequest {
			s.Errorf("a query with a blank holder = %+v, %v, want 400", a, err)
		}
	}

	for _, blank := range []api.Query{
		{Holder: api.Holder{Name: new("")}},
		{Holder: api.Holder{Name: new(holderName), Number: new("\u3000")}},
		{Fields: map[string]string{"CZZT": " "}},
	} {
		blank.Operation = query.OpCompare
		blank.Identifier = s.id
		assertBadRequest(s.counter.Client.Query(s.ctx, token, blank))
	}

	unnamed := api.IdentityCheck{Province: home, Number: holderNumber, Purpose: purpose}
	assertBadRequest(s.counter.Client.CheckIdentity(s.ctx, token, unnamed))
}

func (s *liveCodeVisit) testReceipt() {
	q := s.newCodeRequest(appCode)
	q.HolderNumber = new(holderNumber)
	var signed api.SignedVerdict
	s.must(json.Unmarshal(
		s.sendHTTP(s.counter, "POST", "/v1/verify/receipt", s.requester.Token, string(must(json.Marshal(q)))),
		&signed,
	))
	r := must(receipt.Read([]byte(signed.Envelope), nil)).Receipt
	want := fmt.Sprintf(`{"query":%q,"pattern":"app","compared":["number"],"match":"same","types":{"active":[%q]}}`,
		signed.Verdict.Home.Query, nodetest.LicenceType)
	got := string(must(json.Marshal(r.Home)))
	if got != want {
		s.Errorf("the receipt: Home = %v, want %v", got, want)
	}

	if r.Result != verdict.Valid {
		s.Errorf("the receipt: Result = %v, want %v", r.Result, verdict.Valid)
	}

	if r.IssuedIn != home {
		s.Errorf("the receipt: IssuedIn = %v, want %v", r.IssuedIn, home)
	}

	if !r.Credential.IsZero() {
		s.Errorf("the receipt: Credential = %v, want no digest", r.Credential)
	}

	uses := s.sendHTTP(s.home, "POST", "/v1/credentials/uses", s.store.HoldersToken,
		fmt.Sprintf(`{"identifier":%q}`, s.id))
	if !strings.Contains(string(uses), r.Home.Query) {
		s.Errorf("the holder's records are missing query %s: %s", r.Home.Query, uses)
	}
}

func (s *liveCodeVisit) testOldClients() {
	data := map[string]any{
		"useCause":     purpose,
		"certCodes":    []string{nodetest.LicenceType},
		"certTypeCode": nodetest.LicenceType,
	}
	postAndMatch := func(path, want string) string {
		s.Helper()
		got := string(s.sendHTTP(s.counter, "POST",
			path, s.requester.Token, string(must(json.Marshal(map[string]any{"data": data})))))
		m := regexp.MustCompile(want).FindStringSubmatch(got)
		if m == nil {
			s.Fatalf("%s = %s, want %s", path, got, want)
		}

		return m[len(m)-1]
	}

	data["qrcode"] = s.newCodeRequest(appCode).Credential
	postAndMatch("/CertShare/queryCertInfoByQRcode", `"status":0.*"czzt":"`+holderName)
	postAndMatch("/gb/csj/zzj/verifyqrcode.do", `"status":"1".*二维码已失效`)
	data["qrcode"] = s.newCodeRequest(bareCode).Credential
	postAndMatch("/gb/csj/zzj/verifyqrcode.do", `"status":"1".*330000.*440000.*code-ambiguous`)
	data["province"] = home
	postAndMatch("/gb/csj/zzj/verifyqrcode.do",
		`"status":"0".*"userinfo":{"idCard":"`+holderNumber+`","userName":"`+holderName)
	data["qrcode"] = s.newCodeRequest(appCode).Credential
	data["trxId"] = postAndMatch("/ChannelVerify/begin/verify", `"trxId":"([^"]+)"`)
	postAndMatch("/ChannelVerify/current/status", `"verifyStatus":2`)
	postAndMatch("/CertShare/queryCertInfosByVerifyTrx", `"status":0.*`+holderNumber)
}
