//go:build integration

package home_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/nodetest/search"
	"github.com/hutong-project/hutong/node/tools/doctor"
	"github.com/hutong-project/hutong/node/verify/subjectkeys"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	province = trust.Province("310000")
	holder   = "欧阳示例"
	number   = "990000199001010017"
	purpose  = "申领居住证"
	pudong   = "pudong"
)

// A mirrorFixture is a province of one node with a licence store, and its admitted mirror.
type mirrorFixture struct {
	*nodetest.Federation
	ctx                 context.Context
	node, mirror        *nodetest.Node
	mirrorToken, logDir string // of the mirror
	licenceID           string // of the holder's licence
	file                []byte
}

func assertNoError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func startNodeAndMirror(t *testing.T, ctx context.Context) *mirrorFixture {
	f := nodetest.StartReady(t, ctx, nodetest.Plan{
		EnableQueries: true,
		Clusters: []nodetest.ClusterPlan{{
			Province:     province,
			StoreDialect: config.AdapterDialect,
			LiveCodes:    true,
			Authorities:  []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
			Configure:    func(c *config.Config) { c.Services.OpenTypes = []string{nodetest.LicenceType} },
		}},
	})
	c := &mirrorFixture{Federation: f, ctx: ctx, node: f.Nodes()[0], logDir: t.TempDir()}
	var err error
	c.licenceID, c.file, err = f.Stores[province].Issue(holder, number)
	assertNoError(t, err)

	principal := access.Principal{Role: access.RoleMirror, Name: pudong, Region: "310115"}
	c.mirrorToken = trusttest.Must(c.node.AddToken(principal))
	tokenFile := filepath.Join(t.TempDir(), "token")
	log := trusttest.Must(os.Create(filepath.Join(c.logDir, "log")))
	assertNoError(t, keyfile.WriteNew(tokenFile, []byte(c.mirrorToken+"\n")))
	c.mirror, err = f.StartMirror(pudong, func(m *nodetest.Node) {
		m.Config.Mirror.Home = []string{"http://127.0.0.1:1", c.node.URL()}
		m.Config.Mirror.TokenFile = tokenFile
		m.Config.Mirror.ReportInterval = config.Duration(100 * time.Millisecond)
		m.Config.Keys.PassphraseFile = c.node.Config.Keys.PassphraseFile
		m.Logger = slog.New(slog.NewJSONHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}, c.node.URL())

	assertNoError(t, err)
	t.Cleanup(func() { assertNoError(t, c.mirror.Stop(), log.Close()) })
	assertNoError(t, nodetest.WaitForReady(ctx, c.mirror))
	return c
}

func assertProblem(t *testing.T, what string, err error, code string) {
	t.Helper()
	if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Code != code {
		t.Errorf("%s: %v, want the problem %s", what, err, code)
	}
}

// A mirror works with the single node of its home province. The steps share both, and their order
// matters, because the later steps change them.
func TestMirrorAndItsHome(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		c := startNodeAndMirror(t, ctx)

		// The node refuses the mirror's token on the routes of other roles.
		c.assertMirrorTokenOpensNoOtherRoute(t)

		// An office's queries and live codes are answered through the mirror. The mirror's files
		// and log contain no name, identifier, purpose, code or office token afterwards.
		c.assertRelaysWithoutStoring(t)

		// A second mirror is admitted but never started. The node shows the first as current, and
		// the doctor reports only the second.
		c.assertNodeReportsMirrorHealth(t)

		// The operator grants, withdraws and again grants the subject keys. The mirror stores them
		// encrypted, and finds a licence valid, only while they are granted.
		c.assertSubjectKeysFollowGrant(t)

		// The mirror verifies a code and restarts while the node is down. The node later gets
		// exactly one usage record for that code.
		c.assertRecordsSurviveNodeOutage(t)

		// The operator removes the mirror's access, and the mirror deletes its keys.
		c.assertRemovalDeletesSubjectKeys(t)
	})
}

