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
	"github.com/hutong-project/hutong/trust/encoding/charset"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxResponseLineBytes limits the size of one response line. It is large enough for a verdict with
// all claims of the largest credential.
const maxResponseLineBytes = 4 << 20

// A batchSummary counts the results of `hutong verify --batch`.
type batchSummary struct {
	Lines         uint64 `json:"lines"`
	Valid         uint64 `json:"valid"`
	Invalid       uint64 `json:"invalid"`
	Indeterminate uint64 `json:"indeterminate"`
	NotRead       uint64 `json:"notRead"` // lines that are not credentials
	Errors        uint64 `json:"errors"`  // lines without a verdict
	worstExitCode int
}

// verifyBatch verifies one credential per line, in order. It prints the lines that need attention
// or, with -o json, every response.
func verifyBatch(c *cobra.Command, file string, flags *verifyFlags) (err error) {
	lines := c.InOrStdin()
	inputSize := int64(0)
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
		inputSize = info.Size()
	}

	input := &countingReader{src: lines}
	responses, err := startBatchVerification(c, flags, charset.NewBOMReader(input))
	if err != nil {
		return notVerifiedError(err)
	}
	defer responses.Close()

	var summary batchSummary
	progress := cli.NewProgress(c)
	defer progress.Stop()

	reportProgress := progress.TrackBytes(phrase.New("verifying"))
	out := bufio.NewWriter(progress.Writer(c.OutOrStdout()))
	scanner := bufio.NewScanner(responses)
	scanner.Buffer(make([]byte, 64<<10), maxResponseLineBytes)
	var abortErr error
	for scanner.Scan() {
		var response api.LineResponse
		if err := strictjson.UnmarshalResponse(scanner.Bytes(), &response); err != nil {
			return fmt.Errorf("reading response %d: %w: %v", summary.Lines+1, client.ErrUnexpectedResponse, err)
		}

		if response.Aborted && response.Error != nil {
			abortErr = &client.ProblemError{Problem: *response.Error}
		} else {
			summary.add(&response)
		}

		if cli.WantsJSON(c) {
			_, err = fmt.Fprintf(out, "%s\n", scanner.Bytes())
		} else if abortErr == nil {
			err = printLineResult(cli.Stdout(c).NewPrinter(out), &response)
		}

		if err != nil {
			return err
		}

		reportProgress(uint64(input.bytesRead.Load()), uint64(inputSize))
	}

	progress.Stop()
	if err := errors.Join(out.Flush(), c.Context().Err()); err != nil {
		return err
	}

	if abortErr == nil {
		abortErr = scanner.Err()
	}

	if abortErr != nil { // print no summary, which would suggest that the batch was complete
		// Do not wrap the error with %w, because it is not a verdict.
		return fmt.Errorf("the batch was interrupted; line %d and all later lines were not verified: %v",
			summary.Lines+1, abortErr)
	}

	cli.Stderr(c).Printf("%d lines: %d valid, %d invalid, %d indeterminate, %d not read, %d not verified\n",
		summary.Lines, summary.Valid, summary.Invalid, summary.Indeterminate, summary.NotRead, summary.Errors)
	if summary.worstExitCode == cli.ExitOK {
		return nil
	}

	return cli.ExitCodeError(summary.worstExitCode)
}

// startBatchVerification streams the lines to a node or to a mirror's folder.
func startBatchVerification(c *cobra.Command, flags *verifyFlags, lines io.Reader) (io.ReadCloser, error) {
	if flags.registryDir == "" {
		token, err := flags.readToken(c)
		if err != nil {
			return nil, err
		}

		n, err := nodeclient.Open(flags.nodeAddresses)
		if err != nil {
			return nil, err
		}

		return n.VerifyBatchAs(c.Context(), token, flags.request, lines)
	}

	mirrorData, subjectKeys, err := flags.openMirrorFolder(c)
	if err != nil {
		return nil, err
	}

	responses, responseWriter := io.Pipe()
	disclosures := flags.newDisclosureLog()

	// This is the same verifier that serves POST /v1/verify/batch.
	verifier := verify.Verifier{
		View:          mirrorData.View(),
		StatusReader:  mirrorData.Status(),
		SubjectKeys:   subjectKeys,
		Now:           cli.Now,
		UsageRecorder: disclosures,
	}
	go func() {
		err := verifier.VerifyLines(c.Context(), flags.request, lines, responseWriter)
		if err == nil {
			err = disclosures.writeErr()
		}

		closeErr := mirrorData.Close()
		if err == nil {
			err = closeErr
		}

		_ = responseWriter.CloseWithError(err)
	}()

	return responses, nil
}

func (s *batchSummary) add(response *api.LineResponse) {
	s.Lines++
	exitCode := cli.ExitCouldNotRun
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
		exitCode = cli.ExitCode(cli.VerdictError(response.Verdict.Result))
	}

	if isWorseExitCode(exitCode, s.worstExitCode) {
		s.worstExitCode = exitCode
	}
}

// printLineResult prints a result unless it is valid and has no reasons.
func printLineResult(w i18n.Printer, response *api.LineResponse) error {
	lineLabel := fmt.Sprint(response.Line)
	if response.ID != "" {
		lineLabel += " " + string(response.ID)
	}

	if response.Verdict == nil {
		text := "no response"
		if p := response.Error; p != nil {
			text = p.Code + ": " + p.Title
			if p.Detail != "" {
				text = p.Code + ": " + w.TranslateMessage(p.Detail)
			}
		}

		_, err := io.WriteString(w.Out, w.Sprintf("%s: NOT VERIFIED %s\n", lineLabel, phrase.Message(text)))
		return err
	}

	v := response.Verdict
	if v.Result == verdict.Valid && len(v.Reasons) == 0 {
		return nil
	}

	var reasonCodes []string
	for _, r := range v.Reasons {
		reasonCodes = append(reasonCodes, string(r.Code))
	}

	_, err := io.WriteString(
		w.Out,
		w.Sprintf("%s: %s %s\n", lineLabel, cli.VerdictLabel(v.Result), strings.Join(reasonCodes, ", ")),
	)
	return err
}

// A countingReader counts bytes for the progress line.
type countingReader struct {
	src       io.Reader
	bytesRead atomic.Int64
}

func (r *countingReader) Read(b []byte) (int, error) {
	n, err := r.src.Read(b)
	r.bytesRead.Add(int64(n))
	return n, err
}
