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

// Joining writes a short, complete configuration for each node, whether its host is an IPv4
// address, a DNS name or an IPv6 address.
func TestNodesCanBeLoaded(t *testing.T) {
	nodes, err := province.LayOutNodes([]string{"10.31.0.1", "node2.sh.example", "2001:db8::3"}, 7100, 3)
	if err != nil {
		t.Fatal(err)
	}

	w := newWorld(t, province.Options{NodeAddresses: nodes})
	written := w.joinFederation()
	if len(written) != 3 {
		t.Fatalf("WriteBundles() wrote %q, want three files", written)
	}

	for i, path := range written {
		c, err := config.Load(path)
		if err != nil {
			t.Errorf("config.Load(%s) = %v", path, err)
			continue
		}

		if c.ProvinceCode() != shanghai {
			t.Errorf("%s: ProvinceCode() = %v, want %v", path, c.ProvinceCode(), shanghai)
		}

		if c.NationalPinDigest() != w.province.NationalList.Digest {
			t.Errorf("%s: NationalPinDigest() = %v, want %v",
				path, c.NationalPinDigest(), w.province.NationalList.Digest)
		}

		if c.LocalMember().ID != w.province.State.Nodes[i].ID {
			t.Errorf("%s: LocalMember().ID = %v, want %v", path, c.LocalMember().ID, w.province.State.Nodes[i].ID)
		}

		c.Keys.Passphrase = []byte(trusttest.Must(w.province.BundlePassphrase("", protector)))
		if opened, err := node.Check(c); !opened || err != nil {
			t.Errorf("Check(%s) = %v, %v, want opened keys", path, opened, err)
		}

		if c.API.TLS == nil {
			t.Errorf("%s: API.TLS is nil", path)
		}

		if c.Keys.AuditFile == "" {
			t.Errorf("%s: Keys.AuditFile is empty", path)
		}

		if len(c.Keys.StorageFiles) != 1 {
			t.Errorf("%s: len(Keys.StorageFiles) = %v, want 1", path, len(c.Keys.StorageFiles))
		}

		if len(c.Keys.EncryptionFiles) != 1 {
			t.Errorf("%s: len(Keys.EncryptionFiles) = %v, want 1", path, len(c.Keys.EncryptionFiles))
		}

		if w.province.TrustList.Draft.EncryptionKey == nil {
			t.Errorf("%s: the draft has no encryption key", path)
		}

		if lines := strings.Count(string(c.SourceFile.Text), "\n"); lines > 12 {
			t.Errorf("%s has %d lines, want about ten:\n%s", path, lines, c.SourceFile.Text)
		}
	}

	c, _ := config.Load(written[1])
	got := c.Cluster.Members[1]
	if got.Address != "node2.sh.example:7100" {
		t.Errorf("second node: got.Address = %q, want node2.sh.example:7100", got.Address)
	}

	if c.Federation.Listen != "0.0.0.0:7200" {
		t.Errorf("second node: Federation.Listen = %q, want 0.0.0.0:7200", c.Federation.Listen)
	}

	if w.province.State.Nodes[1].Multiaddr() != "/dns/node2.sh.example/tcp/7200" {
		t.Errorf("second node: Multiaddr() = %s, want its DNS name and port 7200",
			w.province.State.Nodes[1].Multiaddr())
	}

	if c.API.Listen != "0.0.0.0:8100" {
		t.Errorf("second node: API.Listen = %q, want 0.0.0.0:8100", c.API.Listen)
	}

	got = c.Cluster.Members[2]
	if got.Address != "[2001:db8::3]:7100" {
		t.Errorf("third node: got.Address = %q, want [2001:db8::3]:7100", got.Address)
	}

	if w.province.State.Nodes[2].Multiaddr() != "/ip6/2001:db8::3/tcp/7200" {
		t.Errorf("third node: Multiaddr() = %s, want its IPv6 address and port 7200",
			w.province.State.Nodes[2].Multiaddr())
	}

	if written := w.installBundles(); len(written) > 0 {
		t.Errorf("WriteBundles() without a change wrote %q", written)
	}

	w.admit("a*")
	w.joinFederation()
	if w.province.NationalList.Sequence != 2 {
		t.Errorf("national list %d, want the newer one", w.province.NationalList.Sequence)
	}
}