func (c *mirrorFixture) assertMirrorTokenOpensNoOtherRoute(t *testing.T) {
	for _, rt := range node.Routes() {
		method, path, _ := strings.Cut(rt.Pattern, " ")
		allowed := (rt.RequiredToken == "mirror" && method == http.MethodPost) ||
			strings.HasPrefix(path, files.URLPath) ||
			rt.Pattern == "GET /v1/settings"
			// The last three routes check the token in their handlers.
		if allowed ||
			rt.RequiredToken == "" ||
			rt.RequiredToken == "session" ||
			rt.Pattern == "POST /v1/trust-lists" ||
			path == "/v1/credentials/status" ||
			path == "/v1/cluster/join" {
			continue
		}

		r := trusttest.Must(http.NewRequestWithContext(
			c.ctx,
			method,
			c.node.URL()+strings.NewReplacer("{", "", "}", "").Replace(path),
			nil,
		))
		r.Header.Set("Authorization", "Bearer "+c.mirrorToken)
		resp := trusttest.Must(c.HTTP.Do(r))
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden && resp.StatusCode != http.StatusNotFound {
			t.Errorf("%s with a mirror's token = %d, want 403, or 404 if it is off", rt.Pattern, resp.StatusCode)
		}
	}

	lookup := api.StatusRequest{Province: province, Identifier: c.licenceID}
	_, err := c.node.Client.LookupStatus(c.ctx, c.mirrorToken, lookup)
	assertProblem(t, "a lookup by identifier", err, "forbidden")
}

func (c *mirrorFixture) newStatusQuery() api.Query {
	return api.Query{Operation: query.OpStatus, Province: province, Identifier: c.licenceID, Purpose: purpose}
}

func (c *mirrorFixture) newLiveCodeRequest() verdict.Request {
	return verdict.Request{
		Credential: trusttest.Must(c.Stores[province].NewLiveCode(nodetest.CodePatterns(province)[0], c.licenceID)),
		Purpose:    purpose,
	}
}

func (c *mirrorFixture) assertRelaysWithoutStoring(t *testing.T) {
	office := c.Requesters[province]
	file := filepath.Join(t.TempDir(), "hall.pem")
	certificate := trusttest.Must(login.CreateCertificate(file, "hall", 1, nodetest.Protector))
	requester := access.Principal{Name: "hall", Role: access.RoleRequester, Office: office.Code}
	assertNoError(t, c.node.EnrolCertificate(requester, certificate))
	signing := client.WithSigner(c.ctx, trusttest.Must(login.LoadSigner(file, province, nodetest.Protector)))
	secrets := []string{holder, purpose, c.licenceID, office.Token}
	for _, token := range []string{office.Token, client.ByCertificate} {
		a, err := c.mirror.Client.Query(signing, token, c.newStatusQuery())
		if err != nil || a.Outcome != query.Answered {
			t.Errorf("Ask = %+v, %v, want an answer", a, err)
		}

		code := c.newLiveCodeRequest()
		secrets = append(secrets, code.Credential)
		v, err := c.mirror.Client.Verify(c.ctx, code)
		if err != nil {
			t.Fatalf("Verify(a live code without a token): %v", err)
		}

		if v.Result == verdict.Valid {
			t.Error("Verify(a live code without a token) = valid, want a different result")
		}

		if v.Home != nil {
			t.Errorf("Verify(a live code without a token).Home = %+v, want nil", v.Home)
		}

		if v, err := c.mirror.Client.VerifyAs(signing, token, code); err != nil || v.Result != verdict.Valid {
			t.Errorf("a live code = %+v, %v, want valid", v, err)
		}
	}

	for token, code := range map[string]string{"ht_wrong": "unauthorized", c.mirrorToken: "forbidden"} {
		_, err := c.mirror.Client.Query(c.ctx, token, c.newStatusQuery())
		assertProblem(t, "a query", err, code)
		_, err = c.mirror.Client.VerifyAs(c.ctx, token, c.newLiveCodeRequest())
		assertProblem(t, "a live code", err, code)
	}

	c.assertLiveCodeWorksInSession(t)

	for _, dir := range []string{c.mirror.DataDir(), c.logDir} {
		if found := search.ForTexts(secrets...).InDir(t, dir); len(found) > 0 {
			t.Errorf("the mirror has stored %v", found)
		}
	}
}

