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

// The audit log records sign-ins, queries and administration, even while the key server that signs
// it is down. It stores no token or readable personal data, and its deletion is detected. The key
// server has a real socket, so the test runs on the real clock.
func TestAuditLogWithAKeyServer(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	keyServer := keyservertest.Start(t)
	keyFile := filepath.Join(t.TempDir(), "audit.pem")
	key, file := keyServer.GenerateKey(keyclient.RoleAudit)
	reader, _ := keyServer.GenerateKey(keyclient.RoleAuditReader)
	must(os.WriteFile(keyFile, file, 0o600))
	enableAudit := func(c *config.Config) {
		c.Keys.Server = keyServer.Socket
		c.Keys.AuditFile = keyFile
		c.Audit = config.Audit{MinFreeMiB: 1, Readers: []string{string(trusttest.Must(reader.Public().MarshalText()))}}
	}

	f := nodetest.StartForTest(t, ctx, nodetest.Plan{
		EnableQueries: true,
		Clusters: []nodetest.ClusterPlan{
			{Province: home, StoreDialect: "gbt36906", Configure: enableAudit},
			{Province: elsewhere},
		},
	})
	n := f.Clusters[0].Nodes[0]
	otherNode := f.Clusters[1].Nodes[0]
	token := f.Requesters[home].Token
	must(f.PublishAll(ctx))
	must(f.WaitForLists(ctx, n))
	must(f.WaitForLists(ctx, otherNode))
	const (
		name   = "示例甲"
		number = "990000199001010017"
	)
	id, _, err := f.Stores[home].Issue(name, number)
	must(err)
	post := func(path, token, body string) {
		r := trusttest.Must(http.NewRequestWithContext(
			ctx,
			http.MethodPost,
			"http://"+n.APIAddress()+path,
			strings.NewReader(body),
		))
		r.Header.Set("Authorization", "Bearer "+token)
		must(trusttest.Must(n.HTTP.Do(r)).Body.Close())
	}

	loginFile := filepath.Join(t.TempDir(), "li.pem")
	certificate := trusttest.Must(login.CreateCertificate(loginFile, "li", 1, nodetest.Protector))
	signer := trusttest.Must(login.LoadSigner(loginFile, home, nodetest.Protector))
	digest := certificate.Digest().String()
	var nonces api.Challenge
	must(json.Unmarshal(trusttest.Must(n.Client.FetchRaw(ctx, "/v1/session/challenge")), &nonces))
	postSignedBody := func(path, signed, sent string) string {
		r := trusttest.Must(http.NewRequestWithContext(
			ctx,
			http.MethodPost,
			"http://"+n.APIAddress()+path,
			strings.NewReader(sent),
		))
		must(signer.Sign(r, []byte(signed), nonces.Challenge, time.Now()))
		resp := trusttest.Must(n.HTTP.Do(r))
		defer resp.Body.Close()

		return string(trusttest.Must(io.ReadAll(resp.Body)))
	}

	postSignedBody("/v1/session", "", "")
	requester := trusttest.Must(trusttest.Must(access.OpenTokens(n.Settings.DraftFile)).Principal(token))
	requester.Name = "li"
	must(n.EnrolCertificate(requester, certificate))
	postSignedBody("/v1/session", "", "")
	search := `{"data":{"certificateHolderCode":"` + number + `","certificateTypeCode":"` +
		strings.Split(id, ".")[5] + `"}}`
	for covered, want := range map[string]string{
		search: "does not allow this authority",
		"{}":   "the body does not match",
	} {
		if got := postSignedBody("/license/national/query", covered, search); !strings.Contains(got, want) {
			t.Errorf("GB/T 36906 with a signature of %s = %s, want %s", covered, got, want)
		}
	}

	trusttest.Must(otherNode.Client.Query(ctx, f.Requesters[elsewhere].Token, api.Query{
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
	must(jpeg.Encode(&frame, image.NewGray(image.Rect(0, 0, 64, 64)), nil))
	post("/v1/verify/frame", "", frame.String())
	post("/v1/verify/frame", "", "no picture")
	warnings := trusttest.Must(n.Client.Node(ctx)).Warnings
	if !strings.Contains(strings.Join(warnings, "\n"), "audit log cannot be signed") {
		t.Errorf("warnings without the key server = %q", warnings)
	}

	keyServer.Restart()
	must(n.Stop())

	cfg := trusttest.Must(config.Load(n.ConfigFile))
	exportAuditLog := func() (r *auditlog.Report, text string) {
		r, _, err := auditlog.Export(
			trusttest.Must(server.AuditVerifyConfig(cfg, []*sm2sig.PublicKey{key.Public()})),
			[]*sm2sig.PrivateKey{reader},
			func(r *auditlog.ExportedEntry) error {
				fields := append([]string{r.Entry.Action, r.Entry.Who, r.Entry.Outcome}, r.Entry.About...)
				text += strings.Join(fields, ";") + "\n"
				return nil
			},
		)

		must(err)
		return r, text
	}

	r, text := exportAuditLog()
	if !r.IsProven() {
		t.Fatalf("report = %+v, want a proven log", r)
	}

	if strings.Contains(text, token) {
		t.Fatalf("the audit log contains a token:\n%s", text)
	}

	for _, want := range []string{
		"start;.*configuration:" + sm3.Sum(trusttest.Must(os.ReadFile(n.ConfigFile))).String(),
		"access;.*granted:",
		"stop;",
		"POST /v1/trust-lists;first-list;200;document:",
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
		if !regexp.MustCompile("(?m)^" + want).MatchString(text) {
			t.Fatalf("the audit log has no entry that matches %s:\n%s", want, text)
		}
	}

	if !strings.Contains(text, "/frame;;400") {
		t.Errorf("the audit log is missing the refused camera frame:\n%s", text)
	}

	if strings.Contains(text, "/frame;;200") {
		t.Errorf("the audit log has an entry for an accepted camera frame:\n%s", text)
	}

	settings := cfg.AuditSettings()
	stored := trusttest.Must(os.ReadFile(filepath.Join(settings.Dir, "000000000001.log")))
	for _, personal := range []string{name, number, id, "示例事项", "127.0.0.1"} {
		if bytes.Contains(stored, []byte(personal)) {
			t.Errorf("the segment reveals %s", personal)
		}

		if bytes.Contains(stored, []byte(sm3.Sum([]byte(personal)).String())) {
			t.Errorf("the segment contains the unkeyed digest of %s", personal)
		}
	}

	must(os.RemoveAll(settings.Dir))
	must(os.Remove(settings.Checkpoint))
	must(n.Start())
	must(n.Stop())
	r, _ = exportAuditLog()
	if len(r.Findings) != 1 || r.Findings[0].Code != auditlog.EndTruncated {
		t.Errorf("after deleting the log and restarting: Findings = %+v, want only end-truncated", r.Findings)
	}

	if r.Unsigned != nil {
		t.Errorf("after deleting the log and restarting: Unsigned = %+v, want nil", r.Unsigned)
	}
}
