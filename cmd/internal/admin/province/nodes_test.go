package province_test

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// All bundles have the same pin and its list, whichever national list is the newest. The province
// imports a second national list before it adds its fourth node.
func TestAllBundlesPinTheFirstList(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	first := w.province.NationalList
	w.admit("a*")
	w.joinFederation()
	w.addNode(defaultHost)
	for _, name := range []string{"node-1", "node-4"} {
		cfg := w.installAndLoadConfig(name)
		b := trusttest.Must(bundle.Open(w.province.BundleFile(name)))
		if cfg.NationalPinDigest() != first.Digest {
			t.Errorf("%s: cfg.NationalPinDigest() = %v, want %v", name, cfg.NationalPinDigest(), first.Digest)
		}

		if !bytes.Equal(b.Files[config.NationalFile], first.Raw) {
			t.Errorf("%s: the bundle does not contain the first national list", name)
		}

		if b.NationalList != 2 {
			t.Errorf("%s: NationalList = %v, want 2", name, b.NationalList)
		}
	}
}

// Node bundles pin the digest of the first national list. If the coordinator discards that list,
// importing its replacement moves the pin only while no bundle exists. After that,
// JoinOptions.Repin is required. The type patterns only serve to make each list different.
func TestRepin(t *testing.T) {
	w := newWorld(t, province.Options{})
	replacePendingList := func(types string) []byte {
		trusttest.Must(0, w.coordinator.Discard(neverPublished))
		w.admit(types)
		return w.signNationalList()
	}

	trusttest.Must(w.province.ImportNationalList(w.signNationalList()))
	imported := trusttest.Must(w.province.ImportNationalList(replacePendingList("a*")))
	if w.installAndLoadConfig("node-1").NationalPinDigest() != imported.Digest {
		t.Error("the first bundles pin the dropped list")
	}

	list := replacePendingList("b*")
	if _, err := w.province.ImportNationalList(list); refusalCode(err) != trust.NotPinned {
		t.Errorf("ImportNationalList(a list in place of the pinned one) = %v, want %s", err, trust.NotPinned)
	}

	d := trusttest.Must(w.province.Join(list, province.JoinOptions{Repin: true}))
	trusttest.Must(0, w.coordinator.MarkPublished())
	w.admit("c*")

	// A later list changes no pin.
	trusttest.Must(w.province.Join(w.signNationalList(), province.JoinOptions{Repin: true}))
	if got := w.installAndLoadConfig("node-2").NationalPinDigest(); got != d.Digest {
		t.Errorf("pin = %s, want %s", got.Short(), d.Digest.Short())
	}
}

// defaultHost lets the province choose the host of a new node.
const defaultHost = ""

func (w *world) addNode(host string) province.Node {
	return trusttest.Must(w.province.AddNode(trusttest.Must(w.province.NextNodeAddresses(host, 0)), protector))
}

// Repeating the command that adds a node finds that node. Only on loopback does it add another,
// once the first has joined.
func TestAddedNodeIsFoundAgain(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	for host, wantFound := range map[string]bool{"127.0.0.1": false, "10.0.0.9": true} {
		if _, found, err := w.province.FindAddedNode(host, 0); found || err != nil {
			t.Errorf("FindAddedNode(%s) at first = %v, %v, want no node", host, found, err)
		}

		added := w.addNode(host)
		if n, found, _ := w.province.FindAddedNode(host, 0); !found || n.ID != added.ID {
			t.Errorf("FindAddedNode(%s) before it joined = %s, %v, want %s", host, n.ID, found, added.ID)
		}

		trusttest.Must(0, w.province.MarkJoined(added.ID))
		if _, found, _ := w.province.FindAddedNode(host, 0); found != wantFound {
			t.Errorf("FindAddedNode(%s) after it joined = %v, want %v", host, found, wantFound)
		}
	}

	if _, _, err := w.province.FindAddedNode("310000-1", 0); err == nil {
		t.Error("FindAddedNode(a founding node) = nil, want an error")
	}
}

