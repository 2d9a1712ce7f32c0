package province_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestNodesCanBeLoaded(t *testing.T) {
	nodes, err := province.LayOutNodes([]string{"10.31.0.1", "node2.sh.example", "2001:db8::3"}, 7100, 3)
	if err != nil {
		t.Fatal(err)
	}

	w := newWorld(t, province.Options{NodeAddresses: nodes})
	written := w.join()
	if len(written) != 3 {
		t.Fatalf("Nodes() wrote %q, want three files", written)
	}

	for i, path := range written {
		c, err := config.Load(path)
		if err != nil {
			t.Errorf("config.Load(%s) = %v", path, err)
			continue
		}

		if c.ProvinceCode() != shanghai ||
			c.NationalPinDigest() != w.province.NationalList.Digest ||
			c.LocalMember().ID != w.province.State.Nodes[i].ID {
			t.Errorf("%s = %+v, want this province, the list's digest and node %d's id", path, c, i+1)
		}

		c.Keys.Passphrase = []byte(trusttest.Must(w.province.BundlePassphrase("", protector)))
		if opened, err := node.Check(c); !opened || err != nil {
			t.Errorf("Check(%s) = %v, %v, want opened keys", path, opened, err)
		}

		if c.API.TLS == nil ||
			c.Keys.AuditFile == "" ||
			len(c.Keys.StorageFiles) != 1 ||
			len(c.Keys.EncryptionFiles) != 1 ||
			w.province.TrustList.Draft.EncryptionKey == nil {
			t.Errorf("%s has HTTPS %v and the keys %+v, want HTTPS and audit, storage and encryption keys",
				path, c.API.TLS, c.Keys)
		}

		if lines := strings.Count(string(c.SourceFile.Text), "\n"); lines > 12 {
			t.Errorf("%s has %d lines, want about ten:\n%s", path, lines, c.SourceFile.Text)
		}
	}

	c, _ := config.Load(written[1])
	got := c.Cluster.Members[1]
	if got.Address != "node2.sh.example:7100" ||
		c.Federation.Listen != "0.0.0.0:7200" ||
		w.province.State.Nodes[1].Multiaddr() != "/dns/node2.sh.example/tcp/7200" ||
		c.API.Listen != "0.0.0.0:8100" {
		t.Errorf("second member = %+v with API %s, want ports 7100, 7200 and 8100 on all addresses", got, c.API.Listen)
	}

	got = c.Cluster.Members[2]
	if got.Address != "[2001:db8::3]:7100" || w.province.State.Nodes[2].Multiaddr() != "/ip6/2001:db8::3/tcp/7200" {
		t.Errorf("third member = %+v, want an IPv6 address in brackets", got)
	}

	if written := w.install(); len(written) > 0 {
		t.Errorf("Pack() without a change wrote %q", written)
	}

	w.admit("a*")
	w.join()
	if w.province.NationalList.Sequence != 2 {
		t.Errorf("national list %d, want the newer one", w.province.NationalList.Sequence)
	}
}

func TestNodesRefuses(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.join()
	other := newWorld(t, province.Options{})
	other.join()
	withCA := func(der []byte) []byte {
		w.coordinator.Draft.Provinces[0].CACertificate = der
		raw := w.signed()
		if err := w.coordinator.Discard(true); err != nil {
			t.Fatal(err)
		}

		return raw
	}

	unsigned, err := w.province.NationalList.List.Sign()
	if err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		name     string
		national []byte
		want     string
	}{
		{"a list without signatures", unsigned, string(trust.ThresholdMissed)},
		{"another country's list", other.province.NationalList.Raw, "do not match those in"},
		{"another province's certificate", withCA(other.province.NationalEntry().CACertificate), "is for key"},
		{"no certificate", withCA([]byte("x")), "reading the CA certificate"},
	} {
		p, err := province.Load(w.province.Dir())
		if err != nil {
			t.Fatal(err)
		}

		if _, err := p.ImportNationalList(test.national); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("Nodes(%s) = %v, want an error with %q", test.name, err, test.want)
		}
	}
}