// assertLiveCodeWorksInSession signs in at the mirror, and sends a live code in that session.
func (c *mirrorFixture) assertLiveCodeWorksInSession(t *testing.T) {
	browser := &http.Client{Transport: c.HTTP.Transport, Jar: trusttest.Must(cookiejar.New(nil))}
	send := func(method, path, header, value string, in, out any) {
		body := strings.NewReader(string(trusttest.Must(json.Marshal(in))))
		r := trusttest.Must(http.NewRequestWithContext(c.ctx, method, c.mirror.URL()+path, body))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set(header, value)
		resp := trusttest.Must(browser.Do(r))
		defer resp.Body.Close()

		text := trusttest.Must(io.ReadAll(resp.Body))
		if resp.StatusCode != http.StatusOK || json.Unmarshal(text, out) != nil {
			t.Fatalf("%s %s = %d %s", method, path, resp.StatusCode, text)
		}
	}

	var state api.SessionState
	var signed api.SignedVerdict
	send("POST", "/v1/session", "Authorization", "Bearer "+c.Requesters[province].Token, nil, new(api.SessionState))
	send("GET", "/v1/session", "Accept", "*/*", nil, &state)
	if state.User == nil {
		t.Fatal("nobody is signed in")
	}

	send("POST", "/v1/verify/receipt", api.SessionHeader, state.User.ID, c.newLiveCodeRequest(), &signed)
	if signed.Verdict.Result != verdict.Valid {
		t.Errorf("a live code in a session: signed.Verdict.Result = %v, want %v", signed.Verdict.Result, verdict.Valid)
	}

	if signed.Envelope == "" {
		t.Error("a live code in a session: signed.Envelope is empty")
	}
}

func (c *mirrorFixture) assertNodeReportsMirrorHealth(t *testing.T) {
	trusttest.Must(c.node.AddToken(access.Principal{Role: access.RoleMirror, Name: "xuhui", Region: "310104"}))
	assertNoError(t, nodetest.WaitFor(c.ctx, "one mirror is current and one never heard of", func() (bool, error) {
		state, err := c.node.Client.Node(c.ctx)
		m := state.Mirrors
		return len(m) == 2 &&
			m[0].Health == api.MirrorCurrent &&
			m[0].Release == release.Version &&
			m[0].FormatVersion == national.NewestFormatVersion &&
			m[1].Health == api.MirrorNeverReported, err
	}))

	findings := doctor.Examine(c.ctx, doctor.Options{
		NodeAddress:  c.node.URL(),
		ClientConfig: connect.Config{Dial: c.Network.DialContext},
		Now:          c.Now(),
	}).Findings
	findings = slices.DeleteFunc(findings, func(f doctor.Finding) bool { return f.Check != "mirror" })
	if len(findings) != 1 || !strings.Contains(findings[0].Symptom, "xuhui") {
		t.Errorf("the doctor finds %+v, want only the mirror that has never reported", findings)
	}
}

const keysPresent, keysAbsent = true, false

// waitForSubjectKeys waits until the mirror has subject keys or has none, by its verdict on the
// holder's file and by its disk.
func (c *mirrorFixture) waitForSubjectKeys(t *testing.T, wantKeys bool) {
	t.Helper()
	assertNoError(t, nodetest.WaitFor(c.ctx, "the subject keys follow the operator's choice", func() (bool, error) {
		v, err := c.mirror.Client.Verify(c.ctx, verdict.Request{Credential: string(c.file)})
		stored, _ := os.ReadDir(filepath.Join(c.mirror.DataDir(), subjectkeys.DirName))
		if err != nil || wantKeys {
			return v.Result == verdict.Valid && len(stored) == 1 && strings.HasSuffix(stored[0].Name(), ".pem"), err
		}

		return v.Result == verdict.Indeterminate && v.HasFinding(verdict.SubjectKeyMissing) && len(stored) == 0, nil
	}))
}

