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

// A city is a province of one node with a licence store, and its admitted mirror.
type city struct {
	*nodetest.Federation
	ctx          context.Context
	node, mirror *nodetest.Node
	token, logs  string // of the mirror
	id           string // of the holder's licence
	file         []byte
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func startCity(t *testing.T, ctx context.Context) *city {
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
	c := &city{Federation: f, ctx: ctx, node: f.Nodes()[0], logs: t.TempDir()}
	var err error
	c.id, c.file, err = f.Stores[province].Issue(holder, number)
	check(t, err)

	c.token = trusttest.Must(c.node.AddToken(access.Principal{Role: access.RoleMirror, Name: pudong, Region: "310115"}))
	tokenFile := filepath.Join(t.TempDir(), "token")
	log := trusttest.Must(os.Create(filepath.Join(c.logs, "log")))
	check(t, keyfile.WriteNew(tokenFile, []byte(c.token+"\n")))
	c.mirror, err = f.StartMirror(pudong, func(m *nodetest.Node) {
		m.Config.Mirror.Home = []string{"http://127.0.0.1:1", c.node.URL()}
		m.Config.Mirror.TokenFile = tokenFile
		m.Config.Mirror.ReportInterval = config.Duration(100 * time.Millisecond)
		m.Config.Keys.PassphraseFile = c.node.Config.Keys.PassphraseFile
		m.Logger = slog.New(slog.NewJSONHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}, c.node.URL())

	check(t, err)
	t.Cleanup(func() { check(t, c.mirror.Stop(), log.Close()) })
	check(t, nodetest.WaitReady(ctx, c.mirror))
	return c
}

func wantProblem(t *testing.T, what string, err error, code string) {
	t.Helper()
	if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Code != code {
		t.Errorf("%s: %v, want the problem %s", what, err, code)
	}
}

// The steps share one city, and the later ones change it.
func TestMirrorAndItsHome(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		c := startCity(t, ctx)
		c.tokenOpensNothing(t)
		c.relay(t)
		c.lag(t)
		c.subjectKeys(t)
		c.disconnected(t)
		c.removed(t)
	})
}

func (c *city) tokenOpensNothing(t *testing.T) {
	for _, rt := range node.Routes() {
		method, path, _ := strings.Cut(rt.Pattern, " ")
		allowed := (rt.RequiredToken == "mirror" && method == http.MethodPost) ||
			strings.HasPrefix(path, files.URLPath) ||
			rt.Pattern == "GET /v1/settings"
		// the last two check later
		if allowed ||
			rt.RequiredToken == "" ||
			rt.RequiredToken == "session" ||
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
		r.Header.Set("Authorization", "Bearer "+c.token)
		resp := trusttest.Must(c.HTTP.Do(r))
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden && resp.StatusCode != http.StatusNotFound {
			t.Errorf("%s with a mirror's token = %d, want 403, or 404 if it is off", rt.Pattern, resp.StatusCode)
		}
	}

	_, err := c.node.Client.LookupStatus(c.ctx, c.token, api.StatusRequest{Province: province, Identifier: c.id})
	wantProblem(t, "a lookup by identifier", err, "forbidden")
}

func (c *city) query() api.Query {
	return api.Query{Operation: query.OpStatus, Province: province, Identifier: c.id, Purpose: purpose}
}

func (c *city) liveCode() verdict.Request {
	return verdict.Request{
		Credential: trusttest.Must(c.Stores[province].NewLiveCode(nodetest.CodePatterns(province)[0], c.id)),
		Purpose:    purpose,
	}
}

func (c *city) relay(t *testing.T) {
	office := c.Requesters[province]
	file := filepath.Join(t.TempDir(), "hall.pem")
	certificate := trusttest.Must(login.CreateCertificate(file, "hall", 1, nodetest.Protector))
	check(t, c.node.Enrol(access.Principal{Name: "hall", Role: access.RoleRequester, Office: office.Code}, certificate))
	signing := client.WithSigner(c.ctx, trusttest.Must(login.LoadSigner(file, province, nodetest.Protector)))
	secrets := []string{holder, purpose, c.id, office.Token}
	for _, token := range []string{office.Token, client.ByCertificate} {
		if a, err := c.mirror.Client.Query(signing, token, c.query()); err != nil || a.Outcome != query.Answered {
			t.Errorf("Ask = %+v, %v, want an answer", a, err)
		}

		code := c.liveCode()
		secrets = append(secrets, code.Credential)
		if v, err := c.mirror.Client.Verify(c.ctx, code); err != nil || v.Result == verdict.Valid || v.Home != nil {
			t.Errorf("a live code without a credential = %+v, %v, want it unsent", v, err)
		}

		if v, err := c.mirror.Client.VerifyAs(signing, token, code); err != nil || v.Result != verdict.Valid {
			t.Errorf("a live code = %+v, %v, want valid", v, err)
		}
	}

	for token, code := range map[string]string{"ht_wrong": "unauthorized", c.token: "forbidden"} {
		_, err := c.mirror.Client.Query(c.ctx, token, c.query())
		wantProblem(t, "a query", err, code)
		_, err = c.mirror.Client.VerifyAs(c.ctx, token, c.liveCode())
		wantProblem(t, "a live code", err, code)
	}

	c.likeTheCheckPage(t)

	for _, dir := range []string{c.mirror.DataDir(), c.logs} {
		if found := search.ForTexts(secrets...).InDir(t, dir); len(found) > 0 {
			t.Errorf("the mirror has stored %v", found)
		}
	}
}

