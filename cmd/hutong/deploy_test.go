package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/consensus"
)

const (
	unitFile    = "../../deploy/hutong.service"
	composeFile = "../../deploy/compose/compose.yaml"
)

// readUnit returns the settings of a unit by section and key, each with all its values in order.
func readUnit(t *testing.T, path string) map[string][]string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	settings := map[string][]string{}
	section := ""
	for i, line := range strings.Split(string(data), "\n") {
		key, value, found := strings.Cut(line, "=")
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
		case line[0] == '[':
			section = strings.Trim(line, "[]")
		case !found || section == "" || strings.TrimSpace(key) != key:
			t.Fatalf("%s:%d: %q, want Key=value in a section", path, i+1, line)
		default:
			settings[section+"."+key] = append(settings[section+"."+key], value)
		}
	}

	return settings
}

// The unit sandboxes the node and enables readiness notification and the watchdog.
func TestSystemdUnitSettings(t *testing.T) {
	unit := readUnit(t, unitFile)
	for key, want := range map[string]string{
		"Type":                    "notify",
		"NotifyAccess":            "main",
		"User":                    "hutong",
		"Group":                   "hutong",
		"Restart":                 "on-failure",
		"UMask":                   "0077",
		"StateDirectory":          "hutong",
		"StateDirectoryMode":      "0700",
		"LimitCORE":               "0",
		"NoNewPrivileges":         "true",
		"CapabilityBoundingSet":   "",
		"AmbientCapabilities":     "",
		"ProtectSystem":           "strict",
		"ProtectHome":             "true",
		"ProtectProc":             "invisible",
		"ProtectClock":            "true",
		"ProtectHostname":         "true",
		"ProtectControlGroups":    "true",
		"ProtectKernelLogs":       "true",
		"ProtectKernelModules":    "true",
		"ProtectKernelTunables":   "true",
		"PrivateTmp":              "true",
		"PrivateDevices":          "true",
		"DevicePolicy":            "closed",
		"PrivateUsers":            "true",
		"KeyringMode":             "private",
		"RemoveIPC":               "true",
		"RestrictNamespaces":      "true",
		"RestrictRealtime":        "true",
		"RestrictSUIDSGID":        "true",
		"LockPersonality":         "true",
		"MemoryDenyWriteExecute":  "true",
		"SystemCallArchitectures": "native",
		"RestrictAddressFamilies": "AF_INET AF_INET6 AF_UNIX AF_NETLINK",
	} {
		if got := unit["Service."+key]; !slices.Equal(got, []string{want}) {
			t.Errorf("%s of the unit = %q, want %q once", key, got, want)
		}
	}

	filter := []string{"@system-service", "~@privileged"}
	if got, want := unit["Service.SystemCallFilter"], filter; !slices.Equal(got, want) {
		t.Errorf("SystemCallFilter of the unit = %q, want %q", got, want)
	}

	if got := unit["Install.WantedBy"]; !slices.Equal(got, []string{"multi-user.target"}) {
		t.Errorf("WantedBy = %q, want multi-user.target", got)
	}

	readDuration := func(key string) time.Duration {
		values := append(unit["Service."+key], "")
		d, err := time.ParseDuration(values[0] + "s")
		if err != nil {
			t.Errorf("%s of the unit = %q, want seconds", key, values[0])
		}

		return d
	}

	// The node first asks for more time when it starts to open. A watchdog check must fit into a
	// third of the interval.
	for key, minimum := range map[string]time.Duration{
		"TimeoutStartSec": 30 * time.Second,
		"TimeoutStopSec":  40 * time.Second,
		"WatchdogSec":     30 * time.Second,
		"RestartSec":      time.Second,
	} {
		if got := readDuration(key); got < minimum {
			t.Errorf("%s of the unit = %s, want at least %s", key, got, minimum)
		}
	}

	want := fmt.Sprintf("%d %d %d %d %d %d %d %d",
		consensus.ExitStorage, consensus.ExitDiskFull, consensus.ExitCorruptState, consensus.ExitWiped,
		consensus.ExitRemoved, consensus.ExitDuplicate, consensus.ExitDiverged, consensus.ExitUpgradeRequired)
	if got := unit["Service.RestartPreventExitStatus"]; len(got) != 1 || got[0] != want {
		t.Errorf("RestartPreventExitStatus = %q, want the exit codes that need somebody to act, %q", got, want)
	}
}

// The program accepts the unit's command line.
func TestUnitStarts(t *testing.T) {
	unit := readUnit(t, unitFile)
	start := unit["Service.ExecStart"]
	if len(start) != 1 {
		t.Fatalf("ExecStart stands %d times in the unit, want once", len(start))
	}

	args := strings.Fields(start[0])
	if args[0] != "/usr/bin/hutong" || !slices.Contains(args, "/etc/hutong/node.yaml") {
		t.Fatalf("ExecStart = %q, want /usr/bin/hutong with /etc/hutong/node.yaml", start[0])
	}

	assertHutongSucceeds(t, append(args[1:], "--help"))
}

// assertHutongSucceeds fails the test unless the program succeeds with args.
func assertHutongSucceeds(t *testing.T, args []string) {
	t.Helper()
	var out, errs strings.Builder
	if code := cli.Run(newRootCommand(), args, strings.NewReader(""), &out, &errs); code != 0 {
		t.Errorf("hutong %s = %d, want 0: %s", strings.Join(args, " "), code, errs.String())
	}
}

