package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// measureFileLoad loads sealed PDFs of the size of a patent certificate. They were just written, so
// the disk plays no part.
func (s *syncRun) measureFileLoad(ctx context.Context) error {
	s.Progress(fmt.Sprintf("sealing and loading %d PDFs", s.Files))
	signer := ofdtest.Identity{Certificate: s.authority.Certificate, Key: s.authority.Key}
	signing := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer, Time: trust.TimeOf(time.Now())}}
	archiveDir := filepath.Join(s.Clusters[0].Dir, "archive")
	if err := os.Mkdir(archiveDir, 0o700); err != nil {
		return err
	}

	var table strings.Builder
	table.WriteString("licence,file,status,expires\n")
	for i := range s.Files {
		path := filepath.Join(archiveDir, fmt.Sprint(i, ".pdf"))
		page := pdfbuild.Page{Lines: []string{fmt.Sprint(i)}, PaddingBytes: 1_300_000}
		err := os.WriteFile(path, pdftest.Seal(panicOnFatal{}, pdfbuild.New(page), signing).Data, 0o600)
		if err != nil {
			return err
		}

		fmt.Fprintf(&table, "%d,%s,valid,长期\n", i, path)
	}

	if err := s.measureAffirm(ctx, archiveDir); err != nil {
		return err
	}

	// An additional source would wait for a confirmation.
	retire := exec.CommandContext(ctx, s.Binary, "issuer", "retire", "main", "--yes",
		"--node", s.Nodes()[0].Client.BaseURL())
	retire.Env = append(os.Environ(), "HUTONG_TOKEN="+s.authority.Token)
	if output, err := retire.CombinedOutput(); err != nil {
		return fmt.Errorf("retiring the table: %w\n%s", err, output)
	}

	cmd := s.syncCommand(ctx, "files", "-", "--whole", "--source", "files", "-o", "json")
	start := time.Now()
	cmd.Stdin = strings.NewReader(table.String())
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("loading the files: %w\n%s%s", err, output, &stderr)
	}

	s.figures.FilesPerSecond = float64(s.Files) / time.Since(start).Seconds()
	s.figures.FileCPU = milliseconds(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()) / float64(s.Files)
	var outcome connector.PassOutcome
	if err := json.Unmarshal(output, &outcome); err != nil {
		return fmt.Errorf("reading the output of issuer sync: %w", err)
	}

	return require(outcome.Sent == s.Files, "not every file was affirmed: "+string(output))
}

// measureAffirm measures `issuer affirm` on archiveDir. A second authority that shares the first
// one's certificate runs the command, so that the same files are still new to the first authority's
// connector.
func (s *syncRun) measureAffirm(ctx context.Context, archiveDir string) error {
	home := s.Provinces[sample.Code]
	secondAuthority := home.Authorities[1]
	draft := home.DraftList()
	anchorIndex := slices.IndexFunc(draft.Anchors, func(a list.Anchor) bool { return a.ID == s.authority.ID })
	sharedAnchor := draft.Anchors[anchorIndex]
	sharedAnchor.ID = "shared"
	sharedAnchor.Authority = secondAuthority.Code
	sharedAnchor.StatusCoverage.Interval = 0
	draft.Anchors = append(draft.Anchors, sharedAnchor)
	if err := s.Publish(ctx, draft); err != nil {
		return err
	}

	node := s.Nodes()[0]
	if err := s.WaitForLists(ctx, node); err != nil {
		return err
	}

	cmd := exec.CommandContext(ctx, s.Binary, "issuer", "affirm", archiveDir, "--expires", "长期",
		"--node", node.Client.BaseURL(), "--lang", "en", "-o", "json")
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+secondAuthority.Token)
	start := time.Now()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("affirming the files: %w\n%s%s", err, output, &stderr)
	}

	s.figures.AffirmedPerSecond = float64(s.Files) / time.Since(start).Seconds()
	s.figures.AffirmCPU = milliseconds(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()) / float64(s.Files)
	affirmedCount := 0
	for line := range bytes.Lines(output) {
		var receipt api.Receipt
		if err := json.Unmarshal(line, &receipt); err != nil {
			return fmt.Errorf("reading the output of issuer affirm: %w", err)
		}

		// There is no batch number if the file was already affirmed or needs approval.
		if receipt.Number != 0 {
			affirmedCount++
		}
	}

	return require(affirmedCount == s.Files, "not every file was affirmed: "+string(output))
}
