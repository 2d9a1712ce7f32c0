//go:build integration

package upstream

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/query"
)

func newClientForStore(t testing.TB, name string, h http.HandlerFunc) *Client {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	cfg := config.Store{
		Dialect:   name,
		Address:   server.URL + map[string]string{"gbt36906": sharing.DefaultPrefix, "certshare": "/CertShare"}[name],
		TokenFile: filepath.Join(t.TempDir(), "token"),
		Fields:    map[string]string{"xm": dialect.FieldHolderName},
	}
	if err := os.WriteFile(cfg.TokenFile, []byte("T0\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	s, err := Open(cfg, keyfile.Protector{})
	if err != nil {
		t.Fatal(err)
	}

	return s
}

func newQuery(op query.Operation) query.Query {
	return query.Query{
		Operation:  op,
		Identifier: "ID",
		Type:       "T",
		Holder:     query.Holder{Number: "99"},
		Fields:     map[string]string{dialect.FieldHolderName: "甲"},
		Purpose:    "事项",
		Format:     "pdf",
		Until:      1_800_000_000,
	}
}

func summarize(a query.Answer) string {
	line := fmt.Sprintln(a.Outcome, a.Reason, a.Match, a.Status, a.Fields["certificateIssuedDate"], string(a.File))
	return strings.Join(strings.Fields(line), " ")
}

// storeWithStatus is a store whose only licence has this status.
type storeWithStatus string

func (status storeWithStatus) Ask(_ context.Context, q query.Query) query.Answer {
	return query.Answer{
		Outcome: query.Answered,
		Status:  string(status),
		Match:   query.Same,
		Found:   []query.SearchResult{{Identifier: "ID"}},
		Fields:  map[string]string{dialect.FieldIdentifier: "ID", dialect.FieldHolderName: "甲"},
		File:    []byte(q.Format + " " + q.Until.String()),
	}
}

// The client queries the node's own sharing interface in both dialects, and every status survives
// the trip. The client's token is T0, and the fake store's copy contains the requested format and
// expiry time.
func TestRoundTrip(t *testing.T) {
	key, _ := sm2sig.Generate(rand.Reader)
	for _, name := range []string{"gbt36906", "certshare"} {
		for status := range dialect.MatchResultsByStatus {
			s := newClientForStore(t, name, sharing.New(sharing.Config{
				Sender:       storeWithStatus(status),
				Authenticate: func(token string) (sharing.Client, bool) { return sharing.Client{}, token == "T0" },
				Settings:     config.Sharing{PublicKey: config.RecipientKey(hex.EncodeToString(key.Public().Point()))},
			}).ServeHTTP)
			s.decryptionKey = key
			want := map[query.Operation]string{
				query.OpStatus: "answered " + status,
				query.OpInfo:   "answered " + status,
				query.OpCopy:   "not-allowed not-in-force " + status,
			}
			if status == "active" {
				want[query.OpSearch] = "answered"
				want[query.OpCompare] = "answered same active"
				want[query.OpCopy] = "answered pdf 2027-01-15T08:00:00Z"
			}

			for op := range want {
				a := s.Ask(t.Context(), newQuery(op))
				if got := summarize(a); got != want[op] {
					t.Errorf("%s %s: %q, want %q", name, op, got, want[op])
				}

				if a.Status == query.StatusActive && a.Fields == nil {
					t.Errorf("%s %s: active without the fields that may contradict it", name, op)
				}
			}
		}
	}
}

// Each case is a store's HTTP response to a query about the licence "ID" of the holder 甲 with the
// number 99. ZZBS is the identifier, ZZBFRQ the date of issue, xm the name, and czztdm the number.
// want lists the non-empty values among the answer's outcome, reason, match, status and date of
// issue.
func TestOddAndHostileStores(t *testing.T) {
	const (
		bad      = "not-provided bad-store-answer"
		tryLater = "try-later store-unavailable"
		denied   = "not-provided store-refused"
	)
	successBody := func(data string) string { return `{"head":{"status":0},"data":` + data + `}` }
	for _, c := range []struct {
		dialect    string
		op         query.Operation
		status     int
		body, want string
	}{
		{"gbt36906", query.OpInfo, 200, "<html>", bad},
		{"gbt36906", query.OpInfo, 200, "", tryLater},
		{"gbt36906", query.OpInfo, 502, "<html>", tryLater},
		{"gbt36906", query.OpInfo, 404, "", tryLater},
		{"gbt36906", query.OpInfo, 403, "", tryLater},
		{"gbt36906", query.OpInfo, 200, `{"head":{"status":"1","message":"accessToken已过期"}}`, tryLater},
		{"gbt36906", query.OpInfo, 307, "", tryLater},
		{"gbt36906", query.OpInfo, 200, `{"head":{"status":"1","message":"3"}}`, "not-found"},
		{"gbt36906", query.OpInfo, 200, `{"head":{"status":"1","message":"2"}}`, tryLater},
		{"gbt36906", query.OpInfo, 200, `{"head":{"status":"1","message":"未获得授权"}}`, tryLater},
		{"gbt36906", query.OpInfo, 200, `{"head":{"status":"1","message":"缺少事项编码"}}`, denied},
		{"gbt36906", query.OpInfo, 200, successBody(`{"certificateData":{"ZZBS":"OTHER"}}`), bad},
		{
			"gbt36906",
			query.OpInfo,
			200,
			successBody(`{"certificateData":{"ZZBS":"ID","ZZBFRQ":1801324800000}}`),
			"answered 2027-01-31",
		},
		{"gbt36906", query.OpCompare, 200, `{"data":{"result":"0"}}`, bad},
		{"gbt36906", query.OpCompare, 200, successBody(`{}`), bad},
		{"gbt36906", query.OpCompare, 200, successBody(`{"result":6}`), "answered different"},
		{"gbt36906", query.OpCompare, 200, successBody(`{"result":0}`) + strings.Repeat(" ", maxResponseBytes), bad},
		{"gbt36906", query.OpSearch, 200, successBody(`null`), bad},
		{"gbt36906", query.OpSearch, 200, successBody(`[]`), "not-found"},
		{"gbt36906", query.OpSearch, 200, successBody(`{"ZZBS":"ID"}`), "answered"},
		{"gbt36906", query.OpCopy, 200, successBody(`{"certificateIdentifier":"OTHER","content":"AAAA"}`), bad},
		{"gbt36906", query.OpCopy, 200, successBody(`{"content":"https://elsewhere.example"}`), bad},
		{"certshare", query.OpInfo, 200, `{"head":{"status":11}}`, tryLater},
		{"certshare", query.OpInfo, 200, successBody(`{"certData":"04AB"}`), bad},
		{"certshare", query.OpSearch, 200, successBody(`{"certData":[{"zzbs":"ID","czztdm":"997"}]}`), bad},
		{"certshare", query.OpSearch, 200, successBody(`{"certData":[{"zzbs":"ID","czztdm":"77^99"}]}`), "answered"},
		{"certshare", query.OpSearch, 200, successBody(`{"certData":[{"zzbs":"ID","czztdm":"77"}]}`), bad},
		{"certshare", query.OpCompare, 200, successBody(`{"certData":{"zzbs":"ID","xm":"甲"}}`), "answered same active"},
		{
			"certshare",
			query.OpCompare,
			200,
			successBody(`{"certData":{"zzbs":"ID","xm":"乙"}}`),
			"answered different active",
		},
		{"certshare", query.OpCompare, 200, successBody(`{"certData":{"zzbs":"ID"}}`), "answered cannot-tell active"},
	} {
		s := newClientForStore(t, c.dialect, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})

		if got := summarize(s.Ask(t.Context(), newQuery(c.op))); got != c.want {
			t.Errorf("%s %s, %d %.90s: %q, want %q", c.dialect, c.op, c.status, c.body, got, c.want)
		}
	}
}

func TestCancelledCallOfAHangingStoreMeansTryLater(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	s := newClientForStore(t, "gbt36906", func(http.ResponseWriter, *http.Request) {
		giveUp()
		<-t.Context().Done()
	})

	if a := s.Ask(ctx, newQuery(query.OpInfo)); a.Outcome != query.TryLater {
		t.Errorf("Ask() = %+v, want try-later", a)
	}
}
