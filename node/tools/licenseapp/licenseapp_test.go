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
	licenceType  = "11990000000000001G001"
	localNumber  = "440300202000000001"
	holderNumber = "990000199001010017"
)

var (
	issuer    = trusttest.AuthorityCode("440000", 1)
	licenceID = trusttest.Must(identifier.NewLicence(licenceType, issuer, "A1", 1)).Text()
	testUsage = adapter.Usage{Matter: query.Matter{Code: "M1", Name: "示例事项"}, Case: "C1"}
)

// A fakeLibrary is the library as its clients' code describes it, with one shared title. No real
// library was available.
type fakeLibrary struct {
	mu            sync.Mutex
	licence       map[string]string
	token         string
	logins, total int
	refusesLogins bool // refuses logins
}

func (library *fakeLibrary) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	library.mu.Lock()
	defer library.mu.Unlock()

	var in map[string]any
	_ = json.NewDecoder(r.Body).Decode(&in)
	out := map[string]any{"ack_code": "SUCCESS", "errors": []any{}}
	fail := func(message string) {
		out["ack_code"] = "FAILURE"
		out["errors"] = []any{map[string]string{"message": message}}
	}

	switch path := strings.TrimPrefix(r.URL.Path, "/license-app/v1/"); {
	case path == "security/login":
		library.logins++
		if library.refusesLogins || in["password"] != "secret" {
			fail("密码错误")
		} else {
			library.token = fmt.Sprint("T", library.logins)
			out["access_token"] = library.token
		}
	case r.URL.Query().Get("access_token") != library.token:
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
			out["data"] = library.licence
		}
	case in["service_item_code"] != "M1" || in["biz_num"] != "C1" || in["operator"] == nil:
		fail("参数错误")
	case in["page_index"] == 1.0 &&
		(in["license_code"] == localNumber || in["identity_number"] == holderNumber || in["identity_number"] == "E1"):
		out["data"] = []any{library.licence}
		out["total_count"] = max(1, library.total)
	default:
		out["total_count"] = library.total
	}

	_ = json.NewEncoder(w).Encode(out)
}

func startLibraryAndAdapter(t *testing.T) (*fakeLibrary, *Adapter) {
	library := &fakeLibrary{licence: map[string]string{
		"license_code":         localNumber,
		"license_item_code":    "100",
		"license_status":       "ISSUED",
		"issue_org_code":       "007",
		"name":                 "不动产权证书",
		"holder_name":          "示例乙,示例甲",
		"holder_identity_type": "20,10",
		"holder_identity_num":  "E1," + holderNumber,
		"expiry_date":          "2999-01-01 00:00:00",
		"data_fields":          `{"ZZBS":"` + licenceID + `","MJ":89.5}`,
	}}
	server := httptest.NewServer(library)
	t.Cleanup(server.Close)
	return library, trusttest.Must(New(Config{
		Address:     server.URL + "/license-app/v1",
		Login:       map[string]string{"password": "secret"},
		Operator:    map[string]string{"account": "a"},
		Types:       map[string]string{"100": licenceType},
		Authorities: map[string]string{"007": issuer},
		CodeStart:   "gd:",
	}))
}

var findByLocalNumber = adapter.FindRequest{Usage: testUsage, Type: licenceType, LocalNumber: localNumber}

// TestRecords changes one member of the library's record at a time, and checks how the adapter
// converts or rejects it. The unchanged record is the active licence licenceID, which has two
// holders.
func TestRecords(t *testing.T) {
	for _, c := range []struct{ member, value, want string }{
		{"name", "证", licenceID + " active"},
		{"data_fields", `[{"name":"证照标识","value":"` + licenceID + `"}]`, licenceID + " active"},
		{"data_fields", ``, " active"},
		{"data_fields", `{"ZZBS":"` + licenceID, "bad"},
		{"data_fields", `<html>`, "bad"},
		{"data_fields", `{"ZZBS":"1.2.3"}`, "bad"},
		{"license_status", "ABOLISHED", licenceID + " revoked"},
		{"license_status", "NEW", licenceID + " unknown"},
		{"expiry_date", "2001-01-01 00:00:00", licenceID + " active until 2001-01-01"}, // the node applies the dates
		{"expiry_date", "soon", licenceID + " active until soon"},
		{"license_code", "440300202000000002", "bad"}, // not the requested number
		{"issue_org_code", "008", "bad"},              // not a configured authority
		{"holder_name", "示例甲", "bad"},                 // one name for two numbers
	} {
		library, a := startLibraryAndAdapter(t)
		library.licence[c.member] = c.value
		found, err := a.Find(t.Context(), findByLocalNumber)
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

// The library has one licence with two holders: holderNumber, and E1 with the number type 20.
func TestFindByHolder(t *testing.T) {
	library, a := startLibraryAndAdapter(t)
	for holder, want := range map[query.Holder]int{
		{Number: holderNumber}:            1,
		{Number: "E1", NumberType: "20"}:  1,
		{Number: "E1"}:                    1,
		{Number: "E1", NumberType: "111"}: 0,
		{Number: "9"}:                     0,
	} {
		found, err := a.Find(t.Context(), adapter.FindRequest{Usage: testUsage, Type: licenceType, Holder: holder})
		if err != nil || len(found.Licences) != want {
			t.Errorf("Find(%v) = %v, %v, want %d licences", holder, found, err, want)
		}
	}

	library.total = 2 // announces two results, but delivers one
	if _, err := a.Find(t.Context(), findByLocalNumber); !errors.Is(err, adapter.ErrBadResponse) {
		t.Errorf("with a page missing, Find = %v, want ErrBadResponse", err)
	}
}

// The adapter takes codes that start with "gd:", and maps the library's error messages to states.
// The library reports "old" as expired, "none" and "a-token" as unknown, and a system error for
// "other".
func TestResolve(t *testing.T) {
	_, a := startLibraryAndAdapter(t)
	for code, want := range map[string]adapter.CodeState{
		"gd:good":    adapter.CodeGood,
		"gd:old":     adapter.CodeExpired,
		"gd:none":    adapter.CodeUnknown,
		"good":       adapter.CodeUnknown,
		"gd:other":   "",
		"gd:a-token": adapter.CodeUnknown, // its message must not be taken for an expired access token
	} {
		r, err := a.Resolve(t.Context(), adapter.ResolveRequest{Code: []byte(code)})
		if r.State != want || (err != nil) != (want == "") {
			t.Errorf("Resolve(%s) = %s, %v, want %q", code, r.State, err, want)
		}
	}
}

// In each round the access token has expired. Sixteen concurrent calls cause one login, even if
// that login fails.
func TestOneLoginRenewsTheTokenForAll(t *testing.T) {
	library, a := startLibraryAndAdapter(t)
	for round, refusesLogins := range []bool{false, false, true} {
		library.token = "ended"
		library.refusesLogins = refusesLogins
		var group sync.WaitGroup
		for range 16 {
			group.Go(func() {
				if _, err := a.Find(t.Context(), findByLocalNumber); (err != nil) != refusesLogins {
					t.Errorf("round %d: Find = %v", round, err)
				}
			})
		}

		group.Wait()
		if library.logins != round+1 {
			t.Errorf("%d logins after round %d, want one a round", library.logins, round)
		}
	}
}
