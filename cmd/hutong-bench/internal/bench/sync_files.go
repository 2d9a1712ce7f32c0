package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
)

// files loads sealed PDFs of the size of a patent certificate. They were just written, so the disk
// plays no part.
func (s *syncRun) files(ctx context.Context) error {
	s.Progress(fmt.Sprintf("sealing and loading %d PDFs", s.Files))
	signer := ofdtest.Holder{Certificate: s.office.Certificate, Key: s.office.Key}
	signing := pdftest.Signing{Value: ofdtest.Value{Signer: signer, Time: trust.TimeOf(time.Now())}}
	var table strings.Builder
	table.WriteString("file,status\n")
	for i := range s.Files {
		path := filepath.Join(s.Clusters[0].Dir, fmt.Sprint(i, ".pdf"))
		page := pdfbuild.Page{Lines: []string{fmt.Sprint(i)}, Padding: 1_300_000}
		err := os.WriteFile(path, pdftest.Seal(panicOnFatal{}, pdfbuild.New(page), signing).Data, 0o600)
		if err != nil {
			return err
		}

		fmt.Fprintf(&table, "%s,valid\n", path)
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
