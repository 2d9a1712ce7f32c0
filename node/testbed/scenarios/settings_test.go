package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A managed cluster has two operators in its bundles.
type managed struct {
	*testing.T
	*nodetest.Federation
	ctx          context.Context
	nodes        []*nodetest.Node
	duty, leaver string // tokens
}

// manage runs test with a cluster that has not started.
func manage(t *testing.T, size int, test func(*managed)) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := trusttest.Must(nodetest.New(nodetest.Plan{
			Dir:      t.TempDir(),
			Clusters: []nodetest.ClusterPlan{{Province: home, NodeCount: size}},
		}))
		m := &managed{T: t, Federation: f, ctx: ctx, nodes: f.Nodes()}
		t.Cleanup(func() { m.must(f.Close()) })
		m.duty = trusttest.Must(m.nodes[0].AddOperator("duty"))
		m.leaver = trusttest.Must(m.nodes[0].AddOperator("leaver"))
		test(m)
	})
}

func (m *managed) must(errs ...error) {
	m.Helper()
	if err := errors.Join(errs...); err != nil {
		m.Fatal(err)
	}
}

func (m *managed) state(n *nodetest.Node) *api.SettingsState {
	return trusttest.Must(n.Client.Node(m.ctx)).Settings
}

func (m *managed) await(n *nodetest.Node, what string, met func(*api.SettingsState) bool) {
	m.Helper()
	m.must(localnet.Retry(m.ctx, what, time.Minute, func(context.Context) error {
		if !met(m.state(n)) {
			return errors.New("not yet")
		}

		return nil
	}))
}

// settle starts the stopped nodes, and waits until all have the replicated settings and know that
// of each other.
func (m *managed) settle() {
	m.Helper()
	for _, n := range m.nodes {
		if !n.IsRunning() {
			m.must(n.Start())
		}
	}

	for _, n := range m.nodes {
		m.await(n, "equal settings", func(s *api.SettingsState) bool {
			unheard := func(p api.SettingsPeer) bool { return !p.Mirror && p.LastContact.IsZero() }
			return s.Replicated && s.MismatchWarnings() == nil && !slices.ContainsFunc(s.Peers, unheard)
		})
	}
}

func (m *managed) wantToken(when, token string, works bool, at ...*nodetest.Node) {
	m.Helper()
	for _, n := range at {
		_, err := n.Client.Settings(m.ctx, token)
		p, refused := errors.AsType[*client.ProblemError](err)
		if (works && err != nil) || (!works && (!refused || p.Status != http.StatusUnauthorized)) {
			m.Errorf("%s: Settings() at %s = %v, want the token to work: %t", when, n.Name, err, works)
		}
	}
}

// signed returns the document in force at the first node, changed and signed again.
func (m *managed) signed(change func(*settings.Document)) []byte {
	d := trusttest.Must(settings.Read(trusttest.Must(m.nodes[0].Client.Settings(m.ctx, m.duty)).Envelope)).Document
	change(&d)
	return trusttest.Must(settings.Sign(d, m.nodes[0].Settings.Key))
}

func TestRemovedTokenIsRefusedEverywhere(t *testing.T) {
	manage(t, 3, func(m *managed) {
		m.settle()
		m.must(m.nodes[2].Stop())
		out := trusttest.Must(m.nodes[0].Client.RemoveAccess(m.ctx, m.duty, "leaver"))
		if len(out.Removals) != 1 || out.Removals[0].By != "duty" {
			m.Errorf("RemoveAccess() = %+v, want one removal by duty", out)
		}

		m.wantToken("after its removal", m.leaver, false, m.nodes[:2]...)
		if got := m.state(m.nodes[0]).MismatchWarnings(); len(got) != 1 || !strings.Contains(got[0], "node-3") {
			m.Errorf("MismatchWarnings() = %q, want the stopped node", got)
		}

		m.must(m.nodes[1].PublishSettings())
		m.settle()
		m.wantToken("after a document that still lists it", m.leaver, false, m.nodes...)

		m.must(m.nodes[0].RemoveAccess("leaver"))
		again := trusttest.Must(m.nodes[0].AddOperator("leaver"))
		m.wantToken("a new token of that name", again, true, m.nodes...)
		m.must(m.nodes[0].RemoveAccess("leaver"))
		m.wantToken("after a document without it", again, false, m.nodes...)
	})
}