// ImportNationalList refuses a list that is unsigned, or does not have the province's keys and CA.
func TestImportNationalListRefuses(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	other := newWorld(t, province.Options{})
	other.joinFederation()
	listWithCA := func(der []byte) []byte {
		w.coordinator.Draft.Provinces[0].CACertificate = der
		raw := w.signNationalList()
		if err := w.coordinator.Discard(neverPublished); err != nil {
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
		{"another province's certificate", listWithCA(other.province.NationalEntry().CACertificate), "is for key"},
		{"no certificate", listWithCA([]byte("x")), "reading the CA certificate"},
	} {
		p, err := province.Load(w.province.Dir())
		if err != nil {
			t.Fatal(err)
		}

		if _, err := p.ImportNationalList(test.national); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("ImportNationalList(%s) = %v, want an error with %q", test.name, err, test.want)
		}
	}
}

// An added anchor is accepted with its grant and keys once two of three officers have signed the
// list.
func TestAnAnchorThatCounts(t *testing.T) {
	const lifetimeDays = 7
	w := newWorld(t, province.Options{ListKeyCount: 3, ListThreshold: 2}, licence)
	w.joinFederation()
	raw, a := w.newIssuerRequest("310000-police-1")
	_, err := w.province.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err != nil {
		t.Fatal(err)
	}

	preview, err := w.province.TrustList.Preview(now, lifetimeDays)
	if err != nil {
		t.Fatal(err)
	}

	if len(preview.Warnings) != 0 ||
		!slices.ContainsFunc(trusttest.English(preview.Changes), func(s string) bool {
			return strings.HasPrefix(s, "+ anchor 310000-police-1: 上海市公安局")
		}) {
		t.Errorf("Preview() = %+v, want the anchor added and nothing refused", preview)
	}

	thirdKey := w.province.ListKeyFile(2)
	if s, err := w.province.TrustList.Sign(thirdKey, protector, now, lifetimeDays); err != nil || s.Complete {
		t.Fatalf("Sign(key 3) = %+v, %v, want 1 of 2", s, err)
	}

	s, err := w.province.TrustList.Sign(thirdKey, protector, now, lifetimeDays)
	if err != nil {
		t.Fatalf("Sign(key 3) again: %v", err)
	}

	if s.Signatures != 1 {
		t.Errorf("Sign(key 3) again: Signatures = %v, want 1", s.Signatures)
	}

	if !s.Again {
		t.Error("Sign(key 3) again: Again = false, want true")
	}

	if _, err := w.province.TrustList.ListToPublish(); refusalCode(err) != trust.ThresholdMissed {
		t.Errorf("ListToPublish with 1 of 2 = %v, want %s", err, trust.ThresholdMissed)
	}

	d := w.publishTrustList(now)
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
	if len(issuer.Path) != 3 {
		t.Errorf("len(issuer.Path) = %v, want 3", len(issuer.Path))
	}

	if !issuer.IssuesType(licence) {
		t.Error("issuer.IssuesType(licence) = false, want true")
	}

	if !issuer.AllowsFormat("HT1") {
		t.Error("issuer.AllowsFormat(HT1) = false, want true")
	}

	if issuer.Certificate.OrganizationCode() != police {
		t.Errorf("issuer.Certificate.OrganizationCode() = %v, want %v", issuer.Certificate.OrganizationCode(), police)
	}

	if issuer.Certificate.KeyID() != a.CredentialKey.ID() {
		t.Error("the anchor's credential key differs from the request's")
	}

	if issuer.StatusKeys[0].Key.ID() != a.StatusKey.ID() {
		t.Error("the anchor's status key differs from the request's")
	}

	ca := e.Anchors[0]
	if len(ca.Subjects) != 0 {
		t.Errorf("ca.Subjects = %v, want none", ca.Subjects)
	}

	if ca.IssuesType(licence) {
		t.Error("ca.IssuesType(licence) = true, want false")
	}

	if ca.Covers(issuer.Certificate) {
		t.Error("ca.Covers(issuer.Certificate) = true, want false")
	}
}

