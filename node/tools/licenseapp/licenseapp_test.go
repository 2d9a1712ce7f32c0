package licenseapp

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	kind        = "11990000000000001G001"
	localNumber = "440300202000000001"
	number      = "990000199001010017"
)

var (
	issuer = trusttest.AuthorityCode("440000", 1)
	id     = trusttest.Must(identifier.NewLicence(kind, issuer, "A1", 1)).Text()
	use    = adapter.Usage{Matter: query.Matter{Code: "M1", Name: "示例事项"}, Case: "C1"}
)

// A fakeLibrary is the library as its clients' code describes it, with one shared title. No real
// library was available.
type fakeLibrary struct {
	mu            sync.Mutex
	licence       map[string]string
	token         string
	logins, total int
	closed        bool // refuses logins
}

func (s *fakeLibrary) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var in map[string]any
	_ = json.NewDecoder(r.Body).Decode(&in)
	out := map[string]any{"ack_code": "SUCCESS", "errors": []any{}}
	fail := func(message string) {
		out["ack_code"] = "FAILURE"
		out["errors"] = []any{map[string]string{"message": message}}
	}

	switch path := strings.TrimPrefix(r.URL.Path, "/license-app/v1/"); {
	case path == "security/login":
		s.logins++
		if s.closed || in["password"] != "secret" {
			fail("密码错误")
		} else {
			s.token = fmt.Sprint("T", s.logins)
			out["access_token"] = s.token
		}
	case r.URL.Query().Get("access_token") != s.token:
		fail("access_token 已过期")
	case path == "license/get_license":
		message := map[string]string{
			"good":    "",
			"old":     "用证码已过期",
			"none":    "用证码不存在",
			"other":   "系统错误",
			"a-token": "用证码 a-token 不存在",
		}[r.URL.Query().Get("auth_code")]
		if message != "" {
			fail(message)
		} else {
			out["data"] = s.licence
		}
	case in["service_item_code"] != "M1" || in["biz_num"] != "C1" || in["operator"] == nil:
		fail("参数错误")
	case in["page_index"] == 1.0 &&
		(in["license_code"] == localNumber || in["identity_number"] == number || in["identity_number"] == "E1"):
		out["data"] = []any{s.licence}
		out["total_count"] = max(1, s.total)
	default:
		out["total_count"] = s.total
	}

	_ = json.NewEncoder(w).Encode(out)
}

func start(t *testing.T) (*fakeLibrary, *Adapter) {
	s := &fakeLibrary{licence: map[string]string{
		"license_code":         localNumber,
		"license_item_code":    "100",
		"license_status":       "ISSUED",
		"issue_org_code":       "007",
		"name":                 "不动产权证书",
		"holder_name":          "示例乙,示例甲",
		"holder_identity_type": "20,10",
		"holder_identity_num":  "E1," + number,
		"expiry_date":          "2999-01-01 00:00:00",
		"data_fields":          `{"ZZBS":"` + id + `","MJ":89.5}`,
	}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	return s, trusttest.Must(New(Config{
		Address:     server.URL + "/license-app/v1",
		Login:       map[string]string{"password": "secret"},
		Operator:    map[string]string{"account": "a"},
		Types:       map[string]string{"100": kind},
		Authorities: map[string]string{"007": issuer},
		CodeStart:   "gd:",
	}))
}

var byNumber = adapter.FindRequest{Usage: use, Type: kind, LocalNumber: localNumber}

func TestRecords(t *testing.T) {
	for _, c := range []struct{ member, value, want string }{
		{"name", "证", id + " active"},
		{"data_fields", `[{"name":"证照标识","value":"` + id + `"}]`, id + " active"},
		{"data_fields", ``, " active"},
		{"data_fields", `{"ZZBS":"` + id, "bad"},
		{"data_fields", `<html>`, "bad"},
		{"data_fields", `{"ZZBS":"1.2.3"}`, "bad"},
		{"license_status", "ABOLISHED", id + " revoked"},
		{"license_status", "NEW", id + " unknown"},
		{"expiry_date", "2001-01-01 00:00:00", id + " active until 2001-01-01"}, // the node applies the dates
		{"expiry_date", "soon", id + " active until soon"},
		{"license_code", "440300202000000002", "bad"},
		{"issue_org_code", "008", "bad"},
		{"holder_name", "示例甲", "bad"},
	} {
		s, a := start(t)
		s.licence[c.member] = c.value
		found, err := a.Find(t.Context(), byNumber)
		got := fmt.Sprint(err)
		if errors.Is(err, adapter.ErrBadResponse) {
			got = "bad"
		} else if len(found.Licences) == 1 {
			got = found.Licences[0].Identifier + " " + found.Licences[0].Status
			if c.member == "expiry_date" {
				got += " until " + found.Licences[0].Fields["certificateExpiringDate"]
			}
		}

		if got != c.want {
			t.Errorf("with %s %q, Find = %s, want %s", c.member, c.value, got, c.want)
		}
	}
}

func TestFindByHolder(t *testing.T) {
	s, a := start(t)
	for holder, want := range map[query.Holder]int{
		{Number: number}:                  1,
		{Number: "E1", NumberType: "20"}:  1,
		{Number: "E1"}:                    1,
		{Number: "E1", NumberType: "111"}: 0,
		{Number: "9"}:                     0,
	} {
		found, err := a.Find(t.Context(), adapter.FindRequest{Usage: use, Type: kind, Holder: holder})
		if err != nil || len(found.Licences) != want {
			t.Errorf("Find(%v) = %v, %v, want %d licences", holder, found, err, want)
		}
	}

	s.total = 2
	if _, err := a.Find(t.Context(), byNumber); !errors.Is(err, adapter.ErrBadResponse) {
		t.Errorf("with a page missing, Find = %v, want ErrBadResponse", err)
	}
}

func TestResolve(t *testing.T) {
	_, a := start(t)
	for code, want := range map[string]adapter.CodeState{
		"gd:good":    adapter.CodeGood,
		"gd:old":     adapter.CodeExpired,
		"gd:none":    adapter.CodeUnknown,
		"good":       adapter.CodeUnknown,
		"gd:other":   "",
		"gd:a-token": adapter.CodeUnknown,
	} {
		r, err := a.Resolve(t.Context(), adapter.ResolveRequest{Code: []byte(code)})
		if r.State != want || (err != nil) != (want == "") {
			t.Errorf("Resolve(%s) = %s, %v, want %q", code, r.State, err, want)
		}
	}
}

func TestOneLoginRenewsTheTokenForAll(t *testing.T) {
	s, a := start(t)
	for round, closed := range []bool{false, false, true} {
		s.token = "ended"
		s.closed = closed
		var group sync.WaitGroup
		for range 16 {
			group.Go(func() {
				if _, err := a.Find(t.Context(), byNumber); (err != nil) != closed {
					t.Errorf("round %d: Find = %v", round, err)
				}
			})
		}

		group.Wait()
		if s.logins != round+1 {
			t.Errorf("%d logins after round %d, want one a round", s.logins, round)
		}
	}
}