func TestRemovedCertificateCanBeEnrolledAgain(t *testing.T) {
	manage(t, 1, func(m *managed) {
		n := m.nodes[0]
		file := filepath.Join(m.TempDir(), "li.pem")
		li := access.Principal{Name: "li", Role: access.RoleOperator}
		certificate := trusttest.Must(login.CreateCertificate(file, "li", 1, nodetest.Protector))
		m.must(n.Enrol(li, certificate))
		m.settle()
		m.ctx = client.WithSigner(m.ctx, trusttest.Must(login.LoadSigner(file, home, nodetest.Protector)))
		trusttest.Must(n.Client.RemoveAccess(m.ctx, m.duty, certificate.Digest().String()))
		m.wantToken("after its removal", client.ByCertificate, false, n)
		m.must(n.RemoveAccess("li"), n.Enrol(li, certificate))
		m.wantToken("after a new enrolment", client.ByCertificate, true, n)
	})
}

func TestSettingsWithoutAQuorum(t *testing.T) {
	manage(t, 3, func(m *managed) {
		n := m.nodes[0]
		m.must(n.Start())
		m.wantToken("without a state", m.leaver, true, n)
		added := trusttest.Must(n.AddOperator("added"))
		if out := trusttest.Must(n.Client.RemoveAccess(m.ctx, added, "leaver")); out.State.Replicated {
			m.Error("a removal without a quorum is reported as replicated")
		}

		m.must(n.Stop(), n.Start())
		m.wantToken("after a restart", m.leaver, false, n)
		m.settle()
		m.wantToken("with a quorum", m.leaver, false, m.nodes...)
		m.wantToken("with a quorum", added, true, m.nodes...)
	})
}

func TestRefusedSettings(t *testing.T) {
	manage(t, 1, func(m *managed) {
		m.settle()
		n := m.nodes[0]
		before := m.state(m.nodes[0]).InForce
		next := func(change func(*settings.Document)) []byte {
			return m.signed(func(d *settings.Document) {
				d.Number++
				change(d)
			})
		}

		stranger := trusttest.Must(settings.Sign(settings.Document{Province: home, Number: 99}, trusttest.NewKey()))
		for name, test := range map[string]struct {
			raw  []byte
			want string
		}{
			"another key":      {stranger, "bad-signature"},
			"another province": {next(func(d *settings.Document) { d.Province = elsewhere }), "bad-signature"},
			"an older number":  {m.signed(func(d *settings.Document) { d.Number-- }), "rollback"},
			"the same number":  {m.signed(func(d *settings.Document) { d.Access = nil }), "equivocation"},
			"a wrong setting":  {next(func(d *settings.Document) { d.Shared = "api: {alow: []}" }), "malformed"},
		} {
			_, err := n.Client.PublishSettings(m.ctx, test.raw)
			if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Code != test.want {
				m.Errorf("PublishSettings(%s) = %v, want %s", name, err, test.want)
			}
		}

		s := trusttest.Must(n.Client.PublishSettings(m.ctx, m.signed(func(*settings.Document) {})))
		if !s.InForce.Matches(before) || !s.Replicated {
			m.Errorf("PublishSettings(the same document) = %+v, want %+v, replicated", s, before)
		}

		authority := trusttest.Must(n.AddToken(access.Principal{
			Name:      "police",
			Authority: trusttest.AuthorityCode(home, 1),
		}))
		_, readErr := n.Client.Settings(m.ctx, authority)
		if _, err := n.Client.RemoveAccess(m.ctx, authority, "duty"); err == nil || readErr == nil {
			m.Errorf("an authority reads (%v) or removes (%v)", readErr, err)
		}
	})
}

