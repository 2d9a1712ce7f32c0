package config

import (
	"fmt"
	"os"
	"path/filepath"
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
		if filepath.Base(file) == "settings.yaml" {
			continue // see TestShared
		}

		cfg, err := Load(file)
		if err != nil {
			t.Errorf("Load(%s) = %v", file, err)
			continue
		}

		if cfg.Mirror != nil {
			continue // see TestMirror
		}

		if !filepath.IsAbs(cfg.DataDir) || !filepath.IsAbs(cfg.Keys.HeadFiles[0]) {
			t.Errorf("Load(%s): paths are not absolute: %s, %s", file, cfg.DataDir, cfg.Keys.HeadFiles[0])
		}

		if cfg.LocalMember().ID != cfg.Node {
			t.Errorf("Load(%s).LocalMember().ID = %q, want %q", file, cfg.LocalMember().ID, cfg.Node)
		}
	}
}

func exampleNodeYAML(t *testing.T) string {
	text, err := os.ReadFile("../../configs/node.yaml")
	if err != nil {
		t.Fatal(err)
	}

	return string(text)
}

// Each case replaces one text in configs/node.yaml. The error must name the problem.
func TestParseRefusesInvalidSettings(t *testing.T) {
	text := exampleNodeYAML(t)
	for _, c := range []struct{ name, old, new, want string }{
		{"unknown key", "\nlog:", "\nlug:", "lug"},
		{"unknown nested key", "level: info", "levell: info", "levell"},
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
		{"a name to listen on", "  # listen: 192.168.0.1:7100", "  listen: node.example:7100", "cluster.listen"},
		{"bad duration", "# drain: 5s", "drain: 10", "duration"},
		{"bad level", "level: info", "level: loud", "log.level"},
		{"a constant", "  id: ", "  heartbeat: 1s\n  id: ", "heartbeat"},
		{"an unknown connection", "# tlcp:", "tlcp: {connections: [raft]}", "tlcp.connections"},
		{"a console without TLCP", "# tlcp:", "tlcp: {console: ':8200'}", `tlcp.console: requires "api"`},
		{
			"a console on the API's port",
			"# tlcp:",
			"tlcp: {connections: [api], console: '10.31.0.1:8100'}",
			"also appears in api.listen",
		},
		{"client certificates without TLCP", "# tlcp:", "tlcp: {requireClientCertificate: [api]}", `requires "api"`},
		{"profiles without a monitor", "# pprof:", "pprof:", "api.pprof"},
		{"a monitor that local agents cannot reach", "# monitor: 127.0.0.1", "monitor: 10.31.0.1", "api.monitor"},
		{"second document", "\nlog:\n", "\n---\nlog:\n", "more than one"},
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
		"10.0.0.1":          true,
		"127.0.0.1":         true,
		"::1":               true,
		"2001:db8::3":       true,
		"node-2.sh.example": true,
		"node2":             true,
		"node_1.local.":     true,
		"xn--fiqs8s.cn":     true,
		"":                  false,
		"0.0.0.0":           false,
		"::":                false,
		"[::1]":             false,
		"10.0.0.1:7000":     false,
		"node:7000":         false,
		"10.0.0":            false,
		"10.0.0.256":        false,
		"224.0.0.1":         false,
		"fe80::1%eth0":      false,
		"http://node":       false,
		"a b":               false,
		"-a.example":        false,
		"a..b":              false,
		"中.cn":              false,
		"node/1":            false,
	} {
		if why := HostProblem(host); (why == "") != good {
			t.Errorf("HostProblem(%q) = %q, want good: %v", host, why, good)
		}
	}
}

func TestAllProblemsAtOnce(t *testing.T) {
	text := strings.NewReplacer(
		`"310000"`, `"3"`,
		"level: info", "level: loud",
		"node: shanghai-1 ", "node: x ",
	).Replace(exampleNodeYAML(t))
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

// The test removes the listen addresses and the log level from configs/node.yaml, which describes
// the first of three members at 10.31.0.1 to 10.31.0.3.
func TestDefaults(t *testing.T) {
	const loopbackRangeCount = 2 // the first entries of api.allow

	cfg, err := Parse(
		[]byte(strings.NewReplacer("  listen: 10.31", "  # listen: ", "  level: info", "").Replace(exampleNodeYAML(t))),
	)
	if err != nil {
		t.Fatal(err)
	}

	got := fmt.Sprint(
		time.Duration(cfg.Cluster.RaftHeartbeat), " ", cfg.Log.Level, " ", cfg.Federation.Listen, " ",
		cfg.API.Listen, " ", cfg.API.Allow[loopbackRangeCount:], cfg.Cluster.Bootstrap,
	)
	if want := "1s info 10.31.0.1:7200 10.31.0.1:8100 [10.31.0.1/32 10.31.0.2/32 10.31.0.3/32] true"; got != want {
		t.Errorf("defaults = %s, want %s", got, want)
	}

	cfg, err = Parse([]byte(strings.Replace(exampleNodeYAML(t), `.1:7100"}`, `.1:7100", joined: true}`, 1)))
	if err != nil {
		t.Fatalf("Parse(a joined member): %v", err)
	}

	if cfg.Cluster.Bootstrap {
		t.Error("Parse(a joined member): cfg.Cluster.Bootstrap = true, want false")
	}

	if got := defaultDataDir(InstallDir); got != InstallDataDir {
		t.Errorf("dataDir of an installed node = %s, want %s", got, InstallDataDir)
	}
}

func TestTuningIsReadFromTheEnvironment(t *testing.T) {
	tuned := Config{
		Cluster: Cluster{RaftHeartbeat: Duration(300 * time.Millisecond)},
		Disk:    Disk{ReserveMiB: new(0), AuditCPUShare: 0.00001},
	}
	t.Setenv(TuningVariable, tuned.FormatTuning())
	cfg, err := Load("../../configs/single.yaml")
	if err != nil {
		t.Fatalf("Load() with %q: %v", tuned.FormatTuning(), err)
	}

	if cfg.Cluster.RaftHeartbeat != tuned.Cluster.RaftHeartbeat {
		t.Fatalf("Load() with %q: cfg.Cluster.RaftHeartbeat = %v, want %v", tuned.FormatTuning(), cfg.Cluster.RaftHeartbeat, tuned.Cluster.RaftHeartbeat)
	}

	if got := cfg.Disk.ReserveBytes(); got != 0 {
		t.Fatalf("Load() with %q: cfg.Disk.ReserveBytes() = %v, want 0", tuned.FormatTuning(), got)
	}

	if cfg.Disk.AuditCPUShare != 0.00001 {
		t.Fatalf("Load() with %q: cfg.Disk.AuditCPUShare = %v, want 0.00001", tuned.FormatTuning(), cfg.Disk.AuditCPUShare)
	}

	for _, bad := range []string{"pulse=1s", "heartbeat", "heartbeat=1", "heartbeat=-1s"} {
		if err := cfg.ApplyTuning(bad); err == nil {
			t.Errorf("ApplyTuning(%q) = nil, want an error", bad)
		}
	}
}

func TestParseRefusesOversizedAndEmptyFiles(t *testing.T) {
	if _, err := Parse(make([]byte, MaxFileBytes+1)); err == nil {
		t.Error("Parse of a file over the limit = nil, want an error")
	}

	if _, err := Parse(nil); err == nil || !strings.Contains(err.Error(), "empty") {
		t.Errorf("Parse of nothing = %v, want \"the file is empty\"", err)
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