func TestAnAnchorThatCounts(t *testing.T) {
	w := newWorld(t, province.Options{ListKeyCount: 3, ListThreshold: 2}, licence)
	w.join()
	raw, a := w.issuer("310000-police-1")
	_, err := w.province.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err != nil {
		t.Fatal(err)
	}

	preview, err := w.province.TrustList.Preview(now, 7)
	if err != nil {
		t.Fatal(err)
	}

	if len(preview.Warnings) != 0 ||
		!slices.ContainsFunc(trusttest.English(preview.Changes), func(s string) bool {
			return strings.HasPrefix(s, "+ anchor 310000-police-1: 上海市公安局")
		}) {
		t.Errorf("Preview() = %+v, want the anchor added and nothing refused", preview)
	}

	if s, err := w.province.TrustList.Sign(w.province.ListKeyFile(2), protector, now, 7); err != nil || s.Complete {
		t.Fatalf("ListSign(key 3) = %+v, %v, want 1 of 2", s, err)
	}

	s, err := w.province.TrustList.Sign(w.province.ListKeyFile(2), protector, now, 7)
	if err != nil || s.Signatures != 1 || !s.Again {
		t.Errorf("ListSign(key 3) again = %+v, %v, want still 1 of 2", s, err)
	}

	if _, err := w.province.TrustList.ListToPublish(); codeOf(err) != trust.ThresholdMissed {
		t.Errorf("ListToPublish with 1 of 2 = %v, want %s", err, trust.ThresholdMissed)
	}

	d := w.sign(1, now)
	if err := d.CheckSigned(w.province.NationalEntry()); err != nil {
		t.Errorf("CheckSigned() = %v", err)
	}

	if d.NextUpdate != now+7*86400 {
		t.Errorf("next update %v, want seven days after %v", d.NextUpdate, now)
	}

	e := list.Evaluate(d, w.province.NationalEntry(), w.province.NationalList.Roots)
	if len(e.RefusedAnchors) != 0 || len(e.Anchors) != 2 {
		t.Fatalf("Evaluate() = %d anchors, refused %+v, want the CA and the issuer", len(e.Anchors), e.RefusedAnchors)
	}

	issuer := e.Anchors[1]
	if len(issuer.Path) != 3 ||
		!issuer.IssuesType(licence) ||
		!issuer.AllowsFormat("HT1") ||
		issuer.Certificate.OrganizationCode() != police {
		t.Errorf("anchor = %+v, want a path over the CA to the root and the grant", issuer.Anchor)
	}

	if issuer.Certificate.KeyID() != a.CredentialKey.ID() || issuer.StatusKeys[0].Key.ID() != a.StatusKey.ID() {
		t.Error("the anchor has other keys than the request")
	}

	if ca := e.Anchors[0]; len(ca.Subjects) != 0 || ca.IssuesType(licence) || ca.Covers(issuer.Certificate) {
		t.Errorf("the CA's anchor = %+v, want one that speaks for nobody", ca.Anchor)
	}
}

func TestAnchorAddWarnsEarly(t *testing.T) {
	w := newWorld(t, province.Options{}, licence)
	raw, _ := w.issuer("police")
	_, err := w.province.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if !errors.Is(err, province.ErrNoNationalList) {
		t.Errorf("AnchorAdd without a national list = %v, want ErrNoNationalList", err)
	}

	w.join()
	for _, test := range []struct {
		name  string
		grant province.AnchorGrant
		want  string
	}{
		{"a type not granted", province.AnchorGrant{Types: []string{licence, "other"}}, string(trust.OverClaim)},
		{"no type", province.AnchorGrant{}, "missing credential type"},
		{"an unknown signer", province.AnchorGrant{Types: []string{licence}, StatusSigner: "me"}, "signer"},
		{"an unknown coverage", province.AnchorGrant{Types: []string{licence}, StatusCoverage: "some"}, "coverage"},
		{
			"an unknown format",
			province.AnchorGrant{Types: []string{licence}, Formats: []string{"DOCX"}},
			"valid formats: HT1",
		},
	} {
		_, err := w.province.TrustList.AddAnchor(raw, test.grant, protector, now)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("AnchorAdd(%s) = %v, want an error with %q", test.name, err, test.want)
		}
	}

	if len(w.province.TrustList.Draft.Anchors) != 0 {
		t.Errorf("refused anchors left %d in the draft", len(w.province.TrustList.Draft.Anchors))
	}

	_, err = w.province.TrustList.AddAnchor(
		raw,
		province.AnchorGrant{Types: []string{"other"}, Force: true},
		protector,
		now,
	)
	if err != nil {
		t.Fatalf("AnchorAdd(forced) = %v", err)
	}

	preview, err := w.province.TrustList.Preview(now, 7)
	if err != nil ||
		len(preview.Warnings) != 1 ||
		!strings.Contains(preview.Warnings[0].String(), ": "+string(trust.OverClaim)+": ") {
		t.Errorf("Preview(forced) = %+v, %v, want the anchor among the refused", preview, err)
	}

	_, err = w.province.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err == nil || !strings.Contains(err.Error(), "a different id") {
		t.Errorf("AnchorAdd(same id) = %v, want an error with the remedy", err)
	}
}

