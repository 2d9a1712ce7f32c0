//go:build integration

package scenarios_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/nodetest/search"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A live code must reach only its own province's store, even if it is entered in the wrong field
// and another province registers the widest possible pattern. It must not appear in any response,
// data directory, log or audit log.
func TestStrayCodes(t *testing.T) {
	t.Parallel()

	// The site has a real socket, because a request for it would not use the nodes' network.
	site := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("the code's address was opened")
	}))

	defer site.Close()

	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		const (
			counter = trust.Province("440000")
			secret  = "5EC7E7A0B1C2D3E4"
			number  = "904417260538"
		)
		network := memnet.New()
		var mu sync.Mutex
		received := map[trust.Province][]string{}
		startResolver := func(code trust.Province, p pattern.Pattern) *nodetest.Resolver {
			r := &nodetest.Resolver{
				Province: code,
				Pattern:  p,
				OnResolve: func(in adapter.ResolveRequest) string {
					mu.Lock()
					defer mu.Unlock()

					received[code] = append(received[code], string(in.Code))
					return "1"
				},
			}

			if err := r.Start(network, t.TempDir()); err != nil {
				t.Fatal(err)
			}

			t.Cleanup(r.Close)
			return r
		}

		code := site.URL + "/" + secret
		owner := startResolver(home, pattern.Pattern{
			ID:        "app",
			Name:      "应用码",
			Start:     site.URL + "/",
			MinLength: 30,
			MaxLength: len(code),
			Alphabet:  pattern.Hex,
			Kind:      pattern.Live,
		})
		rival := startResolver(elsewhere, pattern.Pattern{
			ID:        "any",
			Name:      "号码",
			MinLength: 12,
			MaxLength: pattern.MaxBareCodeBytes,
			Alphabet:  pattern.Text,
			Kind:      pattern.Live,
		})

		logs := trusttest.Must(os.Create(filepath.Join(t.TempDir(), "log")))
		reader := trusttest.NewKey()
		defer logs.Close()

		plan := nodetest.Plan{
			Network:       network,
			EnableQueries: true,
			Logger:        slog.New(slog.NewJSONHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug})),
		}
		for _, r := range []*nodetest.Resolver{{Province: counter}, owner, rival} {
			plan.Clusters = append(plan.Clusters, nodetest.ClusterPlan{
				Province:      r.Province,
				HasSubjectKey: true,
				Configure: func(c *config.Config) {
					c.Keys.AuditFile = c.Keys.OperatorFile
					c.Audit = config.Audit{
						MinFreeMiB: 1,
						Readers:    []string{string(trusttest.Must(reader.Public().MarshalText()))},
					}
					if r.OnResolve != nil {
						r.Configure(c)
					}
				},
			})
		}

		f := nodetest.StartForTest(t, ctx, plan)
		if err := f.PublishAll(ctx); err != nil {
			t.Fatal(err)
		}

		if err := f.PublishResolvers(ctx, owner, rival); err != nil {
			t.Fatal(err)
		}

		secrets := search.ForTexts(secret, code, number)
		sendAndAssertNoLeak := func(n *nodetest.Node, method, path string, body any) string {
			text, ok := body.(string)
			if !ok {
				text = string(trusttest.Must(json.Marshal(body)))
			}

			r := trusttest.Must(
				http.NewRequestWithContext(ctx, method, n.Client.BaseURL()+path, strings.NewReader(text)),
			)
			r.Header.Set("Content-Type", map[bool]string{true: "application/x-ndjson", false: "application/json"}[ok])
			r.Header.Set("Authorization", "Bearer "+f.Requesters[counter].Token)
			response := trusttest.Must(n.HTTP.Do(r))
			defer response.Body.Close()

			answer := trusttest.Must(io.ReadAll(response.Body))
			if found := secrets.InBytes(answer); found != nil {
				t.Errorf("the response to %s %s repeats %q: %s", path, text, found, answer)
			}

			return string(answer)
		}

		type object = map[string]any
		assertPostResponse := func(path string, body any, want string) {
			t.Helper()
			if got := sendAndAssertNoLeak(f.Nodes()[0], http.MethodPost, path, body); !strings.Contains(got, want) {
				t.Errorf("POST %s %v = %s, want %s", path, body, got, want)
			}
		}

		assertPostResponse("/v1/verify", object{"credential": code, "purpose": "办事"}, `"result":"valid"`)
		assertPostResponse("/v1/verify/receipt", object{"credential": number, "purpose": "办事", "province": elsewhere},
			`"result":"valid"`)
		assertPostResponse("/v1/verify/batch", fmt.Sprintf("{\"credential\":%q}\n", code), "code-needs-home")
		for _, field := range []string{
			"purpose", "clerk", "matter", "matterName", "case", "holderName", "holderNumber",
		} {
			assertPostResponse("/v1/verify", object{
				"credential": number,
				"purpose":    "办事",
				"province":   elsewhere,
				field:        "甲" + strings.ToUpper(code),
			}, "live code")
		}

		for _, field := range []string{
			"type", "numberType", "province", "pattern", "as", "consistency", "validAt", code,
		} {
			assertPostResponse("/v1/verify", object{
				"credential": "111122223333",
				"purpose":    "办事",
				"province":   counter,
				field:        code,
			}, "")
		}

		for text, want := range map[string]string{
			code + "0":            "code-not-served",
			code + code:           "several-credentials",
			number + code:         "several-credentials",
			number + number:       "several-credentials",
			strings.ToUpper(code): "not-a-credential",
			"HT1:" + secret:       "not-read",
		} {
			assertPostResponse("/v1/verify", object{"credential": text, "purpose": "办事"}, want)
			assertPostResponse("/CertShare/queryCertInfoByQRcode",
				object{"data": object{"qrcode": text, "useCause": "办事"}}, "")
		}

		policeConfig := trusttest.AuthorityConfig{ID: "police", Types: []string{"licence"}}
		signed, _ := f.Provinces[home].AddAuthority(policeConfig).Issue()
		assertPostResponse("/CertShare/queryCertInfoByQRcode",
			object{"data": object{"qrcode": signed, "useCause": "办事"}}, "is not a registered provincial code")
		for field, value := range map[string]any{
			"purpose":     code,
			"clerk":       code,
			"case":        code,
			"matter":      object{"name": code},
			"identifier":  code,
			"localNumber": code,
			"holderCode":  code,
			"holder":      object{"name": code, "number": code},
		} {
			q := object{
				"operation":  "compare",
				"province":   elsewhere,
				"purpose":    "办事",
				"identifier": strayLicence,
				field:        value,
			}
			if field == "localNumber" {
				q["identifier"] = identifier.LocalName(
					nodetest.LicenceType,
					trusttest.AuthorityCode(elsewhere, 1),
					code,
				)
				delete(q, field)
			}

			assertPostResponse("/v1/queries", q, "stray-code")
		}

		assertPostResponse("/v1/queries", object{
			"operation":  "info",
			"province":   home,
			"purpose":    number,
			"identifier": strayLicence,
		}, "stray-code")
		assertPostResponse("/v1/objections", object{
			"identifier": strayLicence,
			"item":       "certificateHolderName",
			"ground":     code,
		}, "live code")
		sendAndAssertNoLeak(f.Nodes()[0], http.MethodGet, "/v1/objections/"+url.PathEscape(code), "")

		mu.Lock()
		if len(received) != 2 {
			t.Errorf("stores that received a code = %d, want 2", len(received))
		}

		if !slices.Equal(received[home], []string{code}) {
			t.Errorf("the store of %s received %q, want its own code once", home, received[home])
		}

		if !slices.Equal(received[elsewhere], []string{number}) {
			t.Errorf("the store of %s received %q, want its own code once", elsewhere, received[elsewhere])
		}

		mu.Unlock()
		audit := ""
		for _, n := range f.Nodes() {
			sendAndAssertNoLeak(n, http.MethodGet, "/metrics", "")
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}

			key := f.Provinces[trust.Province(n.Config.Province)].OperatorKey().Public()
			verifyCfg := trusttest.Must(server.AuditVerifyConfig(
				trusttest.Must(config.Load(n.ConfigFile)),
				[]*sm2sig.PublicKey{key},
			))
			readers := []*sm2sig.PrivateKey{reader}
			_, _, err := auditlog.Export(verifyCfg, readers, func(r *auditlog.ExportedEntry) error {
				audit += fmt.Sprintln(r.Entry)
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}

			for path, found := range secrets.InDir(t, n.DataDir()) {
				t.Errorf("%s contains %q", path, found)
			}
		}

		found := secrets.InBytes([]byte(audit))
		if found != nil {
			t.Errorf("the audit logs contain %q:\n%s", found, audit)
		}

		if !strings.Contains(audit, "purpose:(withheld)") {
			t.Errorf("the audit logs have no withheld purpose:\n%s", audit)
		}

		if !strings.Contains(audit, "purpose:办事") {
			t.Errorf("the audit logs are missing the ordinary purpose:\n%s", audit)
		}

		if found := secrets.InBytes(trusttest.Must(os.ReadFile(logs.Name()))); found != nil {
			t.Errorf("the log contains %q", found)
		}
	})
}

const strayLicence = "1.2.156.3005.2.11100000MB03271699001.114400000000000194.20260003.001.B"