// No later list, request or configuration names a removed node. The province starts with three
// nodes.
func TestRemoveNode(t *testing.T) {
	w := newWorld(t, province.Options{})
	configs := w.joinFederation()
	p := w.province
	removed := p.State.Nodes[1]
	if _, err := p.RemoveNode(removed.ID, keyfile.WithPassphrase("another")); err == nil || p.State.Nodes[1].Gone {
		t.Errorf("RemoveNode() with a wrong passphrase = %v, the node gone: %v; want an error and no change",
			err, p.State.Nodes[1].Gone)
	}

	request, err := p.RemoveNode(removed.ID, protector)
	if err != nil {
		t.Fatal(err)
	}

	hasRemovedPeer := func(peers []national.Peer) bool {
		return slices.ContainsFunc(peers, func(n national.Peer) bool { return n.ID == removed.Peer })
	}
	if request != p.RequestDigest {
		t.Errorf("RemoveNode() = request %s, want %s", request.Short(), p.RequestDigest.Short())
	}

	if hasRemovedPeer(p.Request.Peers) || len(p.Request.Peers) != 2 {
		t.Errorf("the new request names %v, want the two remaining nodes", p.Request.Peers)
	}

	if l := w.publishTrustList(now); hasRemovedPeer(l.Peers) || len(l.Peers) != 2 {
		t.Errorf("the next trust list names %v, want the two that are left", l.Peers)
	}

	if _, err := p.StartPeerRotation(removed.ID, protector); err == nil {
		t.Error("StartPeerRotation() of the node that is gone = nil, want an error")
	}

	written := w.installBundles()
	if !slices.Equal(written, []string{configs[0], configs[2]}) {
		t.Errorf("WriteBundles() wrote %q, want the bundles of nodes 1 and 3", written)
	}

	if keydir.Exists(p.BundleFile("node-2")) {
		t.Error("the bundle of the removed node still exists")
	}

	cfg, err := config.Load(configs[2])
	if err != nil {
		t.Fatal(err)
	}

	if slices.ContainsFunc(cfg.Cluster.Members, func(m config.Member) bool { return m.ID == removed.ID }) {
		t.Errorf("members of %s = %v, want none that is gone", cfg.Node, cfg.Cluster.Members)
	}

	// Its addresses are free, its id is not.
	if _, err := p.AddNode(removed.Addresses, protector); err != nil {
		t.Errorf("AddNode() at the addresses of the node that is gone = %v, want nil", err)
	}

	if added := p.State.Nodes[3]; added.ID == removed.ID {
		t.Errorf("the node that was added has the id %s of the one that is gone", added.ID)
	}

	for i, test := range []struct{ id, want string }{
		{p.State.Nodes[0].ID, ""},
		{p.State.Nodes[2].ID, ""},
		{p.State.Nodes[3].ID, "only remaining node"},
		{"310000-9", "no node"},
	} {
		_, err := p.RemoveNode(test.id, protector)
		if (test.want == "" && err != nil) ||
			(test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want))) {
			t.Errorf("%d: RemoveNode(%s) = %v, want an error with %q", i, test.id, err, test.want)
		}
	}
}

// After every join, removal and move, all current configurations have the same members.
func TestAllConfigurationsNameTheSameMembers(t *testing.T) {
	w := newWorld(t, province.Options{})
	files := w.joinFederation()
	p := w.province
	assertMembers := func(when string, want ...string) {
		t.Helper()
		w.installBundles()
		for _, file := range files {
			cfg, err := config.Load(file)
			if err != nil {
				t.Fatal(err)
			}

			var got []string
			for _, m := range cfg.Cluster.Members {
				got = append(got, m.ID+" "+m.Address)
			}

			if !slices.Equal(got, want) {
				t.Errorf("%s: %s names %q, want %q", when, filepath.Base(file), got, want)
			}
		}
	}

	one := "310000-1 127.0.0.1:7101"
	two := "310000-2 127.0.0.1:7102"
	three := "310000-3 127.0.0.1:7103"
	four := "310000-4 127.0.0.1:7104"
	assertMembers("at first", one, two, three)
	w.addNode(defaultHost)
	files = append(files, w.configFile("node-4"))
	assertMembers("after one was added", one, two, three, four)
	if _, err := p.RemoveNode("310000-2", protector); err != nil {
		t.Fatal(err)
	}

	files = slices.Delete(files, 1, 2)
	assertMembers("after one was removed", one, three, four)
	_, _, err := p.MoveNode("310000-1", province.Addresses{Host: "10.9.0.1", Listen: "192.168.0.1"}, protector)
	if err != nil {
		t.Fatal(err)
	}

	assertMembers("after one moved", "310000-1 192.168.0.1:7101", three, four)
	cfg, err := config.Load(files[0])
	if err != nil {
		t.Fatal(err)
	}

	if cfg.LocalMember().Address != "192.168.0.1:7101" {
		t.Errorf("moved node: cfg.LocalMember().Address = %q, want 192.168.0.1:7101", cfg.LocalMember().Address)
	}

	if cfg.Federation.Listen != "192.168.0.1:7201" {
		t.Errorf("moved node: cfg.Federation.Listen = %q, want 192.168.0.1:7201", cfg.Federation.Listen)
	}

	if cfg.API.Listen != "192.168.0.1:8101" {
		t.Errorf("moved node: cfg.API.Listen = %q, want 192.168.0.1:8101", cfg.API.Listen)
	}

	if !cfg.Cluster.Bootstrap {
		t.Error("moved node: cfg.Cluster.Bootstrap = false, want true")
	}

	operatorProfile := trusttest.Must(profile.Read(filepath.Join(p.Dir(), profile.FileName)))
	if !slices.Equal(operatorProfile.Nodes, p.NodeURLs()) || operatorProfile.Nodes[0] != "https://10.9.0.1:8101" {
		t.Errorf("the operator's profile names %q, want %q", operatorProfile.Nodes, p.NodeURLs())
	}

	certificate := trusttest.Must(keydir.ParseFile(cfg.API.TLS.CertificateFile, clustertls.ParseCertificates))[0]
	if err := certificate.VerifyHostname("10.9.0.1"); err != nil {
		t.Errorf("the HTTPS certificate of the node that moved: %v", err)
	}

	for _, host := range []string{"0.0.0.0", "[::1]", "10.0.0.1:7000"} {
		if _, _, err := p.MoveNode("310000-1", province.Addresses{Host: host}, protector); err == nil {
			t.Errorf("MoveNode(%s) = nil, want an error", host)
		}

		if _, err := province.LayOutNodes([]string{host}, 7100, 1); err == nil {
			t.Errorf("LayOutNodes(%s) = nil, want an error", host)
		}
	}
}

