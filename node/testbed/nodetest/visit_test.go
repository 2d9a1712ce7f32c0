//go:build integration || e2e

package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/nodetest/search"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	askingProvince trust.Province = "310000"
	relayProvince  trust.Province = "330000"
	home           trust.Province = "440000"

	holderName   = "欧阳示例甲"
	holderNumber = "990000198711230466" // not that of the examples, which are part of the program
	purpose      = "申请某种疾病的医疗救助"
	clerk        = "三号窗口的司马示例"
	ground       = "姓名中有一个错别字"

	// The county 9999 does not exist.
	visitorNumber  = "449999198711230468" // from 广东
	strangerNumber = "339999198711230462" // from 浙江
)

// privacyScenario checks docs/secure/privacy.md. 上海 asks 广东. 浙江 relays everyone's lists and logs.
type privacyScenario struct {
	visit
	federation *nodetest.Federation
	dir        string // has the data and logs of all nodes
}

// startCounterRelayAndHome starts three provinces. Their nodes are processes unless program is empty.
func startCounterRelayAndHome(t *testing.T, ctx context.Context, program string) privacyScenario {
	dir := t.TempDir()
	logFile := must(os.Create(filepath.Join(dir, "log")))
	t.Cleanup(func() { _ = logFile.Close() })

	log := slog.New(slog.NewJSONHandler(logFile, &slog.HandlerOptions{Level: slog.LevelDebug}))
	enableDebugLog := func(c *config.Config) { c.Log.Level = "debug" }
	rightToSearch := config.QueryPermission{
		Province:   string(askingProvince),
		Authority:  "*",
		Operations: []string{"search"},
		Law:        "test",
	}
	f := nodetest.StartReady(t, ctx, nodetest.Plan{
		Dir:           dir,
		Binary:        program,
		EnableQueries: true,
		Logger:        log,
		Clusters: []nodetest.ClusterPlan{
			{
				Province: askingProvince,
				Configure: func(c *config.Config) {
					enableDebugLog(c)
					c.Services.Rights = append(c.Services.Rights, rightToSearch)
					c.API.Sharing.HolderProvinces = map[string][]string{string(home): {nodetest.LicenceType}}
				},
			},
			{Province: relayProvince, LiveCodes: true, Configure: enableDebugLog},
			{
				Province:     home,
				StoreDialect: "certshare",
				LiveCodes:    true,
				Configure: func(c *config.Config) {
					enableDebugLog(c)
					c.Services.Rights = append(c.Services.Rights, rightToSearch)
					c.Services.Codes = []config.CodeDisclosurePolicy{
						{Pattern: "app", HolderCode: []string{"info"}},
						{Pattern: "bare"},
					}
					for i := range c.Services.Codes {
						c.Services.Codes[i].Fields = []string{
							"certificateHolderName", "certificateHolderCode", query.PhotoField,
						}
					}
				},
			},
		},
	})

	nodes := f.Nodes()
	v := visit{
		T:         t,
		ctx:       ctx,
		counter:   nodes[0],
		relay:     nodes[1],
		home:      nodes[2],
		requester: f.Requesters[askingProvince],
		store:     f.Stores[home],
	}

	return privacyScenario{visit: v, federation: f, dir: dir}
}

// useEveryServiceForOneHolder returns the personal data that the requests and responses contained.
func (v visit) useEveryServiceForOneHolder() []string {
	id, original, err := v.store.Issue(holderName, holderNumber)
	v.must(err)
	v.waitFor("the counter has the subject key", func() bool {
		request := verdict.Request{Credential: string(original)}
		return must(v.counter.Client.Verify(v.ctx, request)).Result == verdict.Valid
	})

	copied, code := v.copyWithConsent(id)
	v.useOtherServices(id)
	scans := &liveCodeVisit{visit: v, id: id}
	scans.testEveryEndpoint()
	v.revokeAndWait(id, copied.File)
	scans.assertVerdict(v.requester.Token, scans.newCodeRequest(appCode), "invalid home credential-revoked")

	serial := strings.Split(id, ".")[7]
	return append(
		scans.secrets, holderName, holderNumber, purpose, clerk, ground, id, serial, code, string(copied.File[100:130]),
		scans.photo[200:240],
	)
}

