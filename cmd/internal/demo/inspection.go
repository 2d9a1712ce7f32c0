package demo

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/phrase"
)

// An inspection plays an assessor at one node. It uses the real commands.
type inspection struct {
	sequence
	at     *member
	node   *localnet.Node
	backup string
}

var accepted = expect{"accepted", ""}

// inspected signs in at a node of 广东, stops it, tampers with its files, and starts it again.
func (s *story) inspected(ctx context.Context) error {
	m := s.visit.home
	t := inspection{sequence: sequence{story: s}, at: m, backup: m.path("backup.snapshot")}

	// not every node has received records of use
	records := largest(m.path(founding.InstallDir + "/node-*/data/records/*.log"))
	for _, t.node = range m.cluster.Nodes {
		if strings.HasPrefix(records, t.node.DataDir()) {
			break
		}
	}

	s.heading(
		"Signing in with SM2 certificates over TLCP\n  The access list is signed but not secret, so it has staff numbers",
	)
	t.signIn(ctx)
	if t.err != nil {
		return t.err
	}

	s.heading("Tampering with the files of a node")
	t.step(phrase.New("stop node %s", t.node.Name), m, expect{}, func() (expect, error) {
		return expect{}, t.node.Stop()
	})

	t.tamperWithSettings(ctx)
	t.tamperWithAuditLog(ctx)
	t.tamperWithData(ctx)
	t.step(phrase.New("restored, it starts"), m, accepted, func() (expect, error) {
		if err := t.node.Start(); err != nil {
			return expect{}, err
		}

		return accepted, s.retry(ctx, "node "+t.node.Name, localnet.Timeout, t.node.CheckReady)
	})

	return t.err
}

func (t *inspection) signIn(ctx context.Context) {
	t.accepts(ctx, phrase.New("operator's backup"), "backup", "save", "--node", t.node.Client.BaseURL(), t.backup)
	t.step(phrase.New("not enrolled"), t.at, expect{"refused", "unknown-certificate"}, func() (expect, error) {
		_, err := t.node.Client.Snapshot(ctx, client.ByCertificate, io.Discard)
		if p, ok := errors.AsType[*client.ProblemError](err); ok {
			return expect{"refused", p.Code}, nil
		}

		return accepted, err
	})

	t.step(phrase.New("console, with SM4-CBC"), t.at, accepted, func() (expect, error) {
		older := *t.node.TLCP
		older.Suites = []tlcp.Suite{tlcp.CBC}
		browser, err := connect.NewTLCPClient("https://"+t.node.Config.API.Console.Listen, &older)
		if err != nil {
			return expect{}, err
		}
		defer browser.Close()

		_, err = browser.Raw(ctx, console.Path)
		return accepted, err
	})
}

func (t *inspection) tamperWithSettings(ctx context.Context) {
	t.refuses(ctx, []string{"node", "run", "--config", t.node.ConfigFile},
		tampering{
			phrase.New("access changed"),
			"bad-signature",
			t.node.Config.Path(config.SettingsFile),
			promoteHolders,
		},
		tampering{
			phrase.New("configuration changed"),
			"bad-signature",
			t.node.ConfigFile,
			replace("- console", "- api"),
		},
		tampering{
			phrase.New("signature removed"),
			"unsigned",
			t.node.ConfigFile,
			byLine(func(l [][]byte) [][]byte { return l[1:] }),
		},
	)
}

func (t *inspection) tamperWithAuditLog(ctx context.Context) {
	verify := []string{"audit", "verify", "--config", t.node.ConfigFile, "--trust", t.at.path(province.AuditKeysFile)}
	segment := largest(t.node.DataDir() + "-audit/*.log")
	t.accepts(ctx, phrase.New("audit log, untouched"), verify...)
	t.refuses(ctx, verify,
		tampering{
			phrase.New("  a line taken out"),
			"line-removed",
			segment,
			byLine(func(l [][]byte) [][]byte { return slices.Delete(l, 1, 2) }),
		},
		tampering{phrase.New("  a line changed"), "line-changed", segment, replace(" entries ", " entries 1")},
		tampering{
			phrase.New("  its end cut off"),
			"end-truncated",
			segment,
			byLine(func(l [][]byte) [][]byte { return l[:len(l)/2] }),
		},
	)
}

