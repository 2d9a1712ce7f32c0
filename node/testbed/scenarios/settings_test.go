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

// A settingsCluster is a cluster whose initial settings have two operators, duty and leaver.
type settingsCluster struct {
	*testing.T
	*nodetest.Federation
	ctx                    context.Context
	nodes                  []*nodetest.Node
	dutyToken, leaverToken string // tokens
}

// runWithStoppedCluster runs test with a cluster that has not started.
func runWithStoppedCluster(t *testing.T, size int, test func(*settingsCluster)) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := trusttest.Must(nodetest.New(nodetest.Plan{
			Dir:      t.TempDir(),
			Clusters: []nodetest.ClusterPlan{{Province: home, NodeCount: size}},
		}))
		m := &settingsCluster{T: t, Federation: f, ctx: ctx, nodes: f.Nodes()}
		t.Cleanup(func() { m.must(f.Close()) })
		m.dutyToken = trusttest.Must(m.nodes[0].AddOperator("duty"))
		m.leaverToken = trusttest.Must(m.nodes[0].AddOperator("leaver"))
		test(m)
	})
}

func (m *settingsCluster) must(errs ...error) {
	m.Helper()
	if err := errors.Join(errs...); err != nil {
		m.Fatal(err)
	}
}

func (m *settingsCluster) settingsAt(n *nodetest.Node) *api.SettingsState {
	return trusttest.Must(n.Client.Node(m.ctx)).Settings
}

func (m *settingsCluster) waitForSettings(n *nodetest.Node, what string, met func(*api.SettingsState) bool) {
	m.Helper()
	m.must(localnet.Retry(m.ctx, what, time.Minute, func(context.Context) error {
		if !met(m.settingsAt(n)) {
			return errors.New("not yet")
		}

		return nil
	}))
}

// startAndWaitForSync starts the stopped nodes, and waits until all have the replicated settings and know that
// of each other.
func (m *settingsCluster) startAndWaitForSync() {
	m.Helper()
	for _, n := range m.nodes {
		if !n.IsRunning() {
			m.must(n.Start())
		}
	}

	for _, n := range m.nodes {
		m.waitForSettings(n, "equal settings", func(s *api.SettingsState) bool {
			isUncontacted := func(p api.SettingsPeer) bool { return !p.Mirror && p.LastContact.IsZero() }
			return s.Replicated && s.MismatchWarnings() == nil && !slices.ContainsFunc(s.Peers, isUncontacted)
		})
	}
}

func (m *settingsCluster) assertTokenAccepted(when, token string, nodes ...*nodetest.Node) {
	m.Helper()
	for _, n := range nodes {
		if _, err := n.Client.Settings(m.ctx, token); err != nil {
			m.Errorf("%s: Settings() at %s = %v, want nil", when, n.Name, err)
		}
	}
}

func (m *settingsCluster) assertTokenRefused(when, token string, nodes ...*nodetest.Node) {
	m.Helper()
	for _, n := range nodes {
		_, err := n.Client.Settings(m.ctx, token)
		if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Status != http.StatusUnauthorized {
			m.Errorf("%s: Settings() at %s = %v, want status 401", when, n.Name, err)
		}
	}
}

// signEditedSettings returns the document in force at the first node, changed and signed again.
func (m *settingsCluster) signEditedSettings(change func(*settings.Document)) []byte {
	d := trusttest.Must(settings.Read(trusttest.Must(m.nodes[0].Client.Settings(m.ctx, m.dutyToken)).Envelope)).Document
	change(&d)
	return trusttest.Must(settings.Sign(d, m.nodes[0].Settings.Key))
}