// likeTheCheckPage signs in at the mirror, and sends a live code in that session.
func (c *city) likeTheCheckPage(t *testing.T) {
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

	send("POST", "/v1/verify/receipt", api.SessionHeader, state.User.ID, c.liveCode(), &signed)
	if signed.Verdict.Result != verdict.Valid || signed.Envelope == "" {
		t.Errorf("a live code in a session = %+v, want valid with the node's receipt", signed.Verdict)
	}
}

func (c *city) lag(t *testing.T) {
	trusttest.Must(c.node.AddToken(access.Principal{Role: access.RoleMirror, Name: "xuhui", Region: "310104"}))
	check(t, nodetest.WaitUntil(c.ctx, "one mirror is current and one never heard of", func() (bool, error) {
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

// awaitKeys waits until the mirror has subject keys or has none, by its verdict on the holder's
// file and by its disk.
func (c *city) awaitKeys(t *testing.T, held bool) {
	t.Helper()
	check(t, nodetest.WaitUntil(c.ctx, "the subject keys follow the operator's choice", func() (bool, error) {
		v, err := c.mirror.Client.Verify(c.ctx, verdict.Request{Credential: string(c.file)})
		stored, _ := os.ReadDir(filepath.Join(c.mirror.DataDir(), subjectkeys.DirName))
		if err != nil || held {
			return v.Result == verdict.Valid && len(stored) == 1 && strings.HasSuffix(stored[0].Name(), ".pem"), err
		}

		return v.Result == verdict.Indeterminate && v.HasFinding(verdict.SubjectKeyMissing) && len(stored) == 0, nil
	}))
}

func (c *city) subjectKeys(t *testing.T) {
	c.awaitKeys(t, false)
	for _, held := range []bool{true, false, true} {
		trusttest.Must(access.UpdateMirror(c.node.Settings.DraftFile, pudong, func(p *access.Principal) {
			p.SubjectKeys = held
		}))

		check(t, c.node.PublishSettings())
		c.awaitKeys(t, held)
	}

	dir := filepath.Join(c.mirror.DataDir(), subjectkeys.DirName)
	digest := trusttest.Must(trust.ParseDigest(strings.TrimSuffix(trusttest.Must(os.ReadDir(dir))[0].Name(), ".pem")))
	wrong := subjectkeys.NewReader(
		dir,
		func() (keyfile.Protector, error) { return keyfile.WithPassphrase("wrong"), nil },
	)
	right := subjectkeys.NewReader(dir, func() (keyfile.Protector, error) { return nodetest.Protector, nil })
	if wrong.SubjectKey(digest) != nil || wrong.Err() == nil || right.SubjectKey(digest) == nil {
		t.Errorf("reading the stored key: %v with a wrong passphrase and %v with the right one, want only the second to work",
			wrong.Err(), right.Err())
	}
}

func (c *city) disconnected(t *testing.T) {
	police := c.Provinces[province].Authorities[0]
	claims := police.Claims()
	code := c.liveCode()
	check(t, c.node.Stop())
	trusttest.Must(c.mirror.Client.Verify(c.ctx, verdict.Request{Credential: police.Encode(claims)}))
	check(t, c.mirror.Stop(), c.mirror.Start())
	c.mirror.Client.Close()
	c.awaitKeys(t, true)
	_, err := c.mirror.Client.VerifyAs(c.ctx, c.Requesters[province].Token, code)
	wantProblem(t, "a live code without a link", err, api.CodeHomeUnreachable)

	check(t, c.node.Start())
	var uses api.UsagePage
	check(t, nodetest.WaitUntil(c.ctx, "the record arrives", func() (done bool, err error) {
		uses, err = c.node.Client.UsageRecords(c.ctx, police.Token, api.UsageRequest{
			Handle: hex.EncodeToString(claims.Handle[:]),
		})
		return len(uses.Uses) > 0, err
	}))

	if len(uses.Uses) != 1 || uses.Uses[0].Mirror != pudong || uses.Uses[0].Province != province {
		t.Errorf("the authority sees %+v, want one record from the mirror", uses.Uses)
	}
}

func (c *city) removed(t *testing.T) {
	check(t, c.node.RemoveAccess(pudong))
	c.awaitKeys(t, false)
}

func TestEveryNodeShowsAReport(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartReady(
			t,
			ctx,
			nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: province, NodeCount: 2}}},
		)
		token := trusttest.Must(f.Nodes()[0].AddToken(access.Principal{
			Role:   access.RoleMirror,
			Name:   pudong,
			Region: "310115",
		}))
		report := strings.NewReader(
			`{"release":"1.0.0","formatVersion":1,"heads":[],"waitingSeconds":0,"recordsLost":0}`)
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

		check(
			t,
			nodetest.WaitUntil(ctx, "the other node shows the mirror without data as behind", func() (bool, error) {
				state, err := f.Nodes()[1].Client.Node(ctx)
				return len(state.Mirrors) == 1 &&
					state.Mirrors[0].Health == api.MirrorBehind &&
					state.Mirrors[0].Lacking == 1, err
			}),
		)
	})
}
