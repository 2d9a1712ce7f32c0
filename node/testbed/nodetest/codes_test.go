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

// A scanning is a visit that shows live codes.
type scanning struct {
	visit
	id      string
	secrets []string // of all codes, without their start
	photo   string   // the holder's, in base64
}

func (s *scanning) show(shape int) verdict.Request {
	p := nodetest.CodePatterns(home)[shape]
	code := must(s.store.NewLiveCode(p, s.id))
	s.secrets = append(s.secrets, strings.TrimPrefix(code, p.Start))
	return verdict.Request{Credential: code, Purpose: purpose, Clerk: clerk}
}

// want checks the result, basis and first reason of a verdict, or the HTTP status of a refusal.
func (s *scanning) want(token string, q verdict.Request, want string) *verdict.Verdict {
	s.Helper()
	v, err := s.counter.Client.VerifyAs(s.ctx, token, q)
	got := fmt.Sprint(err)
	if p, ok := errors.AsType[*client.ProblemError](err); ok {
		got = fmt.Sprint(p.Status)
	} else if err == nil {
		got = fmt.Sprint(v.Result, " ", v.Basis, " ", v.Reasons[0].Finding)
	}

	text := string(must(json.Marshal(v))) + fmt.Sprint(err)
	if got != want || strings.Contains(text, s.secrets[len(s.secrets)-1]) {
		s.Fatalf("Verify = %s in %s, want %s without the code", got, text, want)
	}

	return v
}

// everyEndpoint presents live codes at each endpoint. Whatever does not reach the home must leave
// the code unspent.
func (s *scanning) everyEndpoint() {
	const valid = "valid home home-confirmed"
	token := s.requester.Token
	q := s.show(0)
	with := func(change func(*verdict.Request)) verdict.Request {
		changed := q
		change(&changed)
		return changed
	}

	s.want("", q, "indeterminate  code-needs-home")
	s.want(token[:len(token)-4]+"AAAA", q, fmt.Sprint(http.StatusUnauthorized))
	s.want(token, with(func(q *verdict.Request) { q.Purpose = "" }), "indeterminate home code-needs-purpose")
	s.want(token, with(func(q *verdict.Request) { q.Clerk = q.Credential }), fmt.Sprint(http.StatusBadRequest))
	s.want(token, with(func(q *verdict.Request) { q.ValidAt = 1_795_334_400 }), fmt.Sprint(http.StatusBadRequest))
	s.want(token, with(func(q *verdict.Request) { q.Province = string(relaying) }), "indeterminate  code-ambiguous")
	l := s.want(token, q, valid).Home.Licences[0]
	s.photo = l.Fields[query.PhotoField]
	if s.photo == "" {
		s.Fatal("the verdict is missing the holder's photo")
	}

	s.ask(api.Query{Operation: query.OpInfo, Identifier: l.Identifier, HolderCode: l.HolderCode}, query.Answered)
	s.want(token, q, "indeterminate home code-used")
	s.want(token,
		with(func(q *verdict.Request) { q.Credential = q.Credential[:len(q.Credential)-32] + strings.Repeat("0", 32) }),
		"indeterminate home code-unknown")

	q = s.show(1)
	if v := s.want(token, q, "indeterminate  code-ambiguous"); len(v.Candidates) != 2 {
		s.Errorf("the candidates of a bare number = %v, want two", v.Candidates)
	}

	s.want(token, with(func(q *verdict.Request) { q.Province = string(home) }), valid)
	q = s.show(0)
	s.want(token, with(func(q *verdict.Request) { q.HolderName = new(clerk) }), "indeterminate home code-of-another")
	q = s.show(0)
	s.want(token, with(func(q *verdict.Request) {
		q.Credential = string(must(qr.Encode(q.Credential, qr.M)).PNG())
	}), valid)

	s.blankHolders()
	s.receipt()
	s.oldClients()
}