func TestTheftNamesTheAnchorsOfTheKey(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.join()
	raw, _ := w.issuer("police")
	_, err := w.province.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err != nil {
		t.Fatal(err)
	}

	draft := &w.province.TrustList.Draft.Anchors
	own := (*draft)[slices.IndexFunc(*draft, func(a list.Anchor) bool { return a.ID == "police" })]
	shared := own
	shared.ID = "shared"
	shared.StatusKeys = nil
	*draft = append(*draft, shared)
	if got := w.province.TrustList.Draft.AnchorsSharingKey(&own); !slices.Equal(got, []string{"shared"}) {
		t.Errorf("SameKey(police) = %q, want only shared", got)
	}

	theft := province.AnchorStatusChange{Status: list.Withdrawn, Reason: "stolen", CompromisedSince: now}
	if _, err := w.province.TrustList.ChangeAnchorStatus("police", theft, now+1); err != nil {
		t.Fatal(err)
	}

	listed, err := w.province.TrustList.AnchorSummaries(now + 1)
	if err != nil ||
		!slices.ContainsFunc(listed, func(a province.AnchorSummary) bool {
			return a.ID == "shared" && a.StolenKeyOf == "police"
		}) {
		t.Errorf("Anchors() = %+v, %v, want shared marked with the stolen key of police", listed, err)
	}
}

func TestAnchorChangeKeepsThePast(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.join()
	raw, _ := w.issuer("police")
	_, err := w.province.TrustList.AddAnchor(
		raw,
		province.AnchorGrant{Types: []string{licence}, GrantedSince: now - 1000},
		protector,
		now,
	)
	if err != nil {
		t.Fatal(err)
	}

	first := w.sign(1, now)
	_, err = w.province.TrustList.ChangeAnchorStatus("nobody", province.AnchorStatusChange{Status: list.Withdrawn}, now)
	if err == nil || !strings.Contains(err.Error(), "police") {
		t.Errorf("AnchorStatusChange(nobody) = %v, want an error that names the ids there are", err)
	}

	_, err = w.province.TrustList.ChangeAnchorStatus("police", province.AnchorStatusChange{Status: list.Granted}, now)
	if err == nil {
		t.Error("AnchorStatusChange(granted → granted) = nil, want an error")
	}

	_, err = w.province.TrustList.ChangeAnchorStatus("police", province.AnchorStatusChange{
		Status:      list.Withdrawn,
		EffectiveAt: now - 1000,
	}, now)
	if err == nil {
		t.Error("AnchorStatusChange(since the grant itself) = nil, want an error")
	}

	for _, c := range []province.AnchorStatusChange{
		{Status: list.Suspended, Reason: "审查"}, {Status: list.Granted},
		{Status: list.Withdrawn, Reason: "机构合并", CompromisedSince: now - 10, LastTrustedIndex: 4},
	} {
		if _, err := w.province.TrustList.ChangeAnchorStatus("police", c, now); err != nil {
			t.Fatal(err)
		}
	}

	preview, err := w.province.TrustList.Preview(now, 7)
	if err != nil || !slices.ContainsFunc(trusttest.English(preview.Changes), func(s string) bool {
		return strings.Contains(s, "granted → withdrawn") && strings.Contains(s, "机构合并")
	}) {
		t.Errorf("Preview() = %+v, %v, want the withdrawal with its reason", preview, err)
	}

	second := w.sign(1, now)
	err = errors.Join(second.CheckFollows(first), second.CheckKeepsHistory(first))
	if err != nil || second.Number != 2 {
		t.Errorf("list %d after list 1 = %v, want a list 2 that follows and keeps", second.Number, err)
	}

	e := list.Evaluate(second, w.province.NationalEntry(), w.province.NationalList.Roots)
	a := e.Anchors[slices.IndexFunc(e.Anchors, func(a *list.AcceptedAnchor) bool { return a.ID == "police" })]
	for at, want := range map[trust.Time]list.Status{
		now - 1001: "",
		now - 1000: list.Granted,
		now:        list.Suspended,
		now + 1:    list.Granted,
		now + 2:    list.Withdrawn,
	} {
		if got, _, _ := a.StatusAt(at); got != want {
			t.Errorf("StatusAt(%v) = %q, want %q", at, got, want)
		}
	}

	if a.CompromisedSince != now-10 || *a.LastTrustedIndex != 4 {
		t.Errorf("compromised since %v, last trusted %v, want what was said", a.CompromisedSince, a.LastTrustedIndex)
	}
}

