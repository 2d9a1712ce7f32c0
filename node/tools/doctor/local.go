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

var resetHighWaterMark = advice{
	administrator,
	"After a restore, follow `hutong keys repair --help` on every node. Otherwise treat the node's keys as stolen.",
}

var startKeyServer = advice{
	administrator,
	"Read `journalctl -u hutong-keys`, check the device, and run `systemctl restart hutong-keys`. Leave the node running.",
}

var restorePassphrase = advice{
	operator,
	"As root, run `systemctl start hutong-passphrase`. If the file is still missing, repeat `hutong node install`, which encrypts the passphrase.",
}

// configuration checks the configuration and the files that it names. It returns nil if the
// configuration is invalid.
func (r *Report) configuration(o Options) *config.Config {
	r.Examined = append(r.Examined, o.Config)
	cfg, err := config.Load(o.Config)
	if err != nil {
		r.add(Problem, "configuration", err.Error(), advice{
			operator,
			"Install the node's bundle again with `hutong node install`. Do not restart a running node before that.",
		})
		return nil
	}

	if keydir.CheckUser(cfg.DataDir) != nil {
		r.add(Warning, "user", "root can read files that the node's user cannot, so this run misses wrong owners",
			advice{operator, "Run `runuser -u hutong -- hutong doctor`."})
	}

	cfg.Keys.PassphraseFile = cmp.Or(o.PassphraseFile, cfg.Keys.PassphraseFile)
	if decrypted, err := checkFiles(cfg); errors.Is(err, sm2sig.ErrUnavailable) {
		r.add(Problem, "key-server", err.Error(), startKeyServer)
	} else if err != nil {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			if file := cfg.Keys.PassphraseFile; file != "" && !keydir.Exists(file) && strings.Contains(line, file+":") {
				r.add(Problem, "passphrase", line, restorePassphrase)
				continue
			}

			r.add(Problem, "files", line, advice{
				operator,
				"Check the passphrase, or repeat `hutong node install`. Keys need the node's user as owner and mode 0600. Do not restart a running node before that.",
			})
		}
	} else if !decrypted {
		r.add(Warning, "passphrase", "there is no passphrase, so the keys were not opened",
			advice{
				operator,
				"Pass --passphrase-file. In /etc/hutong, `hutong node install` encrypts the passphrase, so that the node can restart unattended.",
			})
	}

	for _, warning := range server.SecretWarnings(cfg) {
		r.add(Warning, "secrets", warning, advice{
			operator,
			"Follow docs/operate/assessment.md, and pack the node's files again.",
		})
	}

	if _, err := datadir.ReadIdentity(store.DiskFS, cfg.DataDir); errors.Is(err, state.ErrNeedsNewerRelease) {
		r.add(Problem, "release", err.Error(),
			advice{
				operator,
				"Install the release that the other nodes run. Do not restart a running node before that.",
			})
	} else if errors.Is(err, datadir.ErrWrongDir) {
		r.add(Problem, "data", err.Error(), advice{
			operator,
			"Do as the symptom says. Do not restart a running node before that.",
		})
	}

	if held, err := livesettings.Open(cfg, nil, nil); err == nil { // checkFiles has reported an error
		cfg = held.Config()
		r.access(cfg, held.Current().Access)
	}

	for _, d := range cfg.HolidayDeadlines(o.Now) {
		if d.IsDue(o.Now) {
			r.holidays(d.Text(o.Now))
		}
	}

	if cfg.Mirror == nil && len(cfg.Cluster.Members) < 3 {
		r.add(Warning, "cluster-size", "cluster.members has fewer than three nodes, so one failure stops the province",
			advice{operator, "Add nodes with `hutong province node add`."})
	}

	r.protections(cfg)
	return cfg
}

// checkFiles is node.Check for a node or a mirror.
func checkFiles(cfg *config.Config) (decrypted bool, err error) {
	if cfg.Mirror != nil {
		return true, mirror.CheckConfig(cfg)
	}

	return node.Check(cfg)
}

// holidays warns of the calendar's end once, although both the file and the running node may show it.
func (r *Report) holidays(symptom string) {
	if !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Check == string(expiry.Holidays) }) {
		r.add(Warning, string(expiry.Holidays), symptom,
			advice{
				operator,
				"Copy the State Council's notice into objections.holidays and objections.workdays in settings.yaml, and run `hutong province publish`.",
			})
	}
}

// machine looks for reasons why a node does not run. It never binds the node's ports, because the
// node may be starting.
func (r *Report) machine(ctx context.Context, cfg *config.Config) {
	if usage, err := store.DiskFS.GetDiskUsage(cfg.DataDir); err == nil { // a new node has no directory yet
		r.disk(float64(usage.AvailBytes), float64(usage.TotalBytes))
	}

	for _, address := range []string{
		cmp.Or(cfg.Cluster.Listen, cfg.Self().Address),
		cfg.Federation.Listen,
		cfg.API.Listen,
	} {
		host, _, _ := net.SplitHostPort(address)
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			r.add(Problem, "address", fmt.Sprintf("this machine cannot listen on %s", address),
				advice{
					operator,
					"Check that this is the right machine. Behind a gateway, set cluster.listen for this node in settings.yaml to an address that `ip address` shows; pack and install.",
				})
			continue
		}

		l.Close()
		if accepts(ctx, address) {
			r.add(Warning, "port", fmt.Sprintf("a process already listens on %s", address),
				advice{
					administrator,
					"Find it with `ss -ltnp`. Unless it is this node, stop it or move it to another port.",
				})
		}
	}
}

// members names the other nodes whose cluster port is unreachable from this machine.
func (r *Report) members(ctx context.Context, cfg *config.Config) {
	for _, m := range cfg.Cluster.Members {
		if m.ID != cfg.Node && !accepts(ctx, m.Address) {
			r.add(Problem, "cluster-port", fmt.Sprintf("node %s accepts no connection on %s", m.ID, m.Address),
				advice{
					administrator,
					"Start that node with `systemctl start hutong`. If it runs, open the port in the firewall.",
				})
		}
	}
}

func accepts(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}

	return err == nil
}

// disk warns if less than a fifth is free. Below 1 GiB that is a problem. The arguments are bytes.
func (r *Report) disk(free, size float64) {
	if free < size/5 {
		r.add(
			problemIf(free < 1<<30),
			"disk-space",
			fmt.Sprintf("only %d of %d MiB are free on the data disk", int64(free)>>20, int64(size)>>20),
			advice{
				administrator,
				"Enlarge the disk or delete files outside dataDir. If the node stopped with 75, run `hutong node compact --free-reserve` and start it.",
			},
		)
	}
}
