package verify

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxResponseLine bounds one response line. It fits a verdict with all claims of the largest
// credential.
const maxResponseLine = 4 << 20

// A batchSummary counts the results of `hutong verify --batch`.
type batchSummary struct {
	Lines         uint64 `json:"lines"`
	Valid         uint64 `json:"valid"`
	Invalid       uint64 `json:"invalid"`
	Indeterminate uint64 `json:"indeterminate"`
	NotRead       uint64 `json:"notRead"` // no credentials
	Errors        uint64 `json:"errors"`  // lines without a verdict
	worst         int    // exit code
}

// verifyBatch verifies one credential per line, in order. It prints the lines that need attention
// or, with -o json, every response.
func verifyBatch(c *cobra.Command, file string, flags *verifyFlags) (err error) {
	lines := c.InOrStdin()
	size := int64(0)
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return err
		}
		defer f.Close()

		info, err := f.Stat()
		if err != nil {
			return err
		}

		lines = f
		size = info.Size()
	}

	counted := &countingReader{in: lines}
	responses, err := judgeLines(c, flags, counted)
	if err != nil {
		return notVerified(err)
	}
	defer responses.Close()

	var sum batchSummary
	progress := cli.NewProgress(c)
	defer progress.Stop()

	report := progress.TrackBytes(phrase.New("verifying"))
	out := bufio.NewWriter(progress.Writer(c.OutOrStdout()))
	scan := bufio.NewScanner(responses)
	scan.Buffer(make([]byte, 64<<10), maxResponseLine)
	var aborted error
	for scan.Scan() {
		var response api.LineResponse
		if err := strictjson.UnmarshalResponse(scan.Bytes(), &response); err != nil {
			return fmt.Errorf("reading response %d: %w: %v", sum.Lines+1, client.ErrResponse, err)
		}

		if response.Aborted && response.Error != nil {
			aborted = &client.ProblemError{Problem: *response.Error}
		} else {
			sum.add(&response)
		}

		if cli.WantsJSON(c) {
			_, err = fmt.Fprintf(out, "%s\n", scan.Bytes())
		} else if aborted == nil {
			err = printLine(cli.Stdout(c).NewPrinter(out), &response)
		}

		if err != nil {
			return err
		}

		report(uint64(counted.read.Load()), uint64(size))
	}

	progress.Stop()
	if err := errors.Join(out.Flush(), c.Context().Err()); err != nil {
		return err
	}

	if aborted == nil {
		aborted = scan.Err()
	}

	if aborted != nil { // no summary: it would look like that of a whole batch
		// not %w: it is no verdict
		return fmt.Errorf("the batch was cut off; line %d and all later lines were not verified: %v",
			sum.Lines+1, aborted)
	}

	cli.Stderr(c).Printf("%d lines: %d valid, %d invalid, %d indeterminate, %d not read, %d not verified\n",
		sum.Lines, sum.Valid, sum.Invalid, sum.Indeterminate, sum.NotRead, sum.Errors)
	if sum.worst == cli.ExitDone {
		return nil
	}

	return cli.ResultError(sum.worst)
}

// judgeLines streams the lines to a node or to a mirror's folder.
func judgeLines(c *cobra.Command, flags *verifyFlags, lines io.Reader) (io.ReadCloser, error) {
	if flags.registry == "" {
		n, err := nodeclient.Open(flags.node)
		if err != nil {
			return nil, err
		}

		return n.VerifyBatch(c.Context(), flags.request, lines)
	}

	held, keys, err := flags.openFolder(c)
	if err != nil {
		return nil, err
	}

	responses, out := io.Pipe()
	records := flags.recordFile()

	// that of POST /v1/verify/batch
	verifier := verify.Verifier{
		View:          held.View(),
		Status:        held.Status(),
		SubjectKeys:   keys,
		Now:           cli.Now,
		UsageRecorder: records,
	}
	go func() {
		err := verifier.VerifyLines(c.Context(), flags.request, lines, out)
		if err == nil {
			err = records.err()
		}

		closeErr := held.Close()
		if err == nil {
			err = closeErr
		}

		_ = out.CloseWithError(err)
	}()

	return responses, nil
}

func (s *batchSummary) add(response *api.LineResponse) {
	s.Lines++
	code := cli.ExitCouldNotRun
	switch {
	case response.Verdict == nil:
		s.Errors++
	case response.Verdict.Result == verdict.Valid:
		s.Valid++
	case response.Verdict.Result == verdict.Invalid:
		s.Invalid++
	case response.Verdict.Result == verdict.NotRead:
		s.NotRead++
	default:
		s.Indeterminate++
	}

	if response.Verdict != nil {
		code = cli.ExitCode(cli.VerdictError(response.Verdict.Result))
	}

	if worse(code, s.worst) {
		s.worst = code
	}
}

// printLine prints a result unless it is valid and has no reasons.
func printLine(w i18n.Printer, response *api.LineResponse) error {
	name := fmt.Sprint(response.Line)
	if response.ID != "" {
		name += " " + string(response.ID)
	}

	if response.Verdict == nil {
		text := "no response"
		if p := response.Error; p != nil {
			text = p.Code + ": " + p.Title
			if p.Detail != "" {
				text = p.Code + ": " + w.Message(p.Detail)
			}
		}

		_, err := io.WriteString(w.Out, w.Sprintf("%s: NOT VERIFIED %s\n", name, phrase.Message(text)))
		return err
	}

	v := response.Verdict
	if v.Result == verdict.Valid && len(v.Reasons) == 0 {
		return nil
	}

	var codes []string
	for _, r := range v.Reasons {
		codes = append(codes, string(r.Code))
	}

	_, err := io.WriteString(w.Out, w.Sprintf("%s: %s %s\n", name, cli.ResultWord(v.Result), strings.Join(codes, ", ")))
	return err
}

// A countingReader counts bytes for the progress line.
type countingReader struct {
	in   io.Reader
	read atomic.Int64
}

func (r *countingReader) Read(b []byte) (int, error) {
	n, err := r.in.Read(b)
	r.read.Add(int64(n))
	return n, err
}