func TestListLifecycle(t *testing.T) {
	w := newWorld(t, province.Options{})
	_, err := w.province.TrustList.Sign(w.province.ListKeyFile(0), protector, now, 7)
	if !errors.Is(err, province.ErrNoNationalList) {
		t.Errorf("ListSign without a national list = %v, want ErrNoNationalList", err)
	}

	w.join()
	if _, err := w.province.TrustList.ListToPublish(); !errors.Is(err, signing.ErrNothingPending) {
		t.Errorf("ListToPublish of nothing = %v, want ErrNothingPending", err)
	}

	_, err = w.province.TrustList.Sign(filepath.Join(w.province.Dir(), "keys/head-1.pem"), protector, now, 7)
	if codeOf(err) != trust.UnknownKey {
		t.Errorf("ListSign(head key) = %v, want %s", err, trust.UnknownKey)
	}

	if _, err := w.province.TrustList.Sign(w.province.ListKeyFile(0), protector, now, 7); err != nil {
		t.Fatal(err)
	}

	p, err := province.Load(w.province.Dir())
	if err != nil {
		t.Fatal(err)
	}

	if s, err := p.TrustList.PendingProgress(); err != nil || s == nil || !s.Complete {
		t.Errorf("Pending() after a new start = %+v, %v, want a complete list", s, err)
	}

	raw, _ := w.issuer("police")
	_, err = p.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err != nil || p.TrustList.MatchesDraft(p.TrustList.NewestSignedList()) {
		t.Errorf("AddAnchor while a list is being signed = %v, want a draft that differs from that list", err)
	}

	if err := p.TrustList.Discard(false); !errors.Is(err, signing.ErrFullySigned) {
		t.Errorf("Discard(complete) = %v, want ErrFullySigned", err)
	}

	if err := p.TrustList.Discard(true); err != nil {
		t.Errorf("Discard(never published) = %v", err)
	}

	if d := p.TrustList.NewestSignedList(); d != nil {
		t.Errorf("Newest() after Discard = list %d, want none", d.Number)
	}
}

func TestOperatorSigns(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.join()
	raw, a := w.issuer("police")
	anchor, err := w.province.TrustList.AddAnchor(
		raw,
		province.AnchorGrant{
			Types:          []string{licence},
			StatusSigner:   list.SignerOperator,
			StatusCoverage: list.CoverageNone,
		},
		protector,
		now,
	)
	if err != nil || len(anchor.StatusKeys) != 0 || anchor.StatusCoverage.Kind != list.CoverageNone {
		t.Fatalf("AnchorAdd(operator) = %+v, %v, want no status key and no coverage", anchor, err)
	}

	d := w.sign(1, now)
	operator := d.OperatorStatusKeys[0].Key.ID()
	counter := statuslog.NewCounter(&d.List)
	err = counter.CheckSigner(statuslog.LeafMeta{
		Province:  d.Province,
		KeyID:     operator,
		Authority: police,
		Operator:  true,
	})
	if err != nil {
		t.Errorf("CheckSigner(operator) = %v", err)
	}

	err = counter.CheckSigner(statuslog.LeafMeta{Province: d.Province, KeyID: a.StatusKey.ID(), Authority: police})
	if codeOf(err) != trust.UnknownKey {
		t.Errorf("CheckSigner(the authority's own) = %v, want %s", err, trust.UnknownKey)
	}
}

