package operate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
)

// What the package hutong provides; see deploy/release.
const (
	serviceUser    = "hutong"
	passphraseTool = "/usr/sbin/hutong-passphrase"
)

// A service is hutong.service on this machine.
type service struct {
	dropIn  string // its name sorts before override.conf, so that `systemctl edit` wins
	systemd bool   // is running
	run     func(input []byte, line ...string) error
}

func systemService(ctx context.Context) *service {
	return &service{
		dropIn:  "/etc/systemd/system/hutong.service.d/50-install.conf",
		systemd: keydir.Exists("/run/systemd/system"),
		run: func(input []byte, line ...string) error {
			command := exec.CommandContext(ctx, line[0], line[1:]...)
			command.Stdin = bytes.NewReader(input)
			if out, err := command.CombinedOutput(); err != nil {
				return fmt.Errorf("running `%s`: %s",
					strings.Join(line, " "), cmp.Or(strings.TrimSpace(string(out)), err.Error()))
			}

			return nil
		},
	}
}

var (
	pinLine = regexp.MustCompile(`(?m)^Environment=` + signedfile.PinVariable + `=(.*)$`)
	// outsideUnit matches the paths that the unit's sandbox hides, or that its syntax would misread.
	outsideUnit = regexp.MustCompile(`^/(home|root|tmp|var/tmp|run/user)(/|$)|[\s\pC%"'\\]`)
)

// prepare checks that the service can be set up, before anything changes, and completes t.
func (s *service) prepare(t *bundle.Target) error {
	if os.Geteuid() != 0 {
		return errors.New(
			"only root can install into /etc/hutong; put sudo before the command, or name another directory with --dir",
		)
	}

	u, err := user.Lookup(serviceUser)
	if err != nil || !keydir.Exists(passphraseTool) {
		return errors.New(
			"the package hutong, with its user and its service, is not installed; install its deb or rpm file, or name another directory with --dir",
		)
	}

	if t.Owner != nil {
		return errors.New("/etc/hutong belongs to the user hutong; leave out --owner")
	}

	if t.Owner, err = parseOwner(u.Uid + ":" + u.Gid); err != nil {
		return err
	}

	text, _ := os.ReadFile(s.dropIn) // absent without a pin
	if found := pinLine.FindSubmatch(text); found != nil {
		pin, err := signedfile.ParsePin(string(found[1]))
		t.PinnedKeyID = pin.Key
		return err
	}

	return nil
}

// fitsUnit refuses values that must not get into the drop-in.
func fitsUnit(values ...string) error {
	for _, value := range values {
		if outsideUnit.MatchString(value) {
			return fmt.Errorf(
				"the service cannot use %q; choose a --data-dir, dataDir or key server outside home and temporary directories, without spaces or quotes",
				value,
			)
		}
	}

	return nil
}

// setUp makes the service fit an installation, and notes in out what it has done. keys has what
// opened the bundle.
func (s *service) setUp(out *installOutput, keys config.Keys, start bool) (err error) {
	if keys.Passphrase != nil {
		// Opening tests the encrypted file, and serves the commands for a stopped node before the
		// first start.
		if err = s.run(keys.Passphrase, passphraseTool, "encrypt", "node"); err == nil {
			err = s.run(nil, passphraseTool, "open", "node")
		}

		out.Encrypted = err == nil
		if err != nil {
			return err
		}
	}

	if err := os.MkdirAll(filepath.Dir(s.dropIn), 0o755); err != nil {
		return err
	}

	err = atomicfile.Write(s.dropIn, func(f *os.File) error {
		if _, err := f.WriteString(dropInText(out, keys)); err != nil {
			return err
		}

		return f.Chmod(0o644)
	})
	if err != nil {
		return err
	}

	out.DropIn = s.dropIn
	if !s.systemd {
		return nil
	}

	if err := s.run(nil, "systemctl", "daemon-reload"); err != nil || !start {
		return err
	}

	for _, verb := range []string{"enable", "restart"} {
		if err := s.run(nil, "systemctl", verb, "hutong.service"); err != nil {
			return fmt.Errorf("%w; read `journalctl -u hutong -n 50` and run `hutong doctor`", err)
		}
	}

	out.Started = true
	return nil
}

func dropInText(out *installOutput, keys config.Keys) string {
	unit := ""
	lines := []string{"[Service]"}
	home := filepath.Dir(out.DataDir)
	if out.DataDir != config.InstallDataDir {
		unit = "[Unit]\nRequiresMountsFor=" + home + "\n"
		lines = append(lines, "ReadWritePaths="+home)
	}

	if out.Pin != "" {
		lines = append(lines, "Environment="+signedfile.PinVariable+"="+out.Pin)
	}

	if keys.Server != "" && keys.Passphrase == nil {
		lines = append(lines, "Environment="+keyfile.KeyServerVariable+"="+keys.Server)
	}

	// it sizes its caches by the limit, and after a full disk a restart answers from the data that
	// is there
	if out.Mirror {
		lines = append(lines, "MemoryMax=2G", "RestartPreventExitStatus=",
			"RestartPreventExitStatus="+fmt.Sprint(consensus.ExitStorage, consensus.ExitCorruptState, consensus.ExitUpgradeRequired))
	}

	return "# `hutong node install` rewrites this file. Put your own settings into `systemctl edit hutong`.\n" +
		unit + strings.Join(lines, "\n") + "\n"
}