// searchWithoutProvince searches for two holders as existing clients do, and returns their personal
// data. The settings list only 广东, so 浙江 must not hear of its own holder.
func (v visit) searchWithoutProvince() []string {
	id, _, err := v.store.Issue(holderName, visitorNumber)
	v.must(err)
	v.assertSearchResponse(holderName, visitorNumber, "", id)
	v.assertSearchResponse(holderName, strangerNumber, "", "[no-store]")
	return []string{id, visitorNumber, strangerNumber}
}

// searchByHolder returns the response to a search in GB/T 36906. province may be empty.
func (v visit) searchByHolder(name, number string, province trust.Province) string {
	v.Helper()
	request := must(json.Marshal(map[string]any{"data": map[string]string{
		"certificateHolder":     name,
		"certificateHolderCode": number,
		"certificateTypeCode":   nodetest.LicenceType,
		"useCause":              purpose,
		"province":              string(province),
	}}))
	return string(v.sendHTTP(v.counter, "POST", "/license/national/query", v.requester.Token, string(request)))
}

func (v visit) assertSearchResponse(name, number string, province trust.Province, want string) {
	v.Helper()
	if got := v.searchByHolder(name, number, province); !strings.Contains(got, want) {
		v.Fatalf("a search with the province %q = %s, want %s", province, got, want)
	}
}

func (v privacyScenario) assertNotInMetrics(personalData []string) {
	secrets := search.ForTexts(personalData...)
	for _, n := range v.federation.Nodes() {
		if found := secrets.InBytes(v.sendHTTP(n, "GET", "/metrics", "", "")); found != nil {
			v.Errorf("the metrics of %s contain %q", n.Name, found)
		}
	}
}

func (v visit) assertOnlyHomeWasQueried() {
	sent := string(v.sendHTTP(v.counter, "GET", "/metrics", "", ""))
	if !strings.Contains(sent, `"sent",province="440000"`) {
		v.Error("the metrics show no queries to 广东")
	}

	if strings.Contains(sent, `"sent",province="330000"`) {
		v.Error("the metrics show queries to 浙江, whose codes only look like those of 广东")
	}
}

// stopAndAssertOnlyPurposeOnDisk allows the purpose only in the home province's usage records.
func (v privacyScenario) stopAndAssertOnlyPurposeOnDisk(personalData []string) {
	secrets := search.ForTexts(personalData...)
	v.must(v.federation.Close())
	records := filepath.Join(v.home.DataDir(), "records")
	for path, found := range secrets.InDir(v.T, v.dir) {
		// the record of a query must state its purpose
		if filepath.Dir(path) != records || !slices.Equal(found, []string{purpose}) {
			v.Errorf("%s contains %q", path, found)
		}
	}

	if len(search.ForTexts(v.requester.Code).InDir(v.T, records)) == 0 {
		v.Error("the search does not find the requester in the usage records")
	}

	if len(search.ForTexts(purpose).InDir(v.T, records)) == 0 {
		v.Error("the search does not find the purpose in the usage records")
	}
}

// A visit uses every service once.
type visit struct {
	*testing.T
	ctx                  context.Context
	counter, relay, home *nodetest.Node
	requester            nodetest.Requester
	store                *nodetest.Store
}

func (v visit) must(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

func (v visit) waitFor(what string, done func() bool) {
	v.Helper()
	v.must(nodetest.WaitFor(v.ctx, what, func() (bool, error) { return done(), nil }))
}

func (v visit) assertQueryOutcome(q api.Query, want query.Outcome) api.Answer {
	v.Helper()
	q.Province = home
	q.Purpose = purpose
	q.Clerk = clerk
	a, err := v.counter.Client.Query(v.ctx, v.requester.Token, q)
	if err != nil || a.Outcome != want {
		v.Fatalf("%s = %s %s, %v, want %s", q.Operation, a.Outcome, a.Reason, err, want)
	}

	return a
}

func (v visit) sendHTTP(n *nodetest.Node, method, path, token, body string) []byte {
	v.Helper()
	r := must(http.NewRequestWithContext(v.ctx, method, n.Client.BaseURL()+path, strings.NewReader(body)))
	r.Close = true
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}

	response := must(n.HTTP.Do(r))
	defer response.Body.Close()

	data := must(io.ReadAll(response.Body))
	if response.StatusCode >= 300 {
		v.Fatalf("%s %s = %s %s", method, path, response.Status, data)
	}

	return data
}