// A removal through the API reaches a node that was down, and outlasts settings that still list the
// token. The name can get a new token. The cluster starts with the operators "duty" and "leaver".
func TestRemovedTokenIsRefusedEverywhere(t *testing.T) {
	runWithStoppedCluster(t, threeNodes, func(m *settingsCluster) {
		m.startAndWaitForSync()
		m.must(m.nodes[2].Stop())
		out := trusttest.Must(m.nodes[0].Client.RemoveAccess(m.ctx, m.dutyToken, "leaver"))
		if len(out.Removals) != 1 || out.Removals[0].By != "duty" {
			m.Errorf("RemoveAccess() = %+v, want one removal by duty", out)
		}

		m.assertTokenRefused("after its removal", m.leaverToken, m.nodes[:2]...)
		if got := m.settingsAt(m.nodes[0]).MismatchWarnings(); len(got) != 1 || !strings.Contains(got[0], "node-3") {
			m.Errorf("MismatchWarnings() = %q, want the stopped node", got)
		}

		m.must(m.nodes[1].PublishSettings())
		m.startAndWaitForSync()
		m.assertTokenRefused("after a document that still lists it", m.leaverToken, m.nodes...)

		m.must(m.nodes[0].RemoveAccess("leaver"))
		again := trusttest.Must(m.nodes[0].AddOperator("leaver"))
		m.assertTokenAccepted("a new token of that name", again, m.nodes...)
		m.must(m.nodes[0].RemoveAccess("leaver"))
		m.assertTokenRefused("after a document without it", again, m.nodes...)
	})
}

func TestRemovedCertificateCanBeEnrolledAgain(t *testing.T) {
	runWithStoppedCluster(t, oneNode, func(m *settingsCluster) {
		n := m.nodes[0]
		file := filepath.Join(m.TempDir(), "li.pem")
		li := access.Principal{Name: "li", Role: access.RoleOperator}
		certificate := trusttest.Must(login.CreateCertificate(file, "li", 1, nodetest.Protector))
		m.must(n.EnrolCertificate(li, certificate))
		m.startAndWaitForSync()
		m.ctx = client.WithSigner(m.ctx, trusttest.Must(login.LoadSigner(file, home, nodetest.Protector)))
		trusttest.Must(n.Client.RemoveAccess(m.ctx, m.dutyToken, certificate.Digest().String()))
		m.assertTokenRefused("after its removal", client.ByCertificate, n)
		m.must(n.RemoveAccess("li"), n.EnrolCertificate(li, certificate))
		m.assertTokenAccepted("after a new enrolment", client.ByCertificate, n)
	})
}

// One node of three can add and remove access on its own. The changes survive its restart, and
// spread once the other nodes start. The cluster starts with the operators "duty" and "leaver".
func TestSettingsWithoutAQuorum(t *testing.T) {
	runWithStoppedCluster(t, threeNodes, func(m *settingsCluster) {
		n := m.nodes[0]
		m.must(n.Start())
		m.assertTokenAccepted("without a state", m.leaverToken, n)
		added := trusttest.Must(n.AddOperator("added"))
		if out := trusttest.Must(n.Client.RemoveAccess(m.ctx, added, "leaver")); out.State.Replicated {
			m.Error("a removal without a quorum is reported as replicated")
		}

		m.must(n.Stop(), n.Start())
		m.assertTokenRefused("after a restart", m.leaverToken, n)
		m.startAndWaitForSync()
		m.assertTokenRefused("with a quorum", m.leaverToken, m.nodes...)
		m.assertTokenAccepted("with a quorum", added, m.nodes...)
	})
}