type composeConfig struct {
	Services map[string]struct {
		Image       string   `yaml:"image"`
		User        string   `yaml:"user"`
		Command     []string `yaml:"command"`
		ReadOnly    bool     `yaml:"read_only"`
		CapDrop     []string `yaml:"cap_drop"`
		SecurityOpt []string `yaml:"security_opt"`
		Privileged  bool     `yaml:"privileged"`
		Ports       []string `yaml:"ports"`
		Volumes     []string `yaml:"volumes"`
		Networks    map[string]struct {
			Address string `yaml:"ipv4_address"`
		} `yaml:"networks"`
		Healthcheck struct {
			Test []string `yaml:"test"`
		} `yaml:"healthcheck"`
	} `yaml:"services"`
	Networks map[string]struct {
		Internal bool `yaml:"internal"`
	} `yaml:"networks"`
	Volumes map[string]any `yaml:"volumes"`
}

// The Compose file has three provinces of three nodes, and a mirror. Each province's Raft network
// is internal. Data is in volumes, keys are read-only, and no container is privileged or publishes
// a port.
func TestCompose(t *testing.T) {
	data, err := os.ReadFile(composeFile)
	if err != nil {
		t.Fatal(err)
	}

	var c composeConfig
	if err := yaml.Unmarshal(data, &c); err != nil {
		t.Fatal(err)
	}

	const between = "between"
	nodes := map[string]int{}
	addresses := map[string]string{}
	for name, s := range c.Services {
		if s.User != "${HUTONG_USER}" {
			t.Errorf("%s: User = %q, want ${HUTONG_USER}", name, s.User)
		}

		if s.Image != "${HUTONG_IMAGE}" {
			t.Errorf("%s: Image = %q, want ${HUTONG_IMAGE}", name, s.Image)
		}

		if !s.ReadOnly {
			t.Errorf("%s: ReadOnly = false, want true", name)
		}

		if s.Privileged {
			t.Errorf("%s: Privileged = true, want false", name)
		}

		if !slices.Equal(s.CapDrop, []string{"ALL"}) {
			t.Errorf("%s: CapDrop = %v, want [ALL]", name, s.CapDrop)
		}

		if !slices.Equal(s.SecurityOpt, []string{"no-new-privileges:true"}) {
			t.Errorf("%s: SecurityOpt = %v, want [no-new-privileges:true]", name, s.SecurityOpt)
		}

		province, _, _ := strings.Cut(name, "-")
		nodes[province]++
		want := []string{"${HUTONG_FOLDER}/" + name + ":/etc/hutong:ro", name + ":/var/lib/hutong"}
		if !slices.Equal(s.Volumes, want) {
			t.Errorf("%s: volumes %q, want %q", name, s.Volumes, want)
		}

		if _, named := c.Volumes[name]; !named {
			t.Errorf("%s: no volume of its name", name)
		}

		networks := []string{between, province}
		if name == "mirror" {
			networks = networks[:1]
		} else if !c.Networks[province].Internal {
			t.Errorf("%s: the network %s has a way out", name, province)
		}

		if len(s.Networks) != len(networks) {
			t.Errorf("%s: networks = %v, want %v", name, s.Networks, networks)
		}

		if s.Ports != nil {
			t.Errorf("%s: Ports = %v, want nil", name, s.Ports)
		}

		for _, network := range networks {
			address := s.Networks[network].Address
			if other, twice := addresses[address]; twice || address == "" {
				t.Errorf("%s: address %q in %s, want one of its own (%s)", name, address, network, other)
			}

			addresses[address] = name
		}

		if !slices.Equal(s.Command, []string{"node", "run", "--config", "/etc/hutong/node.yaml"}) {
			t.Errorf("%s: command %q, want the node with /etc/hutong/node.yaml", name, s.Command)
		}

		check := s.Healthcheck.Test
		if len(check) < 3 ||
			check[0] != "CMD" ||
			check[1] != "/hutong" ||
			check[len(check)-1] != "http://127.0.0.1:8102" {
			t.Fatalf("%s: health check %q, want the image's own program without a shell", name, check)
		}

		assertHutongSucceeds(t, append(check[2:], "--help"))
	}

	if want := map[string]int{"shanghai": 3, "zhejiang": 3, "guangdong": 3, "mirror": 1}; !maps.Equal(nodes, want) {
		t.Errorf("nodes of the provinces: %v, want %v", nodes, want)
	}

	if len(c.Networks) != 4 {
		t.Errorf("%d networks, want one a province and one between them", len(c.Networks))
	}
}

// The image contains only the program, and does not run as root.
func TestImage(t *testing.T) {
	data, err := os.ReadFile("../../deploy/Dockerfile")
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for line := range strings.Lines(string(data)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			got = append(got, line)
		}
	}

	want := []string{
		"FROM scratch", "ARG UID=65532", "COPY hutong /hutong", "COPY --chown=${UID}:${UID} data /var/lib/hutong",
		"USER ${UID}:${UID}", `ENTRYPOINT ["/hutong"]`, `CMD ["help"]`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("the Dockerfile has\n%q, want\n%q", got, want)
	}
}

func TestWrongPINIsNotRepeated(t *testing.T) {
	noRestartCodes := readUnit(t, "../../deploy/hutong-keys.service")["Service.RestartPreventExitStatus"]
	if code := cli.ExitCode(sdf.ErrPINRefused); !slices.Contains(noRestartCodes, strconv.Itoa(code)) {
		t.Errorf("exit code %d, want one of %v, after which systemd does not restart", code, noRestartCodes)
	}
}