// The province may grant only the type licence. AddAnchor refuses an invalid grant at once, and the
// preview warns of a forced one.
func TestAnchorAddWarnsEarly(t *testing.T) {
	const lifetimeDays = 7
	w := newWorld(t, province.Options{}, licence)
	raw, _ := w.newIssuerRequest("police")
	_, err := w.province.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if !errors.Is(err, province.ErrNoNationalList) {
		t.Errorf("AddAnchor without a national list = %v, want ErrNoNationalList", err)
	}

	w.joinFederation()
	for _, test := range []struct {
		name  string
		grant province.AnchorGrant
		want  string
	}{
		{"a type not granted", province.AnchorGrant{Types: []string{licence, "other"}}, string(trust.OverClaim)},
		{"no type", province.AnchorGrant{}, "missing credential type"},
		{"an unknown signer", province.AnchorGrant{Types: []string{licence}, StatusSigner: "me"}, "signer"},
		{
			"an unknown format",
			province.AnchorGrant{Types: []string{licence}, Formats: []string{"DOCX"}},
			"valid formats: HT1",
		},
	} {
		_, err := w.province.TrustList.AddAnchor(raw, test.grant, protector, now)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("AddAnchor(%s) = %v, want an error with %q", test.name, err, test.want)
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
		t.Fatalf("AddAnchor(forced) = %v", err)
	}

	preview, err := w.province.TrustList.Preview(now, lifetimeDays)
	if err != nil {
		t.Fatalf("Preview(forced): %v", err)
	}

	if len(preview.Warnings) != 1 {
		t.Fatalf("Preview(forced): len(preview.Warnings) = %v, want 1", len(preview.Warnings))
	}

	if !strings.Contains(preview.Warnings[0].String(), ": "+string(trust.OverClaim)+": ") {
		t.Errorf("Preview(forced): warning = %q, want %s", preview.Warnings[0].String(), trust.OverClaim)
	}

	_, err = w.province.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err == nil || !strings.Contains(err.Error(), "a different id") {
		t.Errorf("AddAnchor(same id) = %v, want an error with the remedy", err)
	}
}

func TestTheftNamesTheAnchorsOfTheKey(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	raw, _ := w.newIssuerRequest("police")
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
		t.Errorf("AnchorsSharingKey(police) = %q, want only shared", got)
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
		t.Errorf("AnchorSummaries() = %+v, %v, want shared marked with the stolen key of police", listed, err)
	}
}