func TestRefusedSettings(t *testing.T) {
	runWithStoppedCluster(t, oneNode, func(m *settingsCluster) {
		m.startAndWaitForSync()
		n := m.nodes[0]
		before := m.settingsAt(m.nodes[0]).InForce
		signNextSettings := func(change func(*settings.Document)) []byte {
			return m.signEditedSettings(func(d *settings.Document) {
				d.Number++
				change(d)
			})
		}

		stranger := trusttest.Must(settings.Sign(settings.Document{Province: home, Number: 99}, trusttest.NewKey()))
		for name, test := range map[string]struct {
			raw  []byte
			want string
		}{
			"another key": {stranger, "bad-signature"},
			"another province": {
				signNextSettings(func(d *settings.Document) { d.Province = elsewhere }),
				"bad-signature",
			},
			"an older number": {m.signEditedSettings(func(d *settings.Document) { d.Number-- }), "rollback"},
			"the same number": {m.signEditedSettings(func(d *settings.Document) { d.Access = nil }), "equivocation"},
			"a wrong setting": {
				signNextSettings(func(d *settings.Document) { d.Shared = "api: {alow: []}" }),
				"malformed",
			},
		} {
			_, err := n.Client.PublishSettings(m.ctx, test.raw)
			if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Code != test.want {
				m.Errorf("PublishSettings(%s) = %v, want %s", name, err, test.want)
			}
		}

		s := trusttest.Must(n.Client.PublishSettings(m.ctx, m.signEditedSettings(func(*settings.Document) {})))
		if !s.InForce.Matches(before) {
			m.Errorf("PublishSettings(the same document): InForce = %+v, want %+v", s.InForce, before)
		}

		if !s.Replicated {
			m.Error("PublishSettings(the same document): Replicated = false, want true")
		}

		authority := trusttest.Must(n.AddToken(access.Principal{
			Name:      "police",
			Authority: trusttest.AuthorityCode(home, 1),
		}))
		_, readErr := n.Client.Settings(m.ctx, authority)
		if readErr == nil {
			m.Error("Settings() with an authority's token = nil, want an error")
		}

		if _, err := n.Client.RemoveAccess(m.ctx, authority, "duty"); err == nil {
			m.Error("RemoveAccess() with an authority's token = nil, want an error")
		}
	})
}

// An attacker with the settings key removes all access, in a document with the highest possible
// number. Configuring the node with a new key restores access.
func TestStolenSettingsKeyIsReplaced(t *testing.T) {
	runWithStoppedCluster(t, oneNode, func(m *settingsCluster) {
		m.startAndWaitForSync()
		n := m.nodes[0]
		trusttest.Must(n.Client.PublishSettings(m.ctx, m.signEditedSettings(func(d *settings.Document) {
			d.Number = 1<<53 - 1
			d.Access = nil
		})))

		m.assertTokenRefused("under the attacker's document", m.dutyToken, n)
		n.Settings.Key = trusttest.NewKey()
		m.must(n.Stop(), n.PublishSettings(), n.WriteConfig())
		m.startAndWaitForSync()
		m.assertTokenAccepted("with a new bundle", m.dutyToken, n)
	})
}

// machineTokensOnly applies at once on all nodes, whereas records.off is reported as waiting until
// a node restarts.
func TestSharedSettingsApplyOrWait(t *testing.T) {
	runWithStoppedCluster(t, twoNodes, func(m *settingsCluster) {
		m.startAndWaitForSync()
		n := m.nodes[0]
		other := m.nodes[1]
		n.Config.API.MachineTokensOnly = true
		n.Config.Records.Off = true
		m.must(n.PublishSettings())
		m.assertTokenRefused("with machineTokensOnly", m.dutyToken, m.nodes...)
		got := m.settingsAt(n).RestartWarnings("node-1")
		if len(got) != 2 {
			m.Errorf("RestartWarnings() = %q, want one for each node", got)
		}

		if got := m.settingsAt(other).InForce.Restart; !slices.Equal(got, []string{"records.off"}) {
			m.Errorf("settings that wait for a restart = %q, want records.off", got)
		}

		m.must(other.Stop(), other.Start())
		if got := m.settingsAt(other).InForce.Restart; got != nil {
			m.Errorf("after a restart %q still wait", got)
		}
	})
}

// An operator in the office sends settings through a proxy. They are refused if they would block
// that request, either now or after a restart. The steps run in order.
func TestSettingsCannotLockOutTheirSender(t *testing.T) {
	runWithStoppedCluster(t, oneNode, func(m *settingsCluster) {
		const proxy, office = "192.0.2.1/32", "10.31.0.0/16"
		n := m.nodes[0]
		m.must(n.WriteConfig())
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

			if err == nil || !strings.Contains(err.Error(), step.lockedOut) {
				m.Errorf("%s: Accept() = %v, want a refusal for %s", step.name, err, step.lockedOut)
			}

			if store.Current() != before {
				m.Errorf("%s: Accept() changed the settings in force", step.name)
			}
		}
	})
}

