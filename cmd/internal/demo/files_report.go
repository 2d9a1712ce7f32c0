package demo

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/demo/phone"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A fileLine is one line of the JSON output of RunOnFiles.
type fileLine struct {
	Step     string           `json:"step"` // "file", or "console" for the link
	File     string           `json:"file,omitzero"`
	Verdict  *verdict.Verdict `json:"verdict,omitzero"`
	Obstacle string           `json:"obstacle,omitzero"` // why the file was not enrolled or affirmed
	Error    string           `json:"error,omitzero"`    // why it has no verdict
	URL      string           `json:"url,omitzero"`
	Notice   string           `json:"notice"`
}

// printf prints text for people, unless the output is JSON.
func (d *filesDemo) printf(format string, args ...any) {
	if !d.options.JSON {
		d.options.Out.Printf(format, args...)
	}
}

func (d *filesDemo) printJSON(line fileLine) error {
	line.Notice = console.DemoNoticeEN
	return json.NewEncoder(d.options.Out.Out).Encode(line)
}

func (d *filesDemo) printFilesAsJSON() error {
	for _, f := range d.files {
		line := fileLine{Step: "file", File: i18n.Printable(f.path), Verdict: f.verdict, Obstacle: f.obstacle.String()}
		if f.verifyErr != nil {
			line.Error = cli.ErrorMessage(f.verifyErr)
		}

		if err := d.printJSON(line); err != nil {
			return err
		}
	}

	return nil
}

func (d *filesDemo) newFileList() *cli.FileResultPrinter {
	var names []string
	for _, f := range d.files {
		names = append(names, f.path)
	}

	return cli.NewFileResultPrinter(d.options.Out, names)
}

// printObstacles says why none of the files can be enrolled.
func (d *filesDemo) printObstacles() error {
	if d.options.JSON {
		return d.printFilesAsJSON()
	}

	fileList := d.newFileList()
	for _, f := range d.files {
		fileList.PrintError(f.path, f.obstacle.String())
	}

	return nil
}

func (d *filesDemo) printResults() error {
	if d.options.JSON {
		return d.printFilesAsJSON()
	}

	out := d.options.Out
	out.Printf("Guangdong enrolled the signers and affirmed the intact files. Zhejiang says:\n\n")
	fileList := d.newFileList()
	for _, f := range d.files {
		if f.verifyErr != nil {
			fileList.PrintError(f.path, cli.ErrorMessage(f.verifyErr))
		} else {
			fileList.PrintResult(cli.VerdictLabel(f.verdict.Result), f.path, f.verdictDetails(out.Language)...)
		}
	}

	fileList.PrintSummary()
	cli.PrintIndented(out, 0, "%s", out.Translate(console.DemoNoticeEN))
	return nil
}

func (f *userFile) isValid() bool { return f.verdict != nil && f.verdict.Result == verdict.Valid }

// verdictDetails explains the verdict: what the demo assumed about a valid file, or why a file
// failed.
func (f *userFile) verdictDetails(lang i18n.Language) []string {
	v := f.verdict
	if !f.isValid() {
		// "The issuer is not enrolled" would leave the user wondering why.
		followsFromObstacle := v.Claimed != nil || v.HasFinding(verdict.FileStatusNotStated) ||
			v.HasFinding(verdict.SealUndecided)
		if v.Result == verdict.Indeterminate && followsFromObstacle && f.obstacle.Format != "" {
			return []string{lang.Sprintf("%s: %s", v.Reasons[0].Code, f.obstacle)}
		}

		return []string{cli.ReasonText(lang, v.Reasons[0])}
	}

	details := []string{v.Issuer.Name}
	for i, signer := range f.signers.Signers {
		if i > 0 && signer.Role == list.RoleIssuer {
			name := anchorName(signer.Certificate)
			details = append(details, lang.Sprintf("also signed by %q, who may have changed the content", name))
		}
	}

	if v.Credential.Expires.IsZero() {
		details = append(details, lang.Translate("assumed not to expire"))
	}

	return details
}

// serve prints the link to the authority's page, and waits until ctx is done or a node exits.
func (d *filesDemo) serve(ctx context.Context) error {
	files := d.revocableFiles()
	if len(files) == 0 {
		d.printf("\nNo file could be affirmed, so there is nothing to revoke.\n")
		return nil
	}

	if !d.options.Serve {
		d.printf("\nTo revoke a file in a browser, add --serve.\n")
		return nil
	}

	homeURL := d.members[filesHomeIndex].counterClient(ctx).BaseURL()
	counterURL := d.members[filesVerifierIndex].cluster.Nodes[0].Client.BaseURL()
	consoles := []phone.RoleConsole{{Name: "counter", NodeURL: counterURL, GuideScript: phone.FilesGuide}}
	for authorityCode, token := range d.officerTokens {
		authorityConsole := phone.RoleConsole{
			Name:        authorityCode,
			NodeURL:     homeURL,
			Page:        "issue.html",
			Token:       token,
			GuideScript: phone.FilesGuide,
		}
		consoles = append(consoles, authorityConsole)
	}

	server, err := phone.OpenFiles(files, consoles)
	if err != nil {
		return err
	}
	defer server.Close()

	link := server.URL + "?lang=" + string(d.options.Out.Language)
	d.printf("\nNow revoke a file, and see Zhejiang reject it. Ctrl-C stops the demo.\n  %s\n", link)
	if d.options.JSON {
		err = d.printJSON(fileLine{Step: "console", URL: link})
	}

	for err == nil && delay.Sleep(ctx, time.Second) == nil {
		err = d.CheckAlive()
	}

	return err
}

// revocableFiles returns the affirmed files, starting with the valid ones.
func (d *filesDemo) revocableFiles() []phone.File {
	var validFiles, otherFiles []phone.File
	for _, f := range d.files {
		file := phone.File{Name: i18n.Printable(f.path), Path: f.path, Desk: f.authorityCode}
		if f.isAffirmed && f.isValid() {
			validFiles = append(validFiles, file)
		} else if f.isAffirmed {
			otherFiles = append(otherFiles, file)
		}
	}

	return slices.Concat(validFiles, otherFiles)
}