func (v visit) copyWithConsent(id string) (copied api.Answer, code string) {
	q := api.Query{Operation: query.OpConsent, Identifier: id}
	q.Consent.ID = v.assertQueryOutcome(q, query.Answered).Consent.ID
	v.must(v.home.Client.DecideConsent(v.ctx, v.store.HoldersToken, q.Consent.ID, api.ConsentDecision{Granted: true}))
	q = api.Query{
		Operation:  query.OpCopy,
		Identifier: id,
		HolderCode: v.assertQueryOutcome(q, query.Answered).Consent.Grants[0].HolderCode,
	}
	copied = v.assertQueryOutcome(q, query.Answered)
	v.assertQueryOutcome(q, query.NotAllowed)
	return copied, q.HolderCode
}

func (v visit) useOtherServices(id string) {
	newHolderCode := func() string {
		r := api.HolderCodeRequest{
			Identifier: id,
			Province:   askingProvince,
			Authority:  v.requester.Code,
			Purpose:    purpose,
		}
		return must(v.home.Client.HolderCode(v.ctx, v.store.HoldersToken, r)).HolderCode
	}

	v.assertQueryOutcome(api.Query{Operation: query.OpInfo, Identifier: id, HolderCode: newHolderCode()},
		query.Answered)
	comparison := api.Query{Operation: query.OpCompare, Identifier: id, Holder: api.Holder{Name: new(holderName)}}
	v.assertQueryOutcome(comparison, query.Answered)
	for want, h := range map[query.Match][2]string{
		query.Same:      {holderName, holderNumber},
		query.Different: {clerk, holderNumber},
		query.NoRecord:  {holderName, "990000199001010025"},
	} {
		check := api.IdentityCheck{Province: home, Name: h[0], Number: h[1], Purpose: purpose}
		if a := must(v.counter.Client.CheckIdentity(v.ctx, v.requester.Token, check)); a.Match != want {
			v.Fatalf("the identity check = %+v, want %s", a, want)
		}
	}

	request := fmt.Sprintf(`{"data":{"certificateIdentifier":%q,"certificateCopyCause":%q,"authCode":%q}}`,
		id, purpose, newHolderCode())
	var link struct{ Data struct{ Content string } }
	v.must(json.Unmarshal(
		v.sendHTTP(v.counter, "POST", "/license/national/getdownloadurl", v.requester.Token, request),
		&link,
	))
	file := v.sendHTTP(v.counter, "GET", must(url.Parse(link.Data.Content)).RequestURI(), "", "")
	if search.ForTexts(holderName).InBytes(file) == nil {
		v.Fatalf("the download is %.200q, want the copy", file)
	}

	v.sendHTTP(v.counter, "POST", "/CertShare/queryCertInfo", v.requester.Token, request[:len(request)-3])

	var objection struct{ ID, State string }
	request = fmt.Sprintf(`{"identifier":%q,"item":"certificateHolderName","ground":%q}`, id, ground)
	v.must(json.Unmarshal(v.sendHTTP(v.counter, "POST", "/v1/objections", v.requester.Token, request), &objection))
	path := "/v1/objections/" + objection.ID
	v.waitFor("the objection is filed", func() bool {
		v.must(json.Unmarshal(v.sendHTTP(v.counter, "GET", path, v.requester.Token, ""), &objection))
		return objection.State == "filed"
	})

	v.sendHTTP(v.home, "POST", path+"/steps", v.store.Authority.Token,
		fmt.Sprintf(`{"state":"accepted","note":%q}`, holderName))
	v.sendHTTP(v.counter, "GET", path, v.requester.Token, "")
}

// revokeAndWait returns when the revocation has reached both other provinces.
func (v visit) revokeAndWait(id string, copied []byte) {
	a := v.store.Authority
	must(v.home.Client.PushEvents(v.ctx, a.Token, api.Events{
		Authority: a.Code,
		Events:    []api.Event{{Identifier: id, Status: "revoked"}},
	}))
	v.waitFor("the copy is invalid", func() bool {
		request := verdict.Request{Credential: string(copied)}
		return must(v.counter.Client.Verify(v.ctx, request)).Result == verdict.Invalid
	})

	seen, _, err := v.counter.ProvinceState(v.ctx, home)
	v.must(err)
	v.waitFor("the relay has the log", func() bool {
		relayed, _, _ := v.relay.ProvinceState(v.ctx, home)
		return relayed.Sequence >= seen.Sequence
	})
}

func must[T any](v T, err error) T { return trusttest.Must(v, err) }
