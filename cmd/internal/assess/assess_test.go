//go:build integration

package assess

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/assess/capture"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func resultsOf(run func(*collector, pendingCheck)) (all []Result) {
	c := &collector{report: new(Report)}
	run(c, c.newCheck("", "", ""))
	for _, check := range c.report.Checks {
		all = append(all, check.Result)
	}

	return all
}

func assertResults(t *testing.T, name string, run func(*collector, pendingCheck), want ...Result) {
	t.Helper()
	if got := resultsOf(run); !slices.Equal(got, want) {
		t.Errorf("%s = %v, want %v", name, got, want)
	}
}

// The report on a node without TLCP, storage encryption or a key server lists the high risks with
// their remedies, and renders as a self-contained page.
func TestAssessmentOfANodeWithoutGM(t *testing.T) {
	f := trusttest.Must(nodetest.Start(t.Context(), nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters:   []nodetest.ClusterPlan{{Province: "310000", TLS: true}},
	}))
	defer f.Close()

	cfg := trusttest.Must(config.LoadAndVerify(f.Nodes()[0].ConfigFile))
	r := trusttest.Must(Collect(t.Context(), cfg, Options{}))
	findCheck := func(id string) Check {
		return r.Checks[slices.IndexFunc(r.Checks, func(c Check) bool { return c.ID == id })]
	}

	for id, detail := range map[string]string{
		"http/api":                "明文 HTTP",
		"nodes/cluster":           "TLS 握手",
		"nodes/federation":        "libp2p",
		"storage/headers":         "明文",
		"keys/held":               ".pem",
		"device/keys":             "",
		"login/certificates-only": "",
	} {
		c := findCheck(id)
		if !c.HighRisk {
			t.Errorf("%s: HighRisk = false, want true", id)
		}

		if !strings.Contains(c.Detail, detail) {
			t.Errorf("%s: Detail = %q, want it to contain %q", id, c.Detail, detail)
		}

		if !strings.Contains(c.Remedy, "hutong ") {
			t.Errorf("%s: Remedy = %q, want it to contain %q", id, c.Remedy, "hutong ")
		}
	}

	for id, want := range map[string]Result{
		"files/signed":      Gap,
		"audit/on":          Gap,
		"program/signature": NotChecked,
		"capture/suites":    NotChecked,
		"lists/national":    Observed,
	} {
		if c := findCheck(id); c.Result != want || c.HighRisk {
			t.Errorf("got %+v, want %s", c, want)
		}
	}

	for _, c := range r.Checks {
		if len(c.Clauses) == 0 {
			t.Errorf("%s belongs to no item", c.ID)
		}
	}

	var html strings.Builder
	r.Node = "<script>"
	err := r.WriteHTML(&html)
	if err != nil || regexp.MustCompile(`<script|src=|href="[^#]|%!|`+nodetest.Passphrase).MatchString(html.String()) {
		t.Errorf("WriteHTML = %v, want a self-contained page without secrets:\n%s", err, &html)
	}

	cfg.NationalPin = r.Configuration.String()
	r = trusttest.Must(Collect(t.Context(), cfg, Options{}))
	if findCheck("lists/national").Result != Gap {
		t.Errorf("with another pin: got %+v, want a gap", findCheck("lists/national"))
	}
}

// The settings claim TLCP, but the port does something else. Each call lists the expected results
// of these checks: a TLCP handshake with the configured certificates, rejection of anonymous
// clients (first call only), rejection of TLS, and rejection of plain HTTP. Observed means passed,
// and Gap means failed.
func TestProbesDistrustSettings(t *testing.T) {
	ca := tlcpcerttest.NewCA(t)
	subject := tlcpcert.Subject{Name: "node"}
	pair := ca.Issue(t, subject)
	l := listener{tlcp: &pair, requiresClientCert: true}
	assertProbeResults := func(name string, start func(*httptest.Server), want ...Result) {
		s := httptest.NewUnstartedServer(nil)
		l.address = s.Listener.Addr().String()
		start(s)
		defer s.Close()

		assertResults(t, name, func(c *collector, p pendingCheck) {
			c.protector.Passphrase = []byte(tlcpcerttest.Passphrase)
			c.probeTLCP(t.Context(), l)
			l.checkRejectsProtocol(t.Context(), p, sendTLSClientHello)
			l.checkRejectsProtocol(t.Context(), p, sendPlainHTTP)
		}, want...)
	}

	startTLCP := func(identity func() *tlcp.Identity) func(*httptest.Server) {
		return func(s *httptest.Server) {
			s.Listener = tlcp.NewListener(s.Listener, &tlcp.Config{Identity: identity})
			s.Start()
		}
	}

	var owner collector
	owner.protector.Passphrase = []byte(tlcpcerttest.Passphrase)
	assertProbeResults("anonymous clients",
		startTLCP(trusttest.Must(owner.clientConfigFor(l)).Identity), Observed, Gap, Observed, Observed)
	l.requiresClientCert = false
	assertProbeResults("another pair", startTLCP(ca.IssueAndOpen(t, subject).Identity), Gap, Observed, Observed)
	assertProbeResults("TLS", (*httptest.Server).StartTLS, Gap, Gap, Gap)
	assertProbeResults("a filter", func(s *httptest.Server) {
		s.Config.ConnState = func(c net.Conn, _ http.ConnState) { c.Close() }
		s.Start()
	}, NotChecked, NotChecked, NotChecked)
}

// The tamper check reports a gap unless the verifier accepts the original data and refuses changed
// data.
func TestVerifierMustAcceptAndRefuse(t *testing.T) {
	for name, err := range map[string]error{"accepts all": nil, "refuses all": errors.ErrUnsupported} {
		assertResults(t, name, func(_ *collector, p pendingCheck) {
			p.checkTamperDetection("", []byte{0}, 0, func([]byte) error { return err })
		}, Gap)
	}
}

