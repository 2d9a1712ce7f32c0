package province_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// All configurations have the same pin, whichever national list is the newest.
func TestOnePin(t *testing.T) {
	w := newWorld(t, province.Options{})
	first := w.join()
	pin := w.province.National.Digest
	w.admit("a*")
	w.join()
	if w.province.National.Digest == pin {
		t.Fatal("the second national list has the digest of the first")
	}
	wantPin := func(what, file string) {
		t.Helper()
		c, err := config.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		if c.Pin() != pin {
			t.Errorf("pin of %s = %s, want %s of the first list", what, c.Pin().Short(), pin.Short())
		}
	}
	wantPin("a node that is added", w.addNode())

	if err := os.Remove(first[0]); err != nil {
		t.Fatal(err)
	}
	w.admit("b*")
	if written := w.join(); !slices.Equal(written, first[:1]) {
		t.Fatalf("Nodes() wrote %q, want %q", written, first[:1])
	}
	wantPin("a configuration that is written anew", first[0])

	// Earlier versions stored the pin only in the configurations.
	w.edit(func(state map[string]any) { delete(state, "pin") })
	wantPin("a node that is added to an earlier version's directory", w.addNode())
	for _, file := range first {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	w.admit("c*")
	w.join()
	wantPin("a configuration that is written anew in an earlier version's directory", first[2])
}

// Regenerated configurations do not pin a list that the coordinator dropped.
func TestPinOfAListThatWasDropped(t *testing.T) {
	w := newWorld(t, province.Options{})
	for _, file := range w.take() {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.coordinator.Discard(true); err != nil {
		t.Fatal(err)
	}
	w.admit("a*")
	written := w.join()
	if len(written) != 3 || w.province.National.Sequence != 1 {
		t.Fatalf("Nodes() wrote %q for national list %d, want three files for list 1", written, w.province.National.Sequence)
	}
	c, err := config.Load(written[0])
	if err != nil {
		t.Fatal(err)
	}
	if want := w.province.National.Digest; c.Pin() != want {
		t.Errorf("pin = %s, want %s of the list in the dropped one's place", c.Pin().Short(), want.Short())
	}
}

// Configurations that pin a dropped list cause an error until they are repinned.
func TestRepin(t *testing.T) {
	w := newWorld(t, province.Options{})
	configs := w.take()
	if err := w.coordinator.Discard(true); err != nil {
		t.Fatal(err)
	}
	w.admit("a*")
	list := w.signed()
	if _, err := w.province.ImportNational(list); codeOf(err) != trust.NotPinned {
		t.Errorf("Nodes(a list in place of the pinned one) = %v, want %s", err, trust.NotPinned)
	}
	edit := func(old, new string) {
		t.Helper()
		text, err := os.ReadFile(configs[1])
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(configs[1], []byte(strings.Replace(string(text), old, new, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	edit("level: info", "level: debug")

	data := filepath.Join(w.province.Dir(), "node-2", "data")
	if err := os.MkdirAll(filepath.Join(data, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := w.province.Cluster.Repin(list); codeOf(err) != trust.NotReady {
		t.Errorf("Repin() with data of a node = %v, want %s", err, trust.NotReady)
	}
	if err := os.Remove(filepath.Join(data, "raft")); err != nil {
		t.Fatal(err)
	}
	if changed, err := w.province.Cluster.Repin(list); err != nil || !slices.Equal(changed, configs) {
		t.Fatalf("Repin() = %q, %v, want %q", changed, err, configs)
	}
	if written, err := w.province.ImportNational(list); err != nil || len(written) > 0 {
		t.Errorf("Nodes() after Repin() = %q, %v, want no file and no error", written, err)
	}
	for i, file := range configs {
		c, err := config.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		if want := w.province.National.Digest; c.Pin() != want || (c.Log.Level == "debug") != (i == 1) {
			t.Errorf("%s: pin %s, log level %s; want pin %s and the level as it was", file, c.Pin().Short(), c.Log.Level, want.Short())
		}
	}

	// A later list changes no pin.
	if err := w.coordinator.Published(); err != nil {
		t.Fatal(err)
	}
	w.admit("b*")
	list = w.signed()
	if changed, err := w.province.Cluster.Repin(list); err != nil || len(changed) > 0 {
		t.Errorf("Repin(the next list) = %q, %v, want no change", changed, err)
	}
}

// addNode adds a node and returns the file of its configuration.
func (w *world) addNode() string {
	w.t.Helper()
	addresses, err := w.province.Cluster.NextAddresses("", 0)
	if err != nil {
		w.t.Fatal(err)
	}
	file, err := w.province.Cluster.AddNode(addresses, guard, time.Now())
	if err != nil {
		w.t.Fatal(err)
	}
	return file
}

// edit changes province.json and reloads the province.
func (w *world) edit(change func(state map[string]any)) {
	w.t.Helper()
	path := filepath.Join(w.province.Dir(), "province.json")
	raw, err := os.ReadFile(path)
	if err != nil {
		w.t.Fatal(err)
	}
	var state map[string]any
	if err := json.Unmarshal(raw, &state); err != nil {
		w.t.Fatal(err)
	}
	change(state)
	if raw, err = json.Marshal(state); err != nil {
		w.t.Fatal(err)
	}
	if err := os.WriteFile(path, raw, 0o600); err != nil {
		w.t.Fatal(err)
	}
	if w.province, err = province.Load(w.province.Dir()); err != nil {
		w.t.Fatal(err)
	}
}

// No later list, request or configuration names a removed node.
func TestRemoveNode(t *testing.T) {
	w := newWorld(t, province.Options{})
	configs := w.join()
	p := w.province
	gone := p.State.Nodes[1]
	if _, err := p.Cluster.RemoveNode(gone.ID, keyfile.Under("another")); err == nil || p.State.Nodes[1].Gone {
		t.Errorf("RemoveNode() with a wrong passphrase = %v, the node gone: %v; want an error and no change", err, p.State.Nodes[1].Gone)
	}
	request, err := p.Cluster.RemoveNode(gone.ID, guard)
	if err != nil {
		t.Fatal(err)
	}
	names := func(peers []national.Peer) bool {
		return slices.ContainsFunc(peers, func(n national.Peer) bool { return n.ID == gone.Peer })
	}
	if request != p.Digest || names(p.Request.Peers) || len(p.Request.Peers) != 2 {
		t.Errorf("the new request %s names %v, want %s and the two that are left", request.Short(), p.Request.Peers, p.Digest.Short())
	}
	if l := w.sign(1, now); names(l.Peers) || len(l.Peers) != 2 {
		t.Errorf("the next trust list names %v, want the two that are left", l.Peers)
	}
	if _, err := p.Cluster.RotatePeer(gone.ID, guard); err == nil {
		t.Error("RotatePeer() of the node that is gone = nil, want an error")
	}
	for _, file := range configs {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	w.admit()
	if written := w.join(); !slices.Equal(written, []string{configs[0], configs[2]}) {
		t.Errorf("Nodes() wrote %q, want no configuration for the node that is gone", written)
	}
	cfg, err := config.Load(configs[2])
	if err != nil {
		t.Fatal(err)
	}
	if slices.ContainsFunc(cfg.Cluster.Members, func(m config.Member) bool { return m.ID == gone.ID }) {
		t.Errorf("members of %s = %v, want none that is gone", cfg.Node, cfg.Cluster.Members)
	}

	// Its addresses are free, its id is not.
	if _, err := p.Cluster.AddNode(gone.Addresses, guard, time.Now()); err != nil {
		t.Errorf("AddNode() at the addresses of the node that is gone = %v, want nil", err)
	}
	if added := p.State.Nodes[3]; added.ID == gone.ID {
		t.Errorf("the node that was added has the id %s of the one that is gone", added.ID)
	}
	for i, test := range []struct{ id, want string }{{p.State.Nodes[0].ID, ""}, {p.State.Nodes[2].ID, ""}, {p.State.Nodes[3].ID, "only node"}, {"310000-9", "no node"}} {
		_, err := p.Cluster.RemoveNode(test.id, guard)
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%d: RemoveNode(%s) = %v, want an error with %q", i, test.id, err, test.want)
		}
	}
}

// After every join, removal and move, all current configurations have the same members.
func TestAllConfigurationsNameTheSameMembers(t *testing.T) {
	w := newWorld(t, province.Options{})
	files := w.join()
	p := w.province
	same := func(when string, want ...string) {
		t.Helper()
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
	one, two, three, four := "310000-1 127.0.0.1:7101", "310000-2 127.0.0.1:7102", "310000-3 127.0.0.1:7103", "310000-4 127.0.0.1:7104"
	same("at first", one, two, three)
	files = append(files, w.addNode())
	same("after one was added", one, two, three, four)
	if _, err := p.Cluster.RemoveNode("310000-2", guard); err != nil {
		t.Fatal(err)
	}
	files = slices.Delete(files, 1, 2)
	same("after one was removed", one, three, four)
	if _, _, err := p.Cluster.MoveNode("310000-1", "10.9.0.1", "192.168.0.1", guard); err != nil {
		t.Fatal(err)
	}
	same("after one moved", "310000-1 10.9.0.1:7101", three, four)
	cfg, err := config.Load(files[0])
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Cluster.Listen != "192.168.0.1:7101" || cfg.Federation.Listen != "192.168.0.1:7201" || cfg.API.Listen != "192.168.0.1:8101" || !cfg.Cluster.Bootstrap {
		t.Errorf("the node that moved listens on %s, %s and %s, want 192.168.0.1 and its ports", cfg.Cluster.Listen, cfg.Federation.Listen, cfg.API.Listen)
	}
	for _, host := range []string{"0.0.0.0", "[::1]", "10.0.0.1:7000"} {
		if _, _, err := p.Cluster.MoveNode("310000-1", host, "", guard); err == nil {
			t.Errorf("MoveNode(%s) = nil, want an error", host)
		}
		if _, err := province.Layout([]string{host}, 7100, 1); err == nil {
			t.Errorf("Layout(%s) = nil, want an error", host)
		}
	}
}

func TestRemoveNodeWhileAListIsSigned(t *testing.T) {
	w := newWorld(t, province.Options{ListKeys: 2, ListThreshold: 2})
	w.join()
	if _, err := w.province.List.Sign(w.province.ListKeyFile(0), guard, now, signing.DefaultDays); err != nil {
		t.Fatal(err)
	}
	if _, err := w.province.Cluster.RemoveNode("310000-2", guard); !errors.Is(err, signing.ErrPending) {
		t.Errorf("RemoveNode() while a list is signed = %v, want ErrPending: that list names the node", err)
	}
}

// TestAllowListHasNodes: a request to a node's address comes from that address when it is made on its machine.
func TestAllowListHasNodes(t *testing.T) {
	for _, test := range []struct {
		hosts []string
		want  []string
	}{
		{[]string{"127.0.0.1"}, nil},
		{[]string{"10.44.0.1"}, []string{"10.44.0.1/32"}},
		{[]string{"10.44.0.1", "node2.sh.example", "2001:db8::3"}, []string{"10.44.0.1/32", "2001:db8::3/128"}},
	} {
		nodes, err := province.Layout(test.hosts, 7100, 3)
		if err != nil {
			t.Fatal(err)
		}
		w := newWorld(t, province.Options{Nodes: nodes})
		w.join()
		want := append([]string{"127.0.0.0/8", "::1/128"}, test.want...)
		if got := w.province.Cluster.NodeConfig(1).API.Allow; !slices.Equal(got, want) {
			t.Errorf("api.allow with hosts %q = %q, want %q", test.hosts, got, want)
		}
	}
}

// api.allow follows joins, moves and removals. The operator's own ranges stay, and a new node inherits them.
func TestAllowListFollowsNodes(t *testing.T) {
	nodes, err := province.Layout([]string{"10.44.0.1", "10.44.0.2", "10.44.0.3"}, 7100, 3)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t, province.Options{Nodes: nodes})
	files := w.join()
	p := w.province
	always := []string{"127.0.0.0/8", "::1/128"}
	for i, file := range files {
		ranges := append(slices.Clone(always), "10.9.0.0/16", "10.44.0.1/32", "10.44.0.2/32", "10.44.0.3/32")
		if i == 0 {
			ranges = append(ranges, "10.8.0.0/16") // of this node alone
		}
		if err := config.SetAllowed(file, ranges); err != nil {
			t.Fatal(err)
		}
	}
	a, err := p.Cluster.NextAddresses("10.44.0.4", 0)
	if err != nil {
		t.Fatal(err)
	}
	added, err := p.Cluster.AddNode(a, guard, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := p.Cluster.MoveNode("310000-1", "10.55.0.1", "", guard); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Cluster.RemoveNode("310000-2", guard); err != nil {
		t.Fatal(err)
	}
	want := append(slices.Clone(always), "10.9.0.0/16", "10.44.0.3/32", "10.44.0.4/32", "10.55.0.1/32")
	for i, file := range []string{files[0], files[2], added} {
		cfg, err := config.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		want := slices.Clone(want)
		if i == 0 {
			want = append(want, "10.8.0.0/16")
		}
		slices.Sort(want)
		if got := slices.Sorted(slices.Values(cfg.API.Allow)); !slices.Equal(got, want) {
			t.Errorf("api.allow of %s = %q, want %q", cfg.Node, got, want)
		}
	}
}

// New and regenerated configurations inherit the cluster-wide settings.
func TestNewNodesInheritSettings(t *testing.T) {
	w := newWorld(t, province.Options{})
	files := w.join()
	for i, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		changed := strings.Replace(string(text), "exchange: 10s", "exchange: 10s\n  networkKey: federation.key", 1)
		if i == 0 {
			changed += "records:\n  off: true\n" // not on all nodes
			changed += "crls:\n"                 // the other files have inherited this section with its defaults
		}
		changed = strings.Replace(changed, "crls:\n", "crls:\n  allow: [100.64.0.0/10]\n", 1)
		if err := os.WriteFile(file, []byte(changed), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	added := w.addNode()
	if err := os.Remove(files[1]); err != nil {
		t.Fatal(err)
	}
	w.admit("a*")
	w.join()
	for _, file := range []string{added, files[1]} {
		cfg, err := config.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(cfg.CRLs.Allow, []string{"100.64.0.0/10"}) || cfg.Federation.NetworkKey != filepath.Join(filepath.Dir(file), "federation.key") || cfg.Records.Off {
			t.Errorf("%s fetches CRLs from %q, has network key %q and records off: %v; want what all others have",
				filepath.Base(file), cfg.CRLs.Allow, cfg.Federation.NetworkKey, cfg.Records.Off)
		}
	}
}
