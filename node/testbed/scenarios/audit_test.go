//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"encoding/json"
	"image"
	"image/jpeg"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The key server has a real socket, so the test runs on the real clock.
func TestAuditLogWithAKeyServer(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	keyServer := keyservertest.Start(t)
	keyFile := filepath.Join(t.TempDir(), "audit.pem")
	key, file := keyServer.GenerateKey(keyclient.RoleAudit)
	reader, _ := keyServer.GenerateKey(keyclient.RoleAuditReader)
	check(os.WriteFile(keyFile, file, 0o600))
	audited := func(c *config.Config) {
		c.Keys.Server = keyServer.Socket
		c.Keys.AuditFile = keyFile
		c.Audit = config.Audit{MinFreeMiB: 1, Readers: []string{string(trusttest.Must(reader.Public().MarshalText()))}}
	}

	f := nodetest.StartForTest(t, ctx, nodetest.Plan{
		EnableQueries: true,
		Clusters: []nodetest.ClusterPlan{
			{Province: home, StoreDialect: "gbt36906", Configure: audited},
			{Province: elsewhere},
		},
	})
	n := f.Clusters[0].Nodes[0]
	abroad := f.Clusters[1].Nodes[0]
	token := f.Requesters[home].Token
	check(f.PublishAll(ctx))
	check(f.WaitForLists(ctx, n))
	check(f.WaitForLists(ctx, abroad))
	const (
		name   = "示例甲"
		number = "990000199001010017"
	)
	id, _, err := f.Stores[home].Issue(name, number)
	check(err)
	post := func(path, token, body string) {
		r := trusttest.Must(http.NewRequestWithContext(
			ctx,
			http.MethodPost,
			"http://"+n.APIAddress()+path,
			strings.NewReader(body),
		))
		r.Header.Set("Authorization", "Bearer "+token)
		check(trusttest.Must(n.HTTP.Do(r)).Body.Close())
	}

	loginFile := filepath.Join(t.TempDir(), "li.pem")
	certificate := trusttest.Must(login.CreateCertificate(loginFile, "li", 1, nodetest.Protector))
	signer := trusttest.Must(login.LoadSigner(loginFile, home, nodetest.Protector))
	digest := certificate.Digest().String()
	var nonces api.Challenge
	check(json.Unmarshal(trusttest.Must(n.Client.FetchRaw(ctx, "/v1/session/challenge")), &nonces))
	signed := func(path, signed, sent string) string {
		r := trusttest.Must(http.NewRequestWithContext(
			ctx,
			http.MethodPost,
			"http://"+n.APIAddress()+path,
			strings.NewReader(sent),
		))
		check(signer.Sign(r, []byte(signed), nonces.Challenge, time.Now()))
		resp := trusttest.Must(n.HTTP.Do(r))
		defer resp.Body.Close()

		return string(trusttest.Must(io.ReadAll(resp.Body)))
	}

	signed("/v1/session", "", "")
	requester := trusttest.Must(trusttest.Must(access.OpenTokens(n.Settings.DraftFile)).Principal(token))
	requester.Name = "li"
	check(n.Enrol(requester, certificate))
	signed("/v1/session", "", "")
	search := `{"data":{"certificateHolderCode":"` + number + `","certificateTypeCode":"` +
		strings.Split(id, ".")[5] + `"}}`
	for covered, want := range map[string]string{
		search: "does not allow this authority",
		"{}":   "the body does not match",
	} {
		if got := signed("/license/national/query", covered, search); !strings.Contains(got, want) {
			t.Errorf("GB/T 36906 with a signature of %s = %s, want %s", covered, got, want)
		}
	}

	trusttest.Must(abroad.Client.Query(ctx, f.Requesters[elsewhere].Token, api.Query{
		Operation:  query.OpStatus,
		Identifier: id,
	}))
	keyServer.Stop()
	trusttest.Must(n.Client.Query(ctx, token, api.Query{Operation: query.OpConsent, Identifier: id, Purpose: "示例事项"}))
	trusttest.Must(n.Client.CheckIdentity(ctx, token, api.IdentityCheck{
		Province: home,
		Name:     name,
		Number:   number,
		Purpose:  "示例事项",
	}))
	post("/license/national/query?token="+token, "",
		`{"data":{"certificateHolderCode":"`+number+`","certificateTypeCode":"11100000000013127D001"}}`)
	post("/v1/session", f.Stores[home].HoldersToken, "")
	post("/v1/session", "wrong", "")
	var frame strings.Builder
	check(jpeg.Encode(&frame, image.NewGray(image.Rect(0, 0, 64, 64)), nil))
	post("/v1/verify/frame", "", frame.String())
	post("/v1/verify/frame", "", "no picture")
	warnings := trusttest.Must(n.Client.Node(ctx)).Warnings
	if !strings.Contains(strings.Join(warnings, "\n"), "audit log cannot be signed") {
		t.Errorf("warnings without the key server = %q", warnings)
	}

	keyServer.Restart()
	check(n.Stop())

	cfg := trusttest.Must(config.Load(n.ConfigFile))
	export := func() (r *auditlog.Report, text string) {
		r, _, err := auditlog.Export(
			trusttest.Must(server.AuditVerifyConfig(cfg, []*sm2sig.PublicKey{key.Public()})),
			[]*sm2sig.PrivateKey{reader},
			func(r *auditlog.ExportedEntry) error {
				text += strings.Join(append([]string{r.Entry.Action, r.Entry.Who, r.Entry.Outcome}, r.Entry.About...),
					";") +
					"\n"
				return nil
			},
		)

		check(err)
		return r, text
	}

	r, text := export()
	for _, want := range []string{
		"start;.*configuration:" + sm3.Sum(trusttest.Must(os.ReadFile(n.ConfigFile))).String(),
		"access;.*granted:",
		"stop;",
		"POST /v1/trust-lists;;200;document:",
		"query;330000;answered;.*" + id,
		"POST /v1/queries;[^;]+;begun;.*" + id,
		"POST /v1/queries;[^;]+;answered;.*" + id,
		"POST /v1/identity-checks;[^;]+;answered;.*holder:" + number,
		"sharing;[^;]+;.*holder:" + number,
		"POST /v1/session;[^;]+;200",
		"POST /v1/session;;401",
		"POST /v1/session;;401;claimed:" + digest,
		"access;.*granted:li,.*certificate:" + digest,
		"POST /v1/session;li;200;certificate:" + digest,
		"sharing;li;not-allowed;certificate:" + digest,
	} {
		if !r.IsProven() || strings.Contains(text, token) || !regexp.MustCompile("(?m)^"+want).MatchString(text) {
			t.Fatalf("report %+v, want a proven log with %s and without tokens:\n%s", r, want, text)
		}
	}

	if !strings.Contains(text, "/frame;;400") || strings.Contains(text, "/frame;;200") {
		t.Errorf("the log has\n%s\nwant only the refused frame of a camera", text)
	}

	settings := cfg.AuditSettings()
	stored := trusttest.Must(os.ReadFile(filepath.Join(settings.Dir, "000000000001.log")))
	for _, personal := range []string{name, number, id, "示例事项", "127.0.0.1"} {
		if bytes.Contains(stored, []byte(personal)) ||
			bytes.Contains(stored, []byte(sm3.Sum([]byte(personal)).String())) {
			t.Errorf("the segment reveals %s", personal)
		}
	}

	check(os.RemoveAll(settings.Dir))
	check(os.Remove(settings.Checkpoint))
	check(n.Start())
	check(n.Stop())
	if r, _ := export(); len(r.Findings) != 1 || r.Findings[0].Code != auditlog.EndTruncated || r.Unsigned != nil {
		t.Errorf("after deleting everything and restarting: %+v, want a signed end-truncated", r)
	}
}
