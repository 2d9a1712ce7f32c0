package demo

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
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
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/phrase"
)

// An inspection simulates an assessor at one node. It uses the real commands.
type inspection struct {
	stepRunner
	member     *member
	node       *localnet.Node
	backupFile string
}

var outcomeAccepted = outcome{"accepted", ""}

// playInspection signs in at a node of 广东, stops it, tampers with its files, and starts it again.
func (s *story) playInspection(ctx context.Context) error {
	m := s.visit.home
	t := inspection{stepRunner: stepRunner{story: s}, member: m, backupFile: m.path("backup.snapshot")}

	// Not every node has received usage records.
	recordsFile := largestFile(m.path(founding.InstallDir), "node-*/data/records/*.log")
	for _, t.node = range m.cluster.Nodes {
		if strings.HasPrefix(recordsFile, t.node.DataDir()) {
			break
		}
	}

	s.printHeading(
		"Signing in with SM2 certificates over TLCP\n  The access list is signed but not secret, so it uses staff numbers",
	)
	t.signIn(ctx)
	if t.err != nil {
		return t.err
	}

	s.printHeading("Tampering with the files of a node")
	t.runStep(phrase.New("stop node %s", t.node.Name), m, outcome{}, func() (outcome, error) {
		return outcome{}, t.node.Stop()
	})

	t.tamperWithSettings(ctx)
	t.tamperWithAuditLog(ctx)
	t.tamperWithData(ctx)
	t.runStep(phrase.New("files restored, node starts"), m, outcomeAccepted, func() (outcome, error) {
		if err := t.node.Start(); err != nil {
			return outcome{}, err
		}

		return outcomeAccepted, s.retry(ctx, "node "+t.node.Name, localnet.Timeout, t.node.CheckReady)
	})

	return t.err
}

func (t *inspection) signIn(ctx context.Context) {
	t.expectAccepted(
		ctx,
		phrase.New("operator's backup"),
		"backup",
		"save",
		"--node",
		t.node.Client.BaseURL(),
		t.backupFile,
	)
	t.runStep(phrase.New("not enrolled"), t.member, outcome{"refused", "unknown-certificate"}, func() (outcome, error) {
		_, err := t.node.Client.Snapshot(ctx, client.ByCertificate, io.Discard)
		if p, ok := errors.AsType[*client.ProblemError](err); ok {
			return outcome{"refused", p.Code}, nil
		}

		return outcomeAccepted, err
	})

	t.runStep(phrase.New("console, with SM4-CBC"), t.member, outcomeAccepted, func() (outcome, error) {
		cbcConfig := *t.node.TLCP
		cbcConfig.Suites = []tlcp.Suite{tlcp.CBC}
		browser, err := connect.NewTLCPClient("https://"+t.node.Config.API.Console.Listen, &cbcConfig)
		if err != nil {
			return outcome{}, err
		}
		defer browser.Close()

		_, err = browser.FetchRaw(ctx, console.Path)
		return outcomeAccepted, err
	})
}

func (t *inspection) tamperWithSettings(ctx context.Context) {
	t.expectRefused(ctx, []string{"node", "run", "--config", t.node.ConfigFile},
		tamperCase{
			phrase.New("access changed"),
			"bad-signature",
			t.node.Config.Path(config.SettingsFile),
			promoteHolders,
		},
		tamperCase{
			phrase.New("configuration changed"),
			"bad-signature",
			t.node.ConfigFile,
			replaceFirst("- console", "- api"),
		},
		tamperCase{
			phrase.New("signature removed"),
			"unsigned",
			t.node.ConfigFile,
			editLines(func(l [][]byte) [][]byte { return l[1:] }),
		},
	)
}

func (t *inspection) tamperWithAuditLog(ctx context.Context) {
	verifyArgs := []string{
		"audit",
		"verify",
		"--config",
		t.node.ConfigFile,
		"--trust",
		t.member.path(province.AuditKeysFile),
	}
	segment := largestFile(t.node.DataDir()+"-audit", "*.log")
	t.expectAccepted(ctx, phrase.New("audit log, untouched"), verifyArgs...)
	t.expectRefused(ctx, verifyArgs,
		tamperCase{
			phrase.New("  a line removed"),
			"line-removed",
			segment,
			editLines(func(l [][]byte) [][]byte { return slices.Delete(l, 1, 2) }),
		},
		tamperCase{phrase.New("  a line changed"), "line-changed", segment, replaceFirst(" entries ", " entries 1")},
		tamperCase{
			phrase.New("  its end cut off"),
			"end-truncated",
			segment,
			editLines(func(l [][]byte) [][]byte { return l[:len(l)/2] }),
		},
	)
}