func TestCreateRefuses(t *testing.T) {
	nodes, err := province.LayOutNodes([]string{"127.0.0.1"}, 7100, 1)
	if err != nil {
		t.Fatal(err)
	}

	for name, o := range map[string]province.Options{
		"an unknown province":      {Code: "990000", NodeAddresses: nodes},
		"no node":                  {Code: shanghai},
		"a threshold out of reach": {Code: shanghai, NodeAddresses: nodes, ListKeyCount: 1, ListThreshold: 2},
		"a wrong authority":        {Code: shanghai, NodeAddresses: nodes, Authority: "x"},
	} {
		dir := filepath.Join(t.TempDir(), "p")
		if _, err := province.Create(dir, protector, o); err == nil {
			t.Errorf("Create(%s) = nil, want an error", name)
		}

		if _, err := os.Stat(dir); err == nil {
			t.Errorf("Create(%s) left a directory", name)
		}
	}

	if _, err := province.LayOutNodes([]string{"a", "b"}, 7100, 3); err == nil {
		t.Error("Layout(2 hosts, 3 nodes) = nil, want an error")
	}

	if _, err := province.LayOutNodes([]string{"a"}, 65000, 3); err == nil {
		t.Error("Layout(base 65000) = nil, want an error")
	}
}

func TestRequestNeedsEveryProof(t *testing.T) {
	w := newWorld(t, province.Options{ListKeyCount: 2, ListThreshold: 2})
	raw, err := os.ReadFile(filepath.Join(w.province.Dir(), province.RequestFile))
	if err != nil {
		t.Fatal(err)
	}

	r, digest, err := province.ReadRequest(raw)
	if err != nil || digest != w.province.RequestDigest || len(r.ListKeys) != 2 {
		t.Fatalf("ReadRequest(own) = %+v, %v", r, err)
	}

	if !r.ListKeys[0].HasValidProof(national.RoleList, shanghai) ||
		r.ListKeys[0].HasValidProof(national.RoleHead, shanghai) {
		t.Error("a list key's proof is for another role")
	}
}

// Each node has a certificate and a configuration that names it; without one, the nodes may not be
// on two machines.
func TestNodesHaveCertificates(t *testing.T) {
	layout, err := province.LayOutNodes([]string{"10.31.0.1", "10.31.0.2"}, 7100, 2)
	if err != nil {
		t.Fatal(err)
	}

	w := newWorld(t, province.Options{NodeAddresses: layout})
	ids := map[string]bool{}
	w.join()
	for i, name := range []string{"node-1", "node-2"} {
		cfg := w.installed(name)
		ids[cfg.Cluster.ID] = true
		open := func() (*clustertls.Reloader, error) {
			w.install()
			return clustertls.Open(clustertls.Config{
				Province:        shanghai,
				NodeID:          cfg.Node,
				CertificateFile: cfg.Cluster.TLS.CertificateFile,
				KeyFile:         cfg.Cluster.TLS.KeyFile,
				CAFile:          cfg.Cluster.TLS.CAFile,
				Protector:       keyfile.Protector{Passphrase: cfg.Keys.Passphrase},
				Logger:          slog.New(slog.DiscardHandler),
			})
		}

		opened, err := open()
		if err != nil {
			t.Fatal(err)
		}

		before := opened.ExpiresAt()
		if err := w.province.RenewCertificates(protector, time.Now().Add(24*time.Hour)); err != nil {
			t.Fatal(err)
		}

		if early, err := open(); err != nil || early.CheckValidity() == nil {
			t.Errorf("Open(a certificate that begins tomorrow) = %v, and it counts as good: want it opened, and Ended() to say so",
				err)
		}

		renewedAt := time.Now().Add(time.Duration(i+1) * 10 * time.Minute)
		if err := w.province.RenewCertificates(protector, renewedAt); err != nil {
			t.Fatal(err)
		}

		after, err := open()
		if err != nil {
			t.Fatal(err)
		}

		if !after.ExpiresAt().After(before) {
			t.Errorf("%s: the renewed certificate ends %s, want later than %s", cfg.Node, after.ExpiresAt(), before)
		}
	}

	if len(ids) != 1 || ids[""] {
		t.Errorf("cluster.id of the nodes = %v, want one for all", ids)
	}
}
