//go:build integration

package operate

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// setUp writes the unit's drop-in and runs the expected commands, which are recorded as "command
// <input".
func TestServiceSetUp(t *testing.T) {
	const (
		encrypt = passphraseTool + " encrypt node <secret"
		open    = passphraseTool + " open node <"
		reload  = "systemctl daemon-reload <"
	)
	usual := bundle.InstallResult{DataDir: config.InstallDataDir}
	secret := config.Keys{Passphrase: []byte("secret")}
	for name, c := range map[string]struct {
		out            installOutput
		keys           config.Keys
		systemd, start bool
		ran            []string
		dropIn         string
	}{
		"node": {
			out:     installOutput{InstallResult: usual},
			keys:    secret,
			systemd: true,
			start:   true,
			ran: []string{
				encrypt,
				open,
				reload,
				"systemctl enable hutong.service <",
				"systemctl restart hutong.service <",
			},
			dropIn: "[Service]\n",
		},
		"mirror, not started": {
			out:     installOutput{InstallResult: usual, Mirror: true},
			keys:    secret,
			systemd: true,
			start:   false,
			ran:     []string{encrypt, open, reload},
			dropIn:  "[Service]\nMemoryMax=2G\nRestartPreventExitStatus=\nRestartPreventExitStatus=74 77 83\n",
		},
		"key server, pin and disk": {
			out:     installOutput{InstallResult: bundle.InstallResult{DataDir: "/disk/data", Pin: "K:1:node/a"}},
			keys:    config.Keys{Server: "/s"},
			systemd: false,
			start:   true,
			ran:     nil,
			dropIn:  "[Unit]\nRequiresMountsFor=/disk\n[Service]\nReadWritePaths=/disk\nEnvironment=HUTONG_CONFIG_PIN=K:1:node/a\nEnvironment=HUTONG_KEY_SERVER=/s\n",
		},
	} {
		var ran []string
		s := &systemdService{
			dropInPath:       filepath.Join(t.TempDir(), "d", "x.conf"),
			isSystemdRunning: c.systemd,
			runCommand: func(input []byte, line ...string) error {
				ran = append(ran, strings.Join(line, " ")+" <"+string(input))
				return nil
			},
		}

		err := s.setUp(&c.out, c.keys, c.start)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		if !slices.Equal(ran, c.ran) {
			t.Errorf("%s: ran %q, want %q", name, ran, c.ran)
		}

		if c.out.Started != (c.systemd && c.start) {
			t.Errorf("%s: Started = %t, want %t", name, c.out.Started, c.systemd && c.start)
		}

		_, got, _ := strings.Cut(filepath.ToSlash(string(trusttest.Must(os.ReadFile(s.dropInPath)))), "\n")
		if got != c.dropIn {
			t.Errorf("%s: drop-in = %q, want %q", name, got, c.dropIn)
		}
	}
}

func TestValidateUnitValues(t *testing.T) {
	for value, want := range map[string]bool{
		"":                     true,
		"/srv/数据/data":         true,
		"K:1:node/a":           true,
		"/x\nExecStartPre=+/y": false,
		"/x\x00":               false,
		"/%h":                  false,
		"/home/li/data":        false,
	} {
		if err := validateUnitValues(config.InstallDataDir, value); (err == nil) != want {
			t.Errorf("validateUnitValues(%q) = %v, want it accepted: %t", value, err, want)
		}
	}
}

func TestRefusedMoveRestartsTheService(t *testing.T) {
	for _, test := range []struct {
		name      string
		wasActive bool
		moveErr   error
		want      string
	}{
		{"moved", true, nil, "is-active stop move"},
		{"refused", true, os.ErrInvalid, "is-active stop move start"},
		{"refused while stopped", false, os.ErrInvalid, "is-active stop move"},
	} {
		var steps []string
		s := &systemdService{isSystemdRunning: true}
		s.runCommand = func(_ []byte, argv ...string) error {
			steps = append(steps, argv[1])
			if argv[1] == "is-active" && !test.wasActive {
				return os.ErrProcessDone
			}

			return nil
		}

		err := s.stopFor(func() error {
			steps = append(steps, "move")
			return test.moveErr
		})
		if got := strings.Join(steps, " "); got != test.want || !errors.Is(err, test.moveErr) {
			t.Errorf("%s: stopFor() = %v after %q, want %v after %q", test.name, err, got, test.moveErr, test.want)
		}
	}
}
