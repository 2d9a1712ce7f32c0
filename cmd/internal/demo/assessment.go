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

// assessorSteps runs the steps that simulate an assessor at one node. It uses the real commands.
type assessorSteps struct {
	stepRunner
	member     *member
	node       *localnet.Node
	backupFile string
}

var outcomeAccepted = outcome{"accepted", ""}

// playAssessment signs in at a node of 广东, stops it, tampers with its files, and starts it again.
func (s *story) playAssessment(ctx context.Context) error {
	m := s.scenario.homeProvince
	steps := assessorSteps{stepRunner: stepRunner{story: s}, member: m, backupFile: m.keyDirPath("backup.snapshot")}

	// Not every node has received usage records.
	recordsFile := largestFile(m.keyDirPath(founding.InstallDir), "node-*/data/records/*.log")
	for _, steps.node = range m.cluster.Nodes {
		if strings.HasPrefix(recordsFile, steps.node.DataDir()) {
			break
		}
	}

	s.printHeading("Signing in with SM2 certificates over TLCP\n  The access list is signed but not secret, so it uses staff numbers")
	steps.runSignInSteps(ctx)
	if steps.err != nil {
		return steps.err
	}

	s.printHeading("Tampering with the files of a node")
	steps.runStep(phrase.New("stop node %s", steps.node.Name), m, outcome{}, func() (outcome, error) {
		return outcome{}, steps.node.Stop()
	})

	steps.tamperWithSettings(ctx)
	steps.tamperWithAuditLog(ctx)
	steps.tamperWithData(ctx)
	steps.runStep(phrase.New("files restored, node starts"), m, outcomeAccepted, func() (outcome, error) {
		if err := steps.node.Start(); err != nil {
			return outcome{}, err
		}

		return outcomeAccepted, s.retry(ctx, "node "+steps.node.Name, localnet.Timeout, steps.node.CheckReady)
	})

	return steps.err
}

func (s *assessorSteps) runSignInSteps(ctx context.Context) {
	s.expectAccepted(ctx, phrase.New("operator's backup"), "backup", "save", "--node",
		s.node.Client.BaseURL(), s.backupFile)
	s.runStep(phrase.New("not enrolled"), s.member, outcome{"refused", "unknown-certificate"}, func() (outcome, error) {
		_, err := s.node.Client.Snapshot(ctx, client.ByCertificate, io.Discard)
		if p, ok := errors.AsType[*client.ProblemError](err); ok {
			return outcome{"refused", p.Code}, nil
		}

		return outcomeAccepted, err
	})

	s.runStep(phrase.New("console, with SM4-CBC"), s.member, outcomeAccepted, func() (outcome, error) {
		cbcConfig := *s.node.TLCP
		cbcConfig.Suites = []tlcp.Suite{tlcp.CBC}
		browser, err := connect.NewTLCPClient("https://"+s.node.Config.API.Console.Listen, &cbcConfig)
		if err != nil {
			return outcome{}, err
		}
		defer browser.Close()

		_, err = browser.FetchRaw(ctx, console.Path)
		return outcomeAccepted, err
	})
}

func (s *assessorSteps) tamperWithSettings(ctx context.Context) {
	s.expectRefused(ctx, []string{"node", "run", "--config", s.node.ConfigFile},
		tamperCase{
			phrase.New("access changed"),
			"bad-signature",
			s.node.Config.Path(config.SettingsFile),
			forgeOperatorRole,
		},
		tamperCase{
			phrase.New("configuration changed"),
			"bad-signature",
			s.node.ConfigFile,
			replaceFirst("- console", "- api"),
		},
		tamperCase{
			phrase.New("signature removed"),
			"unsigned",
			s.node.ConfigFile,
			editLines(func(l [][]byte) [][]byte { return l[1:] }),
		},
	)
}

func (s *assessorSteps) tamperWithAuditLog(ctx context.Context) {
	verifyArgs := []string{
		"audit",
		"verify",
		"--config",
		s.node.ConfigFile,
		"--trust",
		s.member.keyDirPath(province.AuditKeysFile),
	}
	segment := largestFile(s.node.DataDir()+"-audit", "*.log")
	s.expectAccepted(ctx, phrase.New("audit log, untouched"), verifyArgs...)
	s.expectRefused(ctx, verifyArgs,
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

func (s *assessorSteps) tamperWithData(ctx context.Context) {
	verifyArgs := []string{"node", "encrypt", "--verify", "--config", s.node.ConfigFile}
	s.expectAccepted(ctx, phrase.New("data, untouched"), verifyArgs...)
	s.expectRefused(
		ctx,
		verifyArgs,
		tamperCase{
			phrase.New("  records changed"),
			reasonAltered,
			largestFile(s.node.DataDir(), "records/0*"),
			flipBit,
		},
		tamperCase{
			phrase.New("  state changed"),
			reasonAltered,
			largestFile(s.node.DataDir(), "state/*/0*"),
			flipBit,
		},
	)
	inspectArgs := []string{"backup", "inspect", "--config", s.node.ConfigFile, s.backupFile}
	s.expectAccepted(ctx, phrase.New("backup, untouched"), inspectArgs...)
	s.expectRefused(ctx, inspectArgs, tamperCase{phrase.New("  backup changed"), reasonAltered, s.backupFile, flipBit})
}

func (s *assessorSteps) expectAccepted(ctx context.Context, step phrase.Text, command ...string) {
	s.runStep(step, s.member, outcomeAccepted, func() (outcome, error) {
		_, err := s.gm.runCommand(ctx, s.member.operatorEnv(s.node), command...)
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
func (s *assessorSteps) expectRefused(ctx context.Context, command []string, cases ...tamperCase) {
	for _, c := range cases {
		s.runStep(c.step, s.member, outcome{"refused", c.reason}, func() (outcome, error) {
			original, err := os.ReadFile(c.file)
			if err != nil {
				return outcome{}, err
			}

			if err := os.WriteFile(c.file, c.mutate(bytes.Clone(original)), 0o600); err != nil {
				return outcome{}, err
			}

			got, err := c.classifyResult(s.gm.runCommand(ctx, s.member.operatorEnv(s.node), command...))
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

// forgeOperatorRole gives the holder platform the operator role in the signed province settings,
// without updating the signature.
func forgeOperatorRole(signed []byte) []byte {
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
