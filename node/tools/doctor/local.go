package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

var adviceResetHighWaterMark = advice{
	whoAdministrator,
	"After a restore, follow `hutong keys repair --help` on every node. Otherwise treat the node's keys as compromised.",
}

var adviceStartKeyServer = advice{
	whoAdministrator,
	"Read `journalctl -u hutong-keys`, check the device, and run `systemctl restart hutong-keys`. Leave the node running.",
}

var adviceRestorePassphrase = advice{
	whoOperator,
	"As root, run `systemctl start hutong-passphrase`. If the file is still missing, run `hutong node install` again, which encrypts the passphrase.",
}

// checkConfiguration checks the configuration and the files that it names. It returns nil if the
// configuration is invalid.
func (r *Report) checkConfiguration(opts Options) *config.Config {
	r.Examined = append(r.Examined, opts.ConfigFile)
	cfg, err := config.Load(opts.ConfigFile)
	if err != nil {
		r.addFinding(LevelProblem, "configuration", err.Error(), advice{
			whoOperator,
			"Install the node's bundle again with `hutong node install`. Do not restart a running node until this is fixed.",
		})
		return nil
	}

	if keydir.CheckOwnerIfRoot(cfg.DataDir) != nil {
		r.addFinding(LevelWarning, "user",
			"root can read files that the node's user cannot, so this run cannot detect incorrect file ownership",
			advice{whoOperator, "Run `runuser -u hutong -- hutong doctor`."})
	}

	cfg.Keys.PassphraseFile = cmp.Or(opts.PassphraseFile, cfg.Keys.PassphraseFile)
	if keysDecrypted, err := checkFiles(cfg); errors.Is(err, sm2sig.ErrUnavailable) {
		r.addFinding(LevelProblem, "key-server", err.Error(), adviceStartKeyServer)
	} else if err != nil {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			if file := cfg.Keys.PassphraseFile; file != "" && !keydir.Exists(file) && strings.Contains(line, file+":") {
				r.addFinding(LevelProblem, "passphrase", line, adviceRestorePassphrase)
				continue
			}

			r.addFinding(LevelProblem, "files", line, advice{
				whoOperator,
				"Check the passphrase, or run `hutong node install` again. Key files must be owned by the node's user and have mode 0600. Do not restart a running node until this is fixed.",
			})
		}
	} else if !keysDecrypted {
		r.addFinding(LevelWarning, "passphrase", "no passphrase is available, so the keys were not decrypted",
			advice{
				whoOperator,
				"Pass --passphrase-file. When installing into /etc/hutong, `hutong node install` encrypts the passphrase, so that the node can restart unattended.",
			})
	}

	for _, warning := range server.SecretWarnings(cfg) {
		r.addFinding(LevelWarning, "secrets", warning, advice{
			whoOperator,
			"Follow docs/operate/assessment.md, and pack the node's files again.",
		})
	}

	if _, err := datadir.ReadIdentity(store.DiskFS, cfg.DataDir); errors.Is(err, state.ErrNeedsNewerRelease) {
		r.addFinding(LevelProblem, "release", err.Error(),
			advice{
				whoOperator,
				"Install the release that the other nodes run. Do not restart a running node until this is fixed.",
			})
	} else if errors.Is(err, datadir.ErrWrongDir) {
		r.addFinding(LevelProblem, "data", err.Error(), advice{
			whoOperator,
			"Follow the instructions in the message. Do not restart a running node until this is fixed.",
		})
	}

	if settings, err := livesettings.Open(cfg, nil, nil); err == nil { // checkFiles has already reported any error
		cfg = settings.Config()
		r.checkMachineTokensOnly(cfg, settings.Current().Access)
	}

	for _, d := range cfg.HolidayDeadlines(opts.Now) {
		if d.NeedsRenewal(opts.Now) {
			r.addHolidayWarning(d.Text(opts.Now))
		}
	}

	if cfg.Mirror == nil && len(cfg.Cluster.Members) < 3 {
		r.addFinding(LevelWarning, "cluster-size",
			"cluster.members has fewer than three nodes, so one failure stops the province",
			advice{whoOperator, "Add nodes with `hutong province node add`."})
	}

	r.checkProtections(cfg)
	return cfg
}

// checkFiles is node.Check for a node or a mirror.
func checkFiles(cfg *config.Config) (keysDecrypted bool, err error) {
	if cfg.Mirror != nil {
		return true, mirror.CheckConfig(cfg)
	}

	return node.Check(cfg)
}

// addHolidayWarning warns that the holiday calendar is running out. It warns only once, although
// both the file and the running node may show the problem.
func (r *Report) addHolidayWarning(symptom string) {
	if !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Check == string(expiry.KindHolidays) }) {
		r.addFinding(LevelWarning, string(expiry.KindHolidays), symptom,
			advice{
				whoOperator,
				"Copy the State Council's notice into objections.holidays and objections.workdays in settings.yaml, and run `hutong province publish`.",
			})
	}
}

// checkMachine looks for reasons why a node is not running. It never binds the node's ports,
// because the node may be starting.
func (r *Report) checkMachine(ctx context.Context, cfg *config.Config) {
	if usage, err := store.DiskFS.GetDiskUsage(cfg.DataDir); err == nil { // a new node has no directory yet
		r.checkDiskSpace(float64(usage.AvailBytes), float64(usage.TotalBytes))
	}

	for _, address := range []string{
		cmp.Or(cfg.Cluster.Listen, cfg.LocalMember().Address),
		cfg.Federation.Listen,
		cfg.API.Listen,
	} {
		host, _, _ := net.SplitHostPort(address)
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			r.addFinding(LevelProblem, "address", fmt.Sprintf("this machine cannot listen on %s", address),
				advice{
					whoOperator,
					"Check that this is the right machine. Behind a gateway, set cluster.listen for this node in settings.yaml to an address that `ip address` shows, then pack and install the bundle.",
				})
			continue
		}

		l.Close()
		if canConnect(ctx, address) {
			r.addFinding(LevelWarning, "port", fmt.Sprintf("a process is already listening on %s", address),
				advice{
					whoAdministrator,
					"Find the process with `ss -ltnp`. Unless it is this node, stop it or move it to another port.",
				})
		}
	}
}

// checkClusterPorts reports the other nodes whose cluster port is unreachable from this machine.
func (r *Report) checkClusterPorts(ctx context.Context, cfg *config.Config) {
	for _, m := range cfg.Cluster.Members {
		if m.ID != cfg.Node && !canConnect(ctx, m.Address) {
			r.addFinding(
				LevelProblem,
				"cluster-port",
				fmt.Sprintf("node %s is not accepting connections on %s", m.ID, m.Address),
				advice{
					whoAdministrator,
					"Start that node with `systemctl start hutong`. If it is already running, open the port in the firewall.",
				},
			)
		}
	}
}

func canConnect(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}

	return err == nil
}

// checkDiskSpace warns if less than a fifth of the disk is free. If that is also less than 1 GiB,
// it reports a problem.
func (r *Report) checkDiskSpace(freeBytes, totalBytes float64) {
	if freeBytes < totalBytes/5 {
		r.addFinding(
			levelForUrgency(freeBytes < 1<<30),
			"disk-space",
			fmt.Sprintf("only %d of %d MiB are free on the data disk", int64(freeBytes)>>20, int64(totalBytes)>>20),
			advice{
				whoAdministrator,
				"Enlarge the disk or delete files outside dataDir. If the node stopped with exit code 75, run `hutong node compact --free-reserve` and start it.",
			},
		)
	}
}