func (t *inspection) tamperWithData(ctx context.Context) {
	verifyArgs := []string{"node", "encrypt", "--verify", "--config", t.node.ConfigFile}
	t.expectAccepted(ctx, phrase.New("data, untouched"), verifyArgs...)
	t.expectRefused(
		ctx,
		verifyArgs,
		tamperCase{
			phrase.New("  records changed"),
			reasonAltered,
			largestFile(t.node.DataDir(), "records/0*"),
			flipBit,
		},
		tamperCase{
			phrase.New("  state changed"),
			reasonAltered,
			largestFile(t.node.DataDir(), "state/*/0*"),
			flipBit,
		},
	)
	inspectArgs := []string{"backup", "inspect", "--config", t.node.ConfigFile, t.backupFile}
	t.expectAccepted(ctx, phrase.New("backup, untouched"), inspectArgs...)
	t.expectRefused(ctx, inspectArgs, tamperCase{phrase.New("  backup changed"), reasonAltered, t.backupFile, flipBit})
}

func (t *inspection) expectAccepted(ctx context.Context, step phrase.Text, command ...string) {
	t.runStep(step, t.member, outcomeAccepted, func() (outcome, error) {
		_, err := t.gm.runCommand(ctx, t.member.operatorEnv(t.node), command...)
		return outcomeAccepted, err
	})
}

// reasonAltered is the report's label for atrest.ErrAltered, which has no code.
const reasonAltered = "data is altered"

// A tamperCase is a change to one file, and the reason for which a command must refuse it.
type tamperCase struct {
	step         phrase.Text
	reason, file string
	mutate       func([]byte) []byte
}

// expectRefused applies each change in turn, runs command, and restores the file.
func (t *inspection) expectRefused(ctx context.Context, command []string, cases ...tamperCase) {
	for _, c := range cases {
		t.runStep(c.step, t.member, outcome{"refused", c.reason}, func() (outcome, error) {
			original, err := os.ReadFile(c.file)
			if err != nil {
				return outcome{}, err
			}

			if err := os.WriteFile(c.file, c.mutate(bytes.Clone(original)), 0o600); err != nil {
				return outcome{}, err
			}

			got, err := c.classifyResult(t.gm.runCommand(ctx, t.member.operatorEnv(t.node), command...))
			return got, errors.Join(err, os.WriteFile(c.file, original, 0o600))
		})
	}
}

// classifyResult counts a failure as a refusal only if its exit code is 1 and its message names the
// reason.
func (c tamperCase) classifyResult(output string, err error) (outcome, error) {
	wantText := c.reason
	if c.reason == reasonAltered {
		wantText = atrest.ErrAltered.Error()
	}

	exitErr, isExitErr := errors.AsType[*exec.ExitError](err)
	if isExitErr && exitErr.ExitCode() == 1 && strings.Contains(output, wantText) {
		return outcome{"refused", c.reason}, nil
	}

	return outcomeAccepted, err
}

func replaceFirst(oldText, newText string) func([]byte) []byte {
	return func(b []byte) []byte { return bytes.Replace(b, []byte(oldText), []byte(newText), 1) }
}

// promoteHolders gives the holder platform the operator role in the signed province settings,
// without updating the signature.
func promoteHolders(signed []byte) []byte {
	envelope, err := dsse.Parse(signed, len(signed))
	if err != nil {
		return signed // the node then accepts the settings, and the step fails
	}

	envelope.Payload = replaceFirst(`"role":"holders"`, `"role":"operator"`)(envelope.Payload)
	changed, _ := envelope.Marshal()
	return changed
}

func editLines(edit func([][]byte) [][]byte) func([]byte) []byte {
	return func(b []byte) []byte { return bytes.Join(edit(slices.Collect(bytes.Lines(b))), nil) }
}

func flipBit(b []byte) []byte {
	b[len(b)/2] ^= 1
	return b
}

// largestFile returns the largest file in dir that matches pattern. If none has content, it returns
// the pattern, which then fails to open.
func largestFile(dir, pattern string) string {
	largestPath := filepath.Join(dir, pattern)
	largestSize := int64(0)
	names, _ := fs.Glob(os.DirFS(dir), pattern) // fails only for a malformed pattern
	for _, name := range names {
		file := filepath.Join(dir, name)
		if info, err := os.Stat(file); err == nil && info.Size() > largestSize {
			largestPath = file
			largestSize = info.Size()
		}
	}

	return largestPath
}