// api.allow has the nodes, because a request to a node's address comes from that address when it is
// made on its machine. It follows joins, moves and removals, and the operator's own ranges stay.
func TestAllowListFollowsNodes(t *testing.T) {
	nodes := trusttest.Must(province.LayOutNodes(
		[]string{"10.44.0.1", "10.44.0.2", "node3.sh.example", "2001:db8::4"},
		7100,
		0,
	))
	w := newWorld(t, province.Options{NodeAddresses: nodes, AllowedRanges: []string{"10.9.0.0/16"}})
	w.joinFederation()
	p := w.province
	if n := w.addNode("10.44.0.5"); n.MemberAddress() != "10.44.0.5:7100" {
		t.Errorf("the new node is at %s, want the same port as on the other machines", n.MemberAddress())
	}

	if _, _, err := p.MoveNode("310000-1", province.Addresses{Host: "10.55.0.1"}, protector); err != nil {
		t.Fatal(err)
	}

	trusttest.Must(p.RemoveNode("310000-2", protector))
	want := []string{"127.0.0.0/8", "::1/128", "10.55.0.1/32", "2001:db8::4/128", "10.44.0.5/32", "10.9.0.0/16"}
	got := trusttest.Must(config.ParseShared([]byte(trusttest.Must(p.SharedSettings())))).API.Allow
	if !slices.Equal(got, want) {
		t.Errorf("api.allow = %q, want %q", got, want)
	}
}

func TestListenAndAdvertisedAddresses(t *testing.T) {
	for name, test := range map[string]struct {
		addresses province.Addresses
		want      string // the member address, cluster.listen, api.listen and api.url
	}{
		"DNS name":  {province.Addresses{Host: "a.example"}, "a.example:7100,0.0.0.0:7100,0.0.0.0:8100,"},
		"localhost": {province.Addresses{Host: "localhost"}, "localhost:7100,,localhost:8100,"},
		"wildcard":  {province.Addresses{Host: "10.0.0.1", Listen: "::"}, "10.0.0.1:7100,[::]:7100,[::]:8100,"},
		"NAT": {
			province.Addresses{Host: "A.example", Listen: "10.1.0.1"},
			"10.1.0.1:7100,,10.1.0.1:8100,https://a.example:8100",
		},
		"cluster through the gateway": {
			province.Addresses{Host: "10.0.0.1", Listen: "10.1.0.1", ClusterHost: "10.0.0.1"},
			"10.0.0.1:7100,10.1.0.1:7100,10.1.0.1:8100,",
		},
		"private DNS name": {
			province.Addresses{Host: "10.0.0.1", ClusterHost: "a.internal"},
			"a.internal:7100,0.0.0.0:7100,10.0.0.1:8100,https://10.0.0.1:8100",
		},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := trusttest.Must(province.LayOutNodes([]string{"10.0.0.1"}, 7100, 0))
			w := newWorld(t, province.Options{NodeAddresses: nodes})
			w.joinFederation()
			if _, _, err := w.province.MoveNode("310000-1", test.addresses, protector); err != nil {
				t.Fatal(err)
			}

			packed := trusttest.Must(w.province.WriteBundles(protector, time.Now(), nil))
			cfg := trusttest.Must(config.Parse(trusttest.Must(bundle.Open(packed[0].File)).Files[config.NodeFile]))
			got := strings.Join([]string{cfg.LocalMember().Address, cfg.Cluster.Listen, cfg.API.Listen, cfg.API.URL},
				",")
			if got != test.want {
				t.Errorf("addresses = %s, want %s", got, test.want)
			}
		})
	}
}