// A capture passes if it shows this node using TLCP with an SM suite (0xe053), and no RSA suite or
// plaintext. The last arguments of assertResults are the expected results, in order. Observed means
// passed, and Gap means failed. Unidentified connections add a second result.
func TestJudgeCapture(t *testing.T) {
	const ownCertificate, noOwnCertificate = 1, 0
	newGroup := func(p capture.Protocol, suite string, own int) capture.ConnectionGroup {
		return capture.ConnectionGroup{
			ConnectionKind: capture.ConnectionKind{Protocol: p, Suite: suite},
			Connections:    1,
			Own:            own,
		}
	}

	judgeCapture := func(g ...capture.ConnectionGroup) func(*collector, pendingCheck) {
		return func(c *collector, p pendingCheck) { c.recordCaptureResult(p, g) }
	}

	good := newGroup(capture.TLCP, "0xe053", ownCertificate)
	assertResults(t, "empty", judgeCapture(), NotChecked)
	assertResults(t, "of another node", judgeCapture(newGroup(capture.TLCP, "0xe053", noOwnCertificate)), NotChecked)
	assertResults(t, "with a refusal", judgeCapture(good, newGroup(capture.Refused, "", noOwnCertificate)), Observed)
	assertResults(t, "begun late", judgeCapture(good, newGroup(capture.Unknown, "", noOwnCertificate)),
		Observed, NotChecked)
	assertResults(t, "with RSA", judgeCapture(good, newGroup(capture.TLCP, "0xe019", ownCertificate)), Gap)
	assertResults(t, "with plaintext", judgeCapture(good, newGroup(capture.Other, "", noOwnCertificate)), Gap)
}

// The assessment checks that keys are inside the hardware device. Each case adds one key to a head
// key that is. The check passes (Observed) for a secret, which is exempt. It fails (Gap) for a key
// that is protected by a passphrase, or has a creation time (Made) but no slot in the device
// (Index).
func TestJudgeDevice(t *testing.T) {
	judgeDeviceWith := func(k Key) func(*collector, pendingCheck) {
		return func(_ *collector, p pendingCheck) {
			recordDeviceResult(p, "device", []Key{{File: "a", Role: keyclient.RoleHead, Made: 1, Index: 2}, k})
		}
	}

	assertResults(t, "a secret", judgeDeviceWith(Key{File: "b", Role: keyclient.RoleSecret}), Observed)
	assertResults(t, "an imported key", judgeDeviceWith(Key{File: "b", Role: keyclient.RoleAudit, Made: 1}), Gap)
	assertResults(t, "a passphrase", judgeDeviceWith(Key{File: "b"}), Gap)
	assertResults(t, "an unregistered key", judgeDeviceWith(Key{File: "b", Role: keyclient.RoleAudit}), NotChecked)
}

// The report lists the 3 general and the 41 scored items of level 3, as the manual says.
func TestReportListsTheItems(t *testing.T) {
	if got, want := len(parseItems()), 3+41; got != want {
		t.Errorf("len(parseItems()) = %d, want %d", got, want)
	}
}

// The assessment report must declare every use of cryptography other than SM, so exactly these
// packages may import it.
func TestOtherAlgorithmsAreDeclared(t *testing.T) {
	declared := strings.Fields(
		`consensus/internal/members consensus/state consensus/storage/store consensus/transport federation/transport node/server node/security/apitls cmd/internal/assess
		consensus/state/liststore cmd/internal/admin/remedy
		cmd/internal/admin/bundle cmd/internal/admin/province node/security/clustertls node/security/connect
		node/server/console node/tools/doctor node/server/httpapi node/security/keys/keyfile
		node/security/access/openid federation/files
		node/issuing/crls node/security/outbound node/tools/connector/source
		node/query/upstream node/query/queries/home trust/crypto/certs
		trust/crypto/digests trust/credential/sealcheck trust/crypto/sm2sig`,
	)
	slices.Sort(declared)
	other := regexp.MustCompile(`"crypto/(aes|des|ecdh|ecdsa|ed25519|md5|rc4|rsa|sha\d+|tls)"|/noise"|/chacha20`)
	root := os.DirFS("../../..")
	found := map[string]bool{}
	for _, top := range []string{
		"cmd/internal/assess",
		"cmd/internal/admin",
		"consensus",
		"federation",
		"node",
		"trust",
	} {
		fs.WalkDir(root, top, func(file string, _ fs.DirEntry, _ error) error {
			if strings.HasSuffix(file, ".go") &&
				!strings.Contains(file, "test") &&
				other.Match(trusttest.Must(fs.ReadFile(root, file))) {
				found[path.Dir(file)] = true
			}

			return nil
		})
	}

	if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, declared) {
		t.Errorf("other algorithms than SM are in %v, want %v; update algorithms.go and this list", got, declared)
	}
}

func TestMonitorOnAllAddressesIsDeclared(t *testing.T) {
	for address, want := range map[string][]Result{"127.0.0.1:8250": nil, "0.0.0.0:8250": {NotChecked}} {
		cfg := &config.Config{API: config.API{Monitor: address}}
		assertResults(t, address, func(c *collector, _ pendingCheck) {
			c.cfg = cfg
			c.checkMonitor()
		}, want...)

		isDeclared := slices.ContainsFunc(listAlgorithms(cfg), func(a AlgorithmUse) bool {
			return strings.Contains(fmt.Sprint(a), exposedMonitorNote)
		})
		if isDeclared != (want != nil) {
			t.Errorf("%s is declared among the algorithms: %t, want %t", address, isDeclared, want != nil)
		}
	}
}
