package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// files loads sealed PDFs of the size of a patent certificate. They were just written, so the disk
// plays no part.
func (s *syncRun) files(ctx context.Context) error {
	s.Progress(fmt.Sprintf("sealing and loading %d PDFs", s.Files))
	signer := ofdtest.Identity{Certificate: s.office.Certificate, Key: s.office.Key}
	signing := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer, Time: trust.TimeOf(time.Now())}}
	archive := filepath.Join(s.Clusters[0].Dir, "archive")
	if err := os.Mkdir(archive, 0o700); err != nil {
		return err
	}

	var table strings.Builder
	table.WriteString("licence,file,status,expires\n")
	for i := range s.Files {
		path := filepath.Join(archive, fmt.Sprint(i, ".pdf"))
		page := pdfbuild.Page{Lines: []string{fmt.Sprint(i)}, Padding: 1_300_000}
		err := os.WriteFile(path, pdftest.Seal(panicOnFatal{}, pdfbuild.New(page), signing).Data, 0o600)
		if err != nil {
			return err
		}

		fmt.Fprintf(&table, "%d,%s,valid,长期\n", i, path)
	}

	if err := s.affirm(ctx, archive); err != nil {
		return err
	}

	cmd := s.connector(ctx, "files", "-", "--whole", "--source", "files")
	start := time.Now()
	cmd.Stdin = strings.NewReader(table.String())
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("loading the files: %w\n%s", err, output)
	}

	s.f.FilesPerSecond = float64(s.Files) / time.Since(start).Seconds()
	s.f.FileCPU = milliseconds(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()) / float64(s.Files)
	return require(
		strings.Contains(string(output), fmt.Sprintf("statuses sent: %d\n", s.Files)),
		"not every file was affirmed: "+string(output),
	)
}

// affirm measures `issuer affirm` on the folder. A second authority on the office's certificate
// runs it, so that the same files are still new to the office's connector.
func (s *syncRun) affirm(ctx context.Context, archive string) error {
	home := s.Provinces[sample.Code]
	second := home.Authorities[1]
	l := home.DraftList()
	shared := l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == s.office.ID })]
	shared.ID = "shared"
	shared.Authority = second.Code
	shared.StatusCoverage.Interval = 0
	l.Anchors = append(l.Anchors, shared)
	if err := s.Publish(ctx, l); err != nil {
		return err
	}

	node := s.Nodes()[0]
	if err := s.WaitForLists(ctx, node); err != nil {
		return err
	}

	cmd := exec.CommandContext(ctx, s.Binary, "issuer", "affirm", archive, "--expires", "长期",
		"--node", node.Client.BaseURL(), "--lang", "en")
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+second.Token)
	start := time.Now()
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("affirming the files: %w\n%s", err, output)
	}

	s.f.AffirmedPerSecond = float64(s.Files) / time.Since(start).Seconds()
	s.f.AffirmCPU = milliseconds(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()) / float64(s.Files)
	return require(
		strings.Count(string(output), ": affirmed: ") == s.Files,
		"not every file was affirmed: "+string(output),
	)
}