func (c *mirrorFixture) assertSubjectKeysFollowGrant(t *testing.T) {
	c.waitForSubjectKeys(t, keysAbsent)
	for _, wantKeys := range []bool{true, false, true} {
		trusttest.Must(access.UpdateMirror(c.node.Settings.DraftFile, pudong, func(p *access.Principal) {
			p.SubjectKeys = wantKeys
		}))

		assertNoError(t, c.node.PublishSettings())
		c.waitForSubjectKeys(t, wantKeys)
	}

	dir := filepath.Join(c.mirror.DataDir(), subjectkeys.DirName)
	digest := trusttest.Must(trust.ParseDigest(strings.TrimSuffix(trusttest.Must(os.ReadDir(dir))[0].Name(), ".pem")))
	wrong := subjectkeys.NewReader(
		dir,
		func() (keyfile.Protector, error) { return keyfile.WithPassphrase("wrong"), nil },
	)
	right := subjectkeys.NewReader(dir, func() (keyfile.Protector, error) { return nodetest.Protector, nil })
	if wrong.SubjectKey(digest) != nil {
		t.Error("the stored key can be read with a wrong passphrase")
	}

	if wrong.Err() == nil {
		t.Error("Err() = nil with a wrong passphrase, want an error")
	}

	if right.SubjectKey(digest) == nil {
		t.Errorf("reading the stored key with the right passphrase: %v", right.Err())
	}
}

func (c *mirrorFixture) assertRecordsSurviveNodeOutage(t *testing.T) {
	police := c.Provinces[province].Authorities[0]
	claims := police.Claims()
	code := c.newLiveCodeRequest()
	assertNoError(t, c.node.Stop())
	trusttest.Must(c.mirror.Client.Verify(c.ctx, verdict.Request{Credential: police.Encode(claims)}))
	assertNoError(t, c.mirror.Stop(), c.mirror.Start())
	c.mirror.Client.Close()
	c.waitForSubjectKeys(t, keysPresent)
	_, err := c.mirror.Client.VerifyAs(c.ctx, c.Requesters[province].Token, code)
	assertProblem(t, "a live code without a link", err, api.CodeHomeUnreachable)

	assertNoError(t, c.node.Start())
	var uses api.UsagePage
	assertNoError(t, nodetest.WaitFor(c.ctx, "the record arrives", func() (done bool, err error) {
		uses, err = c.node.Client.UsageRecords(c.ctx, police.Token, api.UsageRequest{
			Handle: hex.EncodeToString(claims.Handle[:]),
		})
		return len(uses.Uses) > 0, err
	}))

	if len(uses.Uses) != 1 {
		t.Fatalf("len(uses.Uses) = %d, want 1", len(uses.Uses))
	}

	if uses.Uses[0].Mirror != pudong {
		t.Errorf("uses.Uses[0].Mirror = %v, want %v", uses.Uses[0].Mirror, pudong)
	}

	if uses.Uses[0].Province != province {
		t.Errorf("uses.Uses[0].Province = %v, want %v", uses.Uses[0].Province, province)
	}
}

func (c *mirrorFixture) assertRemovalDeletesSubjectKeys(t *testing.T) {
	assertNoError(t, c.node.RemoveAccess(pudong))
	c.waitForSubjectKeys(t, keysAbsent)
}

// A mirror reports to one node that it has no heads. The other node then shows it as behind, and as
// missing the only province.
func TestEveryNodeShowsAReport(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: province, NodeCount: 2}}}
		f := nodetest.StartReady(t, ctx, plan)
		token := trusttest.Must(f.Nodes()[0].AddToken(access.Principal{
			Role:   access.RoleMirror,
			Name:   pudong,
			Region: "310115",
		}))
		report := strings.NewReader(
			`{"release":"1.3.0","formatVersion":1,"heads":[],"waitingSeconds":0,"recordsLost":0}`)
		r := trusttest.Must(http.NewRequestWithContext(
			ctx,
			http.MethodPost,
			f.Nodes()[0].URL()+"/v1/mirrors/report",
			report,
		))
		r.Header.Set("Authorization", "Bearer "+token)
		resp := trusttest.Must(f.HTTP.Do(r))
		defer resp.Body.Close()

		if resp.StatusCode != http.StatusOK {
			t.Fatalf("the report = %d %s, want 200", resp.StatusCode, trusttest.Must(io.ReadAll(resp.Body)))
		}

		assertNoError(
			t,
			nodetest.WaitFor(ctx, "the other node shows the mirror without data as behind", func() (bool, error) {
				state, err := f.Nodes()[1].Client.Node(ctx)
				return len(state.Mirrors) == 1 &&
					state.Mirrors[0].Health == api.MirrorBehind &&
					state.Mirrors[0].Lacking == 1, err
			}),
		)
	})
}
