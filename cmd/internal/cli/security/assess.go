package security

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/assess"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// AssessCommand returns `hutong assess`.
func AssessCommand() *cobra.Command {
	var opts assess.Options
	c := cli.Command("assess --out DIR", cobra.NoArgs,
		"Collect evidence for the cryptography assessment (GB/T 39786, level 3)")
	c.Long = `Checks a running node and writes report.html and report.json, in Chinese. Run it on the node's
machine, as the node's user.

The exit code is 1 if a gap is found, or otherwise 2 if a check could not run. Exit code 0 does
not mean that you have passed the assessment.`
	cli.ShowKeyFlags(c)
	outDir := cli.RequiredFlag(c, "out", "directory to create")
	resolveConfigFile := cli.NodeDirFlags(c)
	c.Flags().StringVar(&opts.CaptureFile, "capture", "", "pcap or pcapng file of the node's traffic; requires tshark")
	auditKeysFile := c.Flags().String("audit-trust", "", "the auditor's copy of audit-keys.pem")
	checkpointFile := c.Flags().String("audit-checkpoint", "", "audit log checkpoint that the auditor has kept")
	c.Flags().
		StringVar(&opts.ReleaseDir, "release", "", "directory with the signed checksums of this program's release")
	releaseKeyFile := c.Flags().String("release-key", "",
		"the publisher's public key, obtained separately from the release")
	c.MarkFlagsRequiredTogether("release", "release-key")
	return cli.SetAction(c, func([]string) error {
		cfg, err := cli.LoadConfig(resolveConfigFile())
		if err != nil {
			return err
		}

		if cli.PassphraseFile(c) != "" {
			if err := cli.ReadNodePassphrase(c, cfg); err != nil {
				return err
			}
		}

		if err := readAssessorFiles(&opts, *auditKeysFile, *checkpointFile, *releaseKeyFile); err != nil {
			return err
		}

		report, err := assess.Collect(c.Context(), cfg, opts)
		if err == nil {
			err = writeAssessment(*outDir, report)
		}

		if err == nil {
			err = cli.Emit(c, report, func(w i18n.Printer) { printAssessment(w, *outDir, report) })
		}

		switch {
		case err != nil:
			return err
		case len(report.With(assess.Gap)) > 0:
			return cli.ExitCodeError(cli.ExitRefused)
		case len(report.With(assess.NotChecked)) > 0:
			return cli.ExitCodeError(cli.ExitIndeterminate)
		}

		return nil
	})
}

func readAssessorFiles(opts *assess.Options, auditKeysFile, checkpointFile, releaseKeyFile string) (err error) {
	opts.ProgramFile, err = os.Executable()
	if err != nil {
		return err
	}

	if auditKeysFile != "" {
		opts.AuditKeys, err = auditlog.ReadPublicKeys(auditKeysFile)
		if err != nil {
			return err
		}
	}

	if checkpointFile != "" {
		opts.Checkpoints = make([]auditlog.Witness, 1)
		opts.Checkpoints[0], err = auditlog.ReadCheckpoint(checkpointFile)
		if err != nil {
			return err
		}
	}

	if releaseKeyFile != "" {
		opts.ReleaseKey, err = userfile.Parse(releaseKeyFile, userfile.MaxSmallBytes, release.ParseKey)
		if err != nil {
			return err
		}
	}

	return nil
}

func writeAssessment(dir string, r *assess.Report) error {
	var reportHTML bytes.Buffer
	reportJSON, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}

	if err := r.WriteHTML(&reportHTML); err != nil {
		return err
	}

	if err := keydir.Create(dir); err != nil {
		return err
	}

	if err := keyfile.WriteNew(filepath.Join(dir, "report.html"), reportHTML.Bytes()); err != nil {
		return err
	}

	return keyfile.WriteNew(filepath.Join(dir, "report.json"), append(reportJSON, '\n'))
}

func printAssessment(w i18n.Printer, dir string, r *assess.Report) {
	gaps := r.With(assess.Gap)
	skippedChecks := r.With(assess.NotChecked)
	for _, check := range gaps {
		if check.HighRisk {
			w.Printf("high-risk gap [%s]\n", check.ID)
		} else {
			w.Printf("gap [%s]\n", check.ID)
		}

		w.Printf("  %s\n  → %s\n", check.Detail, check.Remedy)
	}

	for _, check := range skippedChecks {
		w.Printf("not checked [%s]\n", check.ID)
		w.Printf("  %s\n", check.Detail)
	}

	w.Printf("\ngaps: %d, not checked: %d, observed: %d. This is evidence, not a verdict.\n",
		len(gaps), len(skippedChecks), len(r.With(assess.Observed)))
	w.Printf("wrote %s\nwrote %s\n", filepath.Join(dir, "report.html"), filepath.Join(dir, "report.json"))
}
