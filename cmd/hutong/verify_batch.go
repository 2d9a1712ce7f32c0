package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxAnswerLine bounds one line of the answer: a verdict that shows all claims of the largest credential.
const maxAnswerLine = 4 << 20

// A batchSummary is what `hutong verify --batch` says in the end.
type batchSummary struct {
	Lines         uint64 `json:"lines"`
	Valid         uint64 `json:"valid"`
	Invalid       uint64 `json:"invalid"`
	Indeterminate uint64 `json:"indeterminate"`
	NotRead       uint64 `json:"notRead"` // no credentials
	Errors        uint64 `json:"errors"`  // lines on which there is no verdict
	worst         int    // exit code
}

// verifyBatch judges one credential a line, in their order, and prints what is not valid, or with -o json every answer as it is.
func verifyBatch(c *cobra.Command, file string, flags *verifyFlags) (err error) {
	questions, size := c.InOrStdin(), int64(0)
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
		questions, size = f, info.Size()
	}
	counted := &countingReader{in: questions}
	answers, err := judgeLines(c, flags, counted)
	if err != nil {
		return notVerified(err)
	}
	defer answers.Close()
	var sum batchSummary
	progress := newProgress(c.ErrOrStderr(), size)
	out := bufio.NewWriter(c.OutOrStdout())
	scan := bufio.NewScanner(answers)
	scan.Buffer(make([]byte, 64<<10), maxAnswerLine)
	for scan.Scan() {
		var answer httpapi.LineResponse
		if err := strictjson.Unmarshal(scan.Bytes(), &answer); err != nil {
			return fmt.Errorf("reading answer %d: %w: %v", sum.Lines+1, client.ErrResponse, err)
		}
		sum.add(&answer)
		if wantsJSON(c) {
			_, err = fmt.Fprintf(out, "%s\n", scan.Bytes())
		} else {
			err = printLine(out, &answer)
		}
		if err != nil {
			return err
		}
		progress.show(counted.read.Load(), &sum)
	}
	progress.end()
	if err := errors.Join(out.Flush(), c.Context().Err()); err != nil {
		return err
	}
	fmt.Fprintf(c.ErrOrStderr(), "%d lines: %d valid, %d invalid, %d indeterminate, %d not read, %d not asked\n", sum.Lines, sum.Valid, sum.Invalid, sum.Indeterminate, sum.NotRead, sum.Errors)
	if err := scan.Err(); err != nil {
		return fmt.Errorf("the answers broke off after line %d: %v", sum.Lines, err)
	}
	if sum.worst == exitDone {
		return nil
	}
	return resultError(sum.worst)
}

// askLines has a node judge the lines, or a copy of the registry.
func judgeLines(c *cobra.Command, flags *verifyFlags, questions io.Reader) (io.ReadCloser, error) {
	if flags.registry == "" {
		n, err := client.New(flags.node)
		if err != nil {
			return nil, err
		}
		return n.VerifyBatch(c.Context(), flags.question, questions)
	}
	held, err := flags.openCopy(c)
	if err != nil {
		return nil, err
	}
	answers, out := io.Pipe()
	go func() { _ = out.CloseWithError(held.JudgeLines(c.Context(), flags.question, questions, out, now)) }()
	return answers, nil
}

func (s *batchSummary) add(answer *httpapi.LineResponse) {
	s.Lines++
	code := exitCouldNotRun
	switch {
	case answer.Verdict == nil:
		s.Errors++
	case answer.Verdict.Result == verdict.Valid:
		s.Valid++
	case answer.Verdict.Result == verdict.Invalid:
		s.Invalid++
	case answer.Verdict.Result == verdict.NotRead:
		s.NotRead++
	default:
		s.Indeterminate++
	}
	if answer.Verdict != nil {
		code = exitCode(resultOf(answer.Verdict.Result))
	}
	if worse(code, s.worst) {
		s.worst = code
	}
}

// printLine prints one line about a credential that is not valid, or is so with something to know.
func printLine(w io.Writer, answer *httpapi.LineResponse) error {
	name := fmt.Sprint(answer.Line)
	if answer.ID != "" {
		name += " " + string(answer.ID)
	}
	if answer.Verdict == nil {
		text := "no answer"
		if p := answer.Error; p != nil {
			text = p.Code + ": " + p.Title
			if p.Detail != "" {
				text = p.Code + ": " + p.Detail
			}
		}
		_, err := fmt.Fprintf(w, "%s: NOT ASKED 未能核验 %s\n", name, text)
		return err
	}
	v := answer.Verdict
	if v.Result == verdict.Valid && len(v.Reasons) == 0 {
		return nil
	}
	var codes []string
	for _, r := range v.Reasons {
		codes = append(codes, string(r.Code))
	}
	_, err := fmt.Fprintf(w, "%s: %s %s\n", name, resultWords[v.Result], strings.Join(codes, ", "))
	return err
}

// A countingReader counts what was read, for the progress.
type countingReader struct {
	in   io.Reader
	read atomic.Int64
}

func (r *countingReader) Read(b []byte) (int, error) {
	n, err := r.in.Read(b)
	r.read.Add(int64(n))
	return n, err
}