func TestStolenSettingsKeyIsReplaced(t *testing.T) {
	manage(t, 1, func(m *managed) {
		m.settle()
		n := m.nodes[0]
		trusttest.Must(n.Client.PublishSettings(m.ctx, m.signed(func(d *settings.Document) {
			d.Number = 1<<53 - 1
			d.Access = nil
		})))

		m.wantToken("under the attacker's document", m.duty, false, n)
		n.Settings.Key = trusttest.NewKey()
		m.must(n.Stop(), n.PublishSettings(), n.Configure())
		m.settle()
		m.wantToken("with a new bundle", m.duty, true, n)
	})
}

func TestSharedSettingsApplyOrWait(t *testing.T) {
	manage(t, 2, func(m *managed) {
		m.settle()
		n := m.nodes[0]
		other := m.nodes[1]
		n.Config.API.MachineTokensOnly = true
		n.Config.Records.Off = true
		m.must(n.PublishSettings())
		m.wantToken("with machineTokensOnly", m.duty, false, m.nodes...)
		got := m.state(n).RestartWarnings("node-1")
		if len(got) != 2 || !slices.Equal(m.state(other).InForce.Restart, []string{"records.off"}) {
			m.Errorf("RestartWarnings() = %q, want records.off at both nodes", got)
		}

		m.must(other.Stop(), other.Start())
		if got := m.state(other).InForce.Restart; got != nil {
			m.Errorf("after a restart %q still wait", got)
		}
	})
}

func TestSettingsCannotLockOutTheirSender(t *testing.T) {
	manage(t, 1, func(m *managed) {
		const proxy, office = "192.0.2.1/32", "10.31.0.0/16"
		n := m.nodes[0]
		m.must(n.Configure())
		cfg := trusttest.Must(config.Load(n.ConfigFile))

		received := &http.Request{RemoteAddr: "192.0.2.1:4000", Header: http.Header{"X-Forwarded-For": {"10.31.9.9"}}}
		for _, step := range []struct {
			name           string
			allow, proxies []string
			lockedOut      string // empty if the settings are accepted
		}{
			{"without the proxy's address", []string{office}, nil, "192.0.2.1"},
			{"the proxy is trusted only after a restart", []string{office}, []string{proxy}, "192.0.2.1"},
			{"the client counts after a restart", []string{proxy}, []string{proxy}, "10.31.9.9"},
			{"both addresses", []string{proxy, office}, []string{proxy}, ""},
			{"behind the trusted proxy", []string{office}, []string{proxy}, ""},
			{"the proxy is no longer trusted", []string{office}, nil, "192.0.2.1"},
		} {
			n.Config.API.Allow = step.allow
			n.Config.API.TrustedProxies = step.proxies
			store := trusttest.Must(livesettings.Open(cfg, nil, nil)) // as after a restart
			before := store.Current()

			_, err := store.Accept(
				trusttest.Must(n.SignSettings()),
				store.Config().API.Proxies().ResolveClient(received),
			)
			if step.lockedOut == "" {
				m.must(err)
				continue
			}

			if err == nil || !strings.Contains(err.Error(), step.lockedOut) || store.Current() != before {
				m.Errorf("%s: Accept() = %v, want no change and a refusal for %s", step.name, err, step.lockedOut)
			}
		}
	})
}

