package config

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestExamplesLoad(t *testing.T) {
	files, err := filepath.Glob("../../configs/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("configs/*.yaml: %d files, %v", len(files), err)
	}
	for _, file := range files {
		cfg, err := Load(file)
		if err != nil {
			t.Errorf("Load(%s) = %v", file, err)
			continue
		}
		if cfg.Mirror != nil {
			continue // see TestMirror
		}
		if !filepath.IsAbs(cfg.DataDir) || !filepath.IsAbs(cfg.Keys.Head[0]) {
			t.Errorf("Load(%s): paths are not absolute: %s, %s", file, cfg.DataDir, cfg.Keys.Head[0])
		}
		if cfg.Self().ID != cfg.Node {
			t.Errorf("Load(%s).Self() = %q, want %q", file, cfg.Self().ID, cfg.Node)
		}
	}
}

func good(t *testing.T) string {
	text, err := os.ReadFile("../../configs/node.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestRefusals(t *testing.T) {
	text := good(t)
	for _, c := range []struct{ name, old, new, want string }{
		{"unknown key", "log:", "lug:", "lug"},
		{"unknown nested key", "bootstrap: true", "bootstrapp: true", "bootstrapp"},
		{"repeated key", "node: shanghai-1", "node: shanghai-1\nnode: shanghai-2", "node"},
		{"bad province", `"310000"`, `"310101"`, "province"},
		{"short pin", `nationalPin: "0000`, `nationalPin: "00`, "nationalPin"},
		{"node not a member", "node: shanghai-1", "node: shanghai-9", "shanghai-9"},
		{"member twice", "{id: shanghai-2", "{id: shanghai-1", "also appears in"},
		{"same address twice", "10.31.0.2:7100", "10.31.0.1:7100", "also appears in"},
		{"port 0", "10.31.0.2:7100", "10.31.0.2:0", "fixed port"},
		{"no listen address", "listen: 10.31.0.1:8100", "listen: nowhere", "api.listen"},
		{"a port beyond all", "listen: 10.31.0.1:8100", "listen: 10.31.0.1:81030", "81030"},
		{"a member at no port", "10.31.0.2:7100", "10.31.0.2:81030", "81030"},
		{"a member at all addresses", "10.31.0.2:7100", "0.0.0.0:7100", "cluster.members[1].address"},
		{"a federation address that is none", "listen: 10.31.0.1:7200", "listen: nowhere", "federation.listen"},
		{"a name to listen on", "  bootstrap: true", "  listen: node.example:7100\n  bootstrap: true", "cluster.listen"},
		{"bad range", "10.31.0.0/16", "10.31.0.0/99", "api.allow[1]"},
		{"rate without burst", "burst: 400", "burst: 0", "api.rate"},
		{"bad duration", "exchange: 10s", "exchange: 10", "duration"},
		{"too fast an exchange", "exchange: 10s", "exchange: 1ms", "federation.exchange"},
		{"bad range of CRLs", "log:", "crls: {allow: [10.0.0.1]}\nlog:", "crls.allow[0]"},
		{"bad range of peers", "exchange: 10s", "exchange: 10s\n  allow: [10.0.0.0/99]", "federation.allow[0]"},
		{"fewer tables than none", "tablesMiB: 64", "tablesMiB: -1", "verify.tablesMiB"},
		{"tables beyond all memory", "tablesMiB: 64", "tablesMiB: 70000", "verify.tablesMiB"},
		{"bad level", "level: info", "level: loud", "log.level"},
		{"an impatient autopilot", "lastContact: 10s", "lastContact: 1ms", "cluster.autopilot.lastContact"},
		{"an autopilot that never lands", "stabilization: 10s", "stabilization: 48h", "cluster.autopilot.stabilization"},
		{"a lax autopilot", "maxTrailing: 1000", "maxTrailing: 20000", "cluster.autopilot.maxTrailing"},
		{"second document", "log:\n", "---\nlog:\n", "more than one"},
	} {
		if !strings.Contains(text, c.old) {
			t.Fatalf("%s: the example does not hold %q", c.name, c.old)
		}
		_, err := Parse([]byte(strings.Replace(text, c.old, c.new, 1)))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Parse = %v, want an error that names %q", c.name, err, c.want)
		}
	}
}

// Announced hosts must be dialable.
func TestHosts(t *testing.T) {
	for host, good := range map[string]bool{
		"10.0.0.1": true, "127.0.0.1": true, "::1": true, "2001:db8::3": true, "node-2.sh.example": true, "node2": true, "node_1.local.": true, "xn--fiqs8s.cn": true,
		"": false, "0.0.0.0": false, "::": false, "[::1]": false, "10.0.0.1:7000": false, "node:7000": false, "10.0.0": false, "10.0.0.256": false, "224.0.0.1": false,
		"fe80::1%eth0": false, "http://node": false, "a b": false, "-a.example": false, "a..b": false, "中.cn": false, "node/1": false,
	} {
		if why := CheckHost(host); (why == "") != good {
			t.Errorf("CheckHost(%q) = %q, want good: %v", host, why, good)
		}
	}
}

// Setters preserve comments and other settings, and never write an invalid file.
func TestChangesKeepTheRest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(path, []byte(good(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	before, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	members := append(slices.Clone(before.Cluster.Members), Member{ID: "shanghai-4", Address: "10.31.0.4:7100", Joined: true})
	if err := SetMembers(path, members); err != nil {
		t.Fatal(err)
	}
	l := Listening{Cluster: "192.168.0.1:7100", Federation: "0.0.0.0:7200", API: "192.168.0.1:8100"}
	if err := SetListening(path, l); err != nil {
		t.Fatal(err)
	}
	ranges := []string{"127.0.0.0/8", "10.31.0.4/32"}
	if err := SetAllowed(path, ranges); err != nil {
		t.Fatal(err)
	}
	after, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	want := *before
	want.Source = after.Source
	want.API.Allow = ranges
	want.Cluster.Members, want.Cluster.Listen, want.Federation.Listen, want.API.Listen = members, l.Cluster, l.Federation, l.API
	if !reflect.DeepEqual(after, &want) {
		t.Errorf("after the changes the configuration is %+v, want %+v", after, want)
	}
	text, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(text), "# Raft heartbeat and election timeout") {
		t.Errorf("the comments are gone (%v):\n%s", err, text)
	}
	if err := SetMembers(path, nil); err == nil {
		t.Error("SetMembers(none) = nil, want an error")
	}
	if err := SetAllowed(path, []string{"10.31.0.4"}); err == nil {
		t.Error("SetAllowed(no range) = nil, want an error")
	}
	if again, err := Load(path); err != nil || !reflect.DeepEqual(again, after) {
		t.Errorf("after a refused change Load() = %+v, %v, want the configuration from before", again, err)
	}
}

func TestAllProblemsAtOnce(t *testing.T) {
	text := strings.NewReplacer(`"310000"`, `"3"`, "level: info", "level: loud", "node: shanghai-1 ", "node: x ").Replace(good(t))
	_, err := Parse([]byte(text))
	if err == nil {
		t.Fatal("Parse = nil")
	}
	for _, want := range []string{"province:", "log.level:", "node:"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("Parse = %v, want it to name %s too", err, want)
		}
	}
}

func TestDefaults(t *testing.T) {
	text := strings.NewReplacer("  heartbeat: 1s                      # Raft heartbeat and election timeout\n", "", "log:\n  level: info\n", "").Replace(good(t))
	cfg, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if got := time.Duration(cfg.Cluster.Heartbeat); got != time.Second {
		t.Errorf("default heartbeat = %v, want 1s", got)
	}
	if cfg.Log.Level != "info" {
		t.Errorf("default level = %q, want info", cfg.Log.Level)
	}
}

func TestSizeLimit(t *testing.T) {
	if _, err := Parse(make([]byte, MaxBytes+1)); err == nil {
		t.Error("Parse of a file over the limit = nil, want an error")
	}
	if _, err := Parse(nil); err == nil || !strings.Contains(err.Error(), "empty") {
		t.Errorf("Parse of nothing = %v, want \"the file is empty\"", err)
	}
}

func TestANewSectionComesBeforeThePin(t *testing.T) {
	text, err := os.ReadFile("../../configs/single.yaml")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	const reader = "MFkwEwYHKoZIzj0CAQYIKoEcz1UBgi0DQgAEmUPmRlemKy5M4osf88Oog96SNGMkACg7aKDLaf0n1+hm43gRy/lP57ahEimuGqjAPiMR4mUwZhuuwNRhMKZqyQ=="
	if err := SetAudit(path, "keys/audit-1.pem", []string{reader}); err != nil {
		t.Fatal(err)
	}
	changed, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, _, _ := strings.Cut(string(changed), "# Keep this required setting last")
	if !strings.Contains(before, reader) || strings.Contains(before, "nationalPin:") {
		t.Errorf("the file is\n%s\nwant the new section, then the comment and nationalPin", changed)
	}
	if _, err := Parse(changed); err != nil {
		t.Errorf("Parse = %v", err)
	}
}

func FuzzParse(f *testing.F) {
	text, err := os.ReadFile("../../configs/single.yaml")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Fuzz(func(t *testing.T, data []byte) { _, _ = Parse(data) })
}