// removeLeaverAndRestoreBackup restores a backup that still has the leaver. Only the first surviving nodes
// keep their own copies.
func (m *settingsCluster) removeLeaverAndRestoreBackup(surviving int) {
	m.startAndWaitForSync()
	m.must(m.PublishNational(m.ctx))
	time.Sleep(2 * time.Second) // the copies are older than the backup
	var backup bytes.Buffer
	trusttest.Must(m.nodes[0].Client.Snapshot(m.ctx, m.dutyToken, &backup))
	trusttest.Must(m.nodes[0].Client.RemoveAccess(m.ctx, m.dutyToken, "leaver"))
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

	m.startAndWaitForSync()
}

// A token that was removed after the backup stays removed if one node still has its local copy of
// the settings.
func TestOneCopyHealsARestore(t *testing.T) {
	runWithStoppedCluster(t, threeNodes, func(m *settingsCluster) {
		const survivingCopies = 1
		m.removeLeaverAndRestoreBackup(survivingCopies)
		m.waitForSettings(m.nodes[2], "the restore is healed", func(s *api.SettingsState) bool {
			return s.Restored.IsZero()
		})
		m.assertTokenRefused("after the restore", m.leaverToken, m.nodes...)
	})
}

// If no local copy of the settings survives a restore, the node reports that access is as in the
// backup. Only settings that were signed after the restore clear the report.
func TestRestoreWithoutACopyIsReported(t *testing.T) {
	runWithStoppedCluster(t, oneNode, func(m *settingsCluster) {
		const survivingCopies = 0
		m.removeLeaverAndRestoreBackup(survivingCopies)
		n := m.nodes[0]

		// signed before the restore
		trusttest.Must(n.Client.PublishSettings(m.ctx, m.signEditedSettings(func(d *settings.Document) { d.Number++ })))
		m.must(n.Stop(), n.Start())
		time.Sleep(10 * time.Second)
		if m.settingsAt(n).Restored.IsZero() {
			m.Error("the state does not say that access is that of the backup")
		}

		trusttest.Must(n.SignSettings()) // its number is taken
		m.must(n.PublishSettings())
		if !m.settingsAt(n).Restored.IsZero() {
			m.Error("a new document does not clear the report")
		}
	})
}

// A mirror learns of added and removed tokens, and keeps them across a restart without its node.
// The node warns of a mirror that has missed a change. The cluster starts with the operators "duty"
// and "leaver".
func TestMirrorFollowsTheSettings(t *testing.T) {
	runWithStoppedCluster(t, oneNode, func(m *settingsCluster) {
		n := m.nodes[0]
		file := filepath.Join(m.TempDir(), "token")
		m.must(os.WriteFile(file, []byte(trusttest.Must(n.AddToken(access.Principal{
			Name:   "city",
			Role:   access.RoleMirror,
			Region: "310100",
		}))), 0o600))
		m.startAndWaitForSync()
		city := trusttest.Must(m.StartMirror("city", func(c *nodetest.Node) {
			c.Config.Mirror.Home = []string{n.URL()}
			c.Config.Mirror.TokenFile = file
			c.Config.API.Followers = &[]string{}
		}, n.URL()))

		m.Cleanup(func() { m.must(city.Stop()) })
		mirrorAccepts := func(token string) bool {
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
		trusttest.Must(n.Client.RemoveAccess(m.ctx, m.dutyToken, "leaver"))
		m.waitForSettings(n, "the mirror reports the change", func(s *api.SettingsState) bool {
			return s.Peers[0].Has.Matches(s.InForce)
		})

		m.must(n.Stop(), city.Stop(), city.Start())
		if !mirrorAccepts(added) {
			m.Error("the mirror refuses the added token")
		}

		if mirrorAccepts(m.leaverToken) {
			m.Error("the mirror accepts the removed token")
		}

		m.startAndWaitForSync()
		m.waitForSettings(n, "the mirror reports again", func(s *api.SettingsState) bool {
			return !s.Peers[0].LastContact.IsZero()
		})

		m.must(city.Stop(), n.RemoveAccess("added"))
		m.waitForSettings(n, "the stopped mirror differs",
			func(s *api.SettingsState) bool { return len(s.MismatchWarnings()) == 1 })
	})
}