// restoreAfterRemoval restores a backup that still has the leaver. Only the first surviving nodes
// keep their own copies.
func (m *managed) restoreAfterRemoval(surviving int) {
	m.settle()
	m.must(m.PublishNational(m.ctx))
	time.Sleep(2 * time.Second) // the copies are older than the backup
	var backup bytes.Buffer
	trusttest.Must(m.nodes[0].Client.Snapshot(m.ctx, m.duty, &backup))
	trusttest.Must(m.nodes[0].Client.RemoveAccess(m.ctx, m.duty, "leaver"))
	m.must(m.Close())
	for i, n := range m.nodes {
		cfg := trusttest.Must(config.Load(n.ConfigFile))
		m.must(os.RemoveAll(cfg.DataDir))
		if i >= surviving {
			m.must(os.Remove(livesettings.LocalCopyPath(cfg)))
		}

		trusttest.Must(node.Restore(
			cfg,
			bytes.NewReader(backup.Bytes()),
			repair.RestoreOptions{NoOtherProvince: true},
			n.Logger,
		))
	}

	m.settle()
}

func TestOneCopyHealsARestore(t *testing.T) {
	manage(t, 3, func(m *managed) {
		m.restoreAfterRemoval(1)
		m.await(m.nodes[2], "the restore is healed", func(s *api.SettingsState) bool { return s.Restored.IsZero() })
		m.wantToken("after the restore", m.leaver, false, m.nodes...)
	})
}

func TestRestoreWithoutACopyIsReported(t *testing.T) {
	manage(t, 1, func(m *managed) {
		m.restoreAfterRemoval(0)
		n := m.nodes[0]

		// signed before the restore
		trusttest.Must(n.Client.PublishSettings(m.ctx, m.signed(func(d *settings.Document) { d.Number++ })))
		m.must(n.Stop(), n.Start())
		time.Sleep(10 * time.Second)
		if m.state(n).Restored.IsZero() {
			m.Error("the state does not say that access is that of the backup")
		}

		trusttest.Must(n.SignSettings()) // its number is taken
		m.must(n.PublishSettings())
		if !m.state(n).Restored.IsZero() {
			m.Error("a new document does not clear the report")
		}
	})
}

func TestMirrorFollowsTheSettings(t *testing.T) {
	manage(t, 1, func(m *managed) {
		n := m.nodes[0]
		file := filepath.Join(m.TempDir(), "token")
		m.must(os.WriteFile(file, []byte(trusttest.Must(n.AddToken(access.Principal{
			Name:   "city",
			Role:   access.RoleMirror,
			Region: "310100",
		}))), 0o600))
		m.settle()
		city := trusttest.Must(m.StartMirror("city", func(c *nodetest.Node) {
			c.Config.Mirror.Home = []string{n.URL()}
			c.Config.Mirror.TokenFile = file
			c.Config.API.Followers = &[]string{}
		}, n.URL()))

		m.Cleanup(func() { m.must(city.Stop()) })
		knows := func(token string) bool {
			r := trusttest.Must(http.NewRequestWithContext(
				m.ctx,
				http.MethodGet,
				city.URL()+"/v1/feed/"+string(home),
				nil,
			))
			r.Header.Set("Authorization", "Bearer "+token)
			resp := trusttest.Must(m.HTTP.Do(r))
			defer resp.Body.Close()

			return resp.StatusCode != http.StatusUnauthorized
		}

		added := trusttest.Must(n.AddOperator("added"))
		trusttest.Must(n.Client.RemoveAccess(m.ctx, m.duty, "leaver"))
		m.await(n, "the mirror reports the change", func(s *api.SettingsState) bool {
			return s.Peers[0].Has.Matches(s.InForce)
		})

		m.must(n.Stop(), city.Stop(), city.Start())
		if !knows(added) || knows(m.leaver) {
			m.Errorf("the mirror knows the added token: %t, and the removed one: %t", knows(added), knows(m.leaver))
		}

		m.settle()
		m.await(n, "the mirror reports again", func(s *api.SettingsState) bool {
			return !s.Peers[0].LastContact.IsZero()
		})

		m.must(city.Stop(), n.RemoveAccess("added"))
		m.await(n, "the stopped mirror differs",
			func(s *api.SettingsState) bool { return len(s.MismatchWarnings()) == 1 })
	})
}