// blankHolders requires status 400 for a blank name or number, which must not spend a code.
func (s *scanning) blankHolders() {
	token := s.requester.Token
	q := s.show(0)
	q.HolderName = new("")
	s.want(token, q, fmt.Sprint(http.StatusBadRequest))
	q.HolderName = nil
	s.want(token, q, "valid home home-confirmed")

	wantRefused := func(a api.Answer, err error) {
		s.Helper()
		if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Status != http.StatusBadRequest {
			s.Errorf("a query with a blank holder = %+v, %v, want 400", a, err)
		}
	}

	for _, blank := range []api.Query{
		{Holder: api.Holder{Name: new("")}},
		{Holder: api.Holder{Name: new(name), Number: new("\u3000")}},
		{Fields: map[string]string{"CZZT": " "}},
	} {
		blank.Operation = query.OpCompare
		blank.Identifier = s.id
		wantRefused(s.counter.Client.Query(s.ctx, token, blank))
	}

	unnamed := api.IdentityCheck{Province: home, Number: number, Purpose: purpose}
	wantRefused(s.counter.Client.CheckIdentity(s.ctx, token, unnamed))
}

func (s *scanning) receipt() {
	q := s.show(0)
	q.HolderNumber = new(number)
	var signed api.SignedVerdict
	s.must(json.Unmarshal(
		s.http(s.counter, "POST", "/v1/verify/receipt", s.requester.Token, string(must(json.Marshal(q)))),
		&signed,
	))
	r := must(receipt.Read([]byte(signed.Envelope), nil)).Receipt
	want := fmt.Sprintf(`{"query":%q,"pattern":"app","compared":["number"],"match":"same","types":{"active":[%q]}}`,
		signed.Verdict.Home.Query, nodetest.LicenceType)
	got := string(must(json.Marshal(r.Home)))
	if got != want || r.Result != verdict.Valid || r.IssuedIn != home || !r.Credential.IsZero() {
		s.Errorf("the receipt = %+v with %s, want valid with %s and no digest", r, got, want)
	}

	uses := s.http(s.home, "POST", "/v1/credentials/uses", s.store.HoldersToken, fmt.Sprintf(`{"identifier":%q}`, s.id))
	if !strings.Contains(string(uses), r.Home.Query) {
		s.Errorf("the holder's records are missing query %s: %s", r.Home.Query, uses)
	}
}

func (s *scanning) oldClients() {
	data := map[string]any{
		"useCause":     purpose,
		"certCodes":    []string{nodetest.LicenceType},
		"certTypeCode": nodetest.LicenceType,
	}
	call := func(path, want string) string {
		s.Helper()
		got := string(s.http(s.counter, "POST",
			path, s.requester.Token, string(must(json.Marshal(map[string]any{"data": data})))))
		m := regexp.MustCompile(want).FindStringSubmatch(got)
		if m == nil {
			s.Fatalf("%s = %s, want %s", path, got, want)
		}

		return m[len(m)-1]
	}

	data["qrcode"] = s.show(0).Credential
	call("/CertShare/queryCertInfoByQRcode", `"status":0.*"czzt":"`+name)
	call("/gb/csj/zzj/verifyqrcode.do", `"status":"1".*二维码已失效`)
	data["qrcode"] = s.show(1).Credential
	call("/gb/csj/zzj/verifyqrcode.do", `"status":"1".*330000.*440000.*code-ambiguous`)
	data["province"] = home
	call("/gb/csj/zzj/verifyqrcode.do", `"status":"0".*"userinfo":{"idCard":"`+number+`","userName":"`+name)
	data["qrcode"] = s.show(0).Credential
	data["trxId"] = call("/ChannelVerify/begin/verify", `"trxId":"([^"]+)"`)
	call("/ChannelVerify/current/status", `"verifyStatus":2`)
	call("/CertShare/queryCertInfosByVerifyTrx", `"status":0.*`+number)
}