func (t *inspection) tamperWithData(ctx context.Context) {
	verify := []string{"node", "encrypt", "--verify", "--config", t.node.ConfigFile}
	t.accepts(ctx, phrase.New("data, untouched"), verify...)
	t.refuses(ctx, verify,
		tampering{phrase.New("  records changed"), altered, largest(t.node.DataDir() + "/records/0*"), flipBit},
		tampering{phrase.New("  state changed"), altered, largest(t.node.DataDir() + "/state/*/0*"), flipBit},
	)
	inspect := []string{"backup", "inspect", "--config", t.node.ConfigFile, t.backup}
	t.accepts(ctx, phrase.New("backup, untouched"), inspect...)
	t.refuses(ctx, inspect, tampering{phrase.New("  backup changed"), altered, t.backup, flipBit})
}

func (t *inspection) accepts(ctx context.Context, step phrase.Text, command ...string) {
	t.step(step, t.at, accepted, func() (expect, error) {
		_, err := t.gm.run(ctx, t.at.operatorEnv(t.node), command...)
		return accepted, err
	})
}

// altered abbreviates atrest.ErrAltered, which has no code.
const altered = "data is altered"

// A tampering is a change to one file, and the reason for which a command must refuse it.
type tampering struct {
	step         phrase.Text
	reason, file string
	change       func([]byte) []byte
}

// refuses runs command during each tampering, and restores the file.
func (t *inspection) refuses(ctx context.Context, command []string, all ...tampering) {
	for _, c := range all {
		t.step(c.step, t.at, expect{"refused", c.reason}, func() (expect, error) {
			original, err := os.ReadFile(c.file)
			if err != nil {
				return expect{}, err
			}

			if err := os.WriteFile(c.file, c.change(bytes.Clone(original)), 0o600); err != nil {
				return expect{}, err
			}

			got, err := c.result(t.gm.run(ctx, t.at.operatorEnv(t.node), command...))
			return got, errors.Join(err, os.WriteFile(c.file, original, 0o600))
		})
	}
}

// result counts a failure as a refusal only if its exit code is 1 and its message names the reason.
func (c tampering) result(output string, err error) (expect, error) {
	exit, failed := errors.AsType[*exec.ExitError](err)
	if failed && exit.ExitCode() == 1 && strings.Contains(output, c.reason) {
		return expect{"refused", c.reason}, nil
	}

	return accepted, err
}

func replace(from, to string) func([]byte) []byte {
	return func(b []byte) []byte { return bytes.Replace(b, []byte(from), []byte(to), 1) }
}

// promoteHolders makes the holders' platform an operator in signed province settings, and keeps
// their signature.
func promoteHolders(signed []byte) []byte {
	envelope, err := dsse.Parse(signed, len(signed))
	if err != nil {
		return signed // the node then accepts it, and the step fails
	}

	envelope.Payload = replace(`"role":"holders"`, `"role":"operator"`)(envelope.Payload)
	changed, _ := envelope.Marshal()
	return changed
}

func byLine(change func([][]byte) [][]byte) func([]byte) []byte {
	return func(b []byte) []byte { return bytes.Join(change(slices.Collect(bytes.Lines(b))), nil) }
}

func flipBit(b []byte) []byte {
	b[len(b)/2] ^= 1
	return b
}

// largest returns the largest file that matches pattern. If none has content, it returns the
// pattern, which then fails to open.
func largest(pattern string) string {
	found := pattern
	size := int64(0)
	files, _ := filepath.Glob(pattern)
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Size() > size {
			found = file
			size = info.Size()
		}
	}

	return found
}