// Each status change stays in the anchor's history. Changes made in the same second take effect one
// second apart.
func TestAnchorChangeKeepsThePast(t *testing.T) {
	const lifetimeDays = 7
	w := newWorld(t, province.Options{})
	w.joinFederation()
	raw, _ := w.newIssuerRequest("police")
	_, err := w.province.TrustList.AddAnchor(
		raw,
		province.AnchorGrant{Types: []string{licence}, GrantedSince: now - 1000},
		protector,
		now,
	)
	if err != nil {
		t.Fatal(err)
	}

	first := w.publishTrustList(now)
	_, err = w.province.TrustList.ChangeAnchorStatus("nobody", province.AnchorStatusChange{Status: list.Withdrawn}, now)
	if err == nil || !strings.Contains(err.Error(), "police") {
		t.Errorf("ChangeAnchorStatus(nobody) = %v, want an error that names the ids there are", err)
	}

	_, err = w.province.TrustList.ChangeAnchorStatus("police", province.AnchorStatusChange{Status: list.Granted}, now)
	if err == nil {
		t.Error("ChangeAnchorStatus(granted → granted) = nil, want an error")
	}

	_, err = w.province.TrustList.ChangeAnchorStatus("police", province.AnchorStatusChange{
		Status:      list.Withdrawn,
		EffectiveAt: now - 1000,
	}, now)
	if err == nil {
		t.Error("ChangeAnchorStatus(since the grant itself) = nil, want an error")
	}

	for _, c := range []province.AnchorStatusChange{
		{Status: list.Suspended, Reason: "审查"}, {Status: list.Granted},
		{Status: list.Withdrawn, Reason: "机构合并", CompromisedSince: now - 10, LastTrustedIndex: 4},
	} {
		if _, err := w.province.TrustList.ChangeAnchorStatus("police", c, now); err != nil {
			t.Fatal(err)
		}
	}

	preview, err := w.province.TrustList.Preview(now, lifetimeDays)
	if err != nil || !slices.ContainsFunc(trusttest.English(preview.Changes), func(s string) bool {
		return strings.Contains(s, "granted → withdrawn") && strings.Contains(s, "机构合并")
	}) {
		t.Errorf("Preview() = %+v, %v, want the withdrawal with its reason", preview, err)
	}

	second := w.publishTrustList(now)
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

// Signing requires a national list and a list key. A complete list survives a restart, does not
// freeze the draft, and can be discarded only if it was never published.
func TestListLifecycle(t *testing.T) {
	const lifetimeDays = 7
	w := newWorld(t, province.Options{})
	_, err := w.province.TrustList.Sign(w.province.ListKeyFile(0), protector, now, lifetimeDays)
	if !errors.Is(err, province.ErrNoNationalList) {
		t.Errorf("Sign without a national list = %v, want ErrNoNationalList", err)
	}

	w.joinFederation()
	if _, err := w.province.TrustList.ListToPublish(); !errors.Is(err, signing.ErrNothingPending) {
		t.Errorf("ListToPublish of nothing = %v, want ErrNothingPending", err)
	}

	_, err = w.province.TrustList.Sign(filepath.Join(w.province.Dir(), "keys/head-1.pem"), protector, now, lifetimeDays)
	if refusalCode(err) != trust.UnknownKey {
		t.Errorf("Sign(head key) = %v, want %s", err, trust.UnknownKey)
	}

	if _, err := w.province.TrustList.Sign(w.province.ListKeyFile(0), protector, now, lifetimeDays); err != nil {
		t.Fatal(err)
	}

	p, err := province.Load(w.province.Dir())
	if err != nil {
		t.Fatal(err)
	}

	s, err := p.TrustList.PendingProgress()
	if err != nil {
		t.Fatalf("PendingProgress() after a restart: %v", err)
	}

	if s == nil || !s.Complete {
		t.Errorf("PendingProgress() after a restart: got %+v, want a complete list", s)
	}

	raw, _ := w.newIssuerRequest("police")
	_, err = p.TrustList.AddAnchor(raw, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err != nil || p.TrustList.MatchesDraft(p.TrustList.NewestSignedList()) {
		t.Errorf("AddAnchor while a list is being signed = %v, want a draft that differs from that list", err)
	}

	if err := p.TrustList.Discard(maybePublished); !errors.Is(err, signing.ErrFullySigned) {
		t.Errorf("Discard(complete) = %v, want ErrFullySigned", err)
	}

	if err := p.TrustList.Discard(neverPublished); err != nil {
		t.Errorf("Discard(never published) = %v", err)
	}

	if d := p.TrustList.NewestSignedList(); d != nil {
		t.Errorf("NewestSignedList() after Discard = list %d, want none", d.Number)
	}
}

// If the operator signs an authority's statuses, the list accepts the operator's key for that
// authority, and not the authority's own key.
func TestOperatorSigns(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	raw, a := w.newIssuerRequest("police")
	anchor, err := w.province.TrustList.AddAnchor(
		raw,
		province.AnchorGrant{
			Types:        []string{licence},
			StatusSigner: list.SignerOperator,
		},
		protector,
		now,
	)
	if err != nil {
		t.Fatalf("AddAnchor(operator): %v", err)
	}

	if len(anchor.StatusKeys) != 0 {
		t.Fatalf("AddAnchor(operator): anchor.StatusKeys = %v, want none", anchor.StatusKeys)
	}

	d := w.publishTrustList(now)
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
	if refusalCode(err) != trust.UnknownKey {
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
		t.Error("LayOutNodes(2 hosts, 3 nodes) = nil, want an error")
	}

	if _, err := province.LayOutNodes([]string{"a"}, 65000, 3); err == nil {
		t.Error("LayOutNodes(base 65000) = nil, want an error")
	}
}

func TestRequestProofIsBoundToTheKeysRole(t *testing.T) {
	w := newWorld(t, province.Options{ListKeyCount: 2, ListThreshold: 2})
	raw, err := os.ReadFile(filepath.Join(w.province.Dir(), province.RequestFile))
	if err != nil {
		t.Fatal(err)
	}

	r, digest, err := province.ReadRequest(raw)
	if err != nil {
		t.Fatalf("ReadRequest(): %v", err)
	}

	if digest != w.province.RequestDigest {
		t.Fatalf("ReadRequest(): digest = %v, want %v", digest, w.province.RequestDigest)
	}

	if len(r.ListKeys) != 2 {
		t.Fatalf("ReadRequest(): len(ListKeys) = %v, want 2", len(r.ListKeys))
	}

	if !r.ListKeys[0].HasValidProof(national.RoleList, shanghai) {
		t.Error("the list key's proof is invalid")
	}

	if r.ListKeys[0].HasValidProof(national.RoleHead, shanghai) {
		t.Error("the list key's proof is also valid for a head key")
	}
}

// Each node has a cluster certificate that can be opened and renewed, and all nodes have the same
// cluster ID.
func TestNodesHaveCertificates(t *testing.T) {
	layout, err := province.LayOutNodes([]string{"10.31.0.1", "10.31.0.2"}, 7100, 2)
	if err != nil {
		t.Fatal(err)
	}

	w := newWorld(t, province.Options{NodeAddresses: layout})
	ids := map[string]bool{}
	w.joinFederation()
	for i, name := range []string{"node-1", "node-2"} {
		cfg := w.installAndLoadConfig(name)
		ids[cfg.Cluster.ID] = true
		open := func() (*clustertls.Reloader, error) {
			w.installBundles()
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
			t.Errorf("Open(a certificate that begins tomorrow) = %v, and it counts as good: want it opened, and CheckValidity() to say so",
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
