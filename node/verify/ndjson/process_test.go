package ndjson

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// echoHandler responds with the number and length of each line. It counts the lines handled but not
// yet written.
type echoHandler struct {
	admit       func(n int) error
	inFlight    atomic.Int64
	maxInFlight atomic.Int64
}

func (e *echoHandler) Admit(_ context.Context, n int) error {
	if e.admit != nil {
		return e.admit(n)
	}

	return nil
}

func (e *echoHandler) Handle(_ context.Context, lines []Line, answers []byte) []byte {
	if inFlight := e.inFlight.Add(int64(len(lines))); inFlight > e.maxInFlight.Load() {
		e.maxInFlight.Store(inFlight)
	}

	for _, l := range lines {
		answers = fmt.Appendf(answers, "%d %d %t\n", l.Number, len(l.Text), l.TooLong)
	}

	return answers
}

func (e *echoHandler) AppendAbortResponse(number uint64, err error, answers []byte) []byte {
	return fmt.Appendf(answers, "%d end %v\n", number, err)
}

// TestProcessSplitsLines checks how Process splits its input into lines. Each response has the
// line's number, its length, and whether it is too long.
func TestProcessSplitsLines(t *testing.T) {
	long := strings.Repeat("x", MaxLineBytes)
	for _, c := range []struct{ name, in, want string }{
		{"nothing", "", ""},
		{"one", "abc\n", "1 3 false\n"},
		{"without an end", "abc\nab", "1 3 false\n2 2 false\n"},
		{"other ends, empty ones", "abc\r\n\r\n\n", "1 3 false\n2 0 false\n3 0 false\n"},
		{"the longest", long + "\r\n" + long + "\n" + long, "1 65536 false\n2 65536 false\n3 65536 false\n"},
		{"too long", "a\n" + long + "x\nb\n" + long + "xyz", "1 1 false\n2 0 true\n3 1 false\n4 0 true\n"},
		{
			"endless",
			"a\n" + strings.Repeat("x", MaxSkippedBytes+2*readBufferSize) + "\nb\n",
			"1 1 false\n2 end " + ErrUnterminatedLine.Error() + "\n",
		},
	} {
		var out bytes.Buffer
		err := Process(t.Context(), strings.NewReader(c.in), &out, &echoHandler{})
		if err != nil || out.String() != c.want {
			t.Errorf("%s: Process = %v, %.200q, want %q", c.name, err, out.String(), c.want)
		}
	}
}

// TestFailedStreamEndsWithItsCause checks that a partial line of a failed stream is not handled and
// that the last response gives the cause. A response is written as "number length tooLong", or as
// "number end cause".
func TestFailedStreamEndsWithItsCause(t *testing.T) {
	broken := errors.New("broken")
	var out bytes.Buffer
	in := io.MultiReader(strings.NewReader("abc\nab"), errorReader{broken})
	err := Process(t.Context(), in, &out, &echoHandler{})
	if err != nil || out.String() != "1 3 false\n2 end broken\n" {
		t.Errorf("Process = %v, %q", err, out.String())
	}

	out.Reset()
	refused := errors.New("refused")
	err = Process(t.Context(), strings.NewReader("a\n"), &out, &echoHandler{admit: func(int) error { return refused }})
	if err != nil || out.String() != "1 end refused\n" {
		t.Errorf("Process without admission = %v, %q", err, out.String())
	}

	out.Reset()
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(broken)
	err = Process(ctx, strings.NewReader("a\n"), &out, &echoHandler{})
	if err != nil || out.String() != "1 end broken\n" {
		t.Errorf("Process after its end = %v, %q", err, out.String())
	}
}

type errorReader struct{ err error }

func (r errorReader) Read([]byte) (int, error) { return 0, r.err }

// A lineGenerator is a stream of many short lines that are made as they are read.
type lineGenerator struct{ linesLeft int }

func (m *lineGenerator) Read(b []byte) (n int, err error) {
	for n+2 <= len(b) && m.linesLeft > 0 {
		b[n] = 'a'
		b[n+1] = '\n'
		n += 2
		m.linesLeft--
	}

	if n == 0 && m.linesLeft == 0 {
		return 0, io.EOF
	}

	return n, nil
}

// A countingWriter counts the responses and the lines in flight.
type countingWriter struct {
	handler *echoHandler
	lines   int64
	last    []byte
}

func (w *countingWriter) Write(b []byte) (int, error) {
	n := int64(bytes.Count(b, []byte("\n")))
	w.handler.inFlight.Add(-n)
	w.lines += n
	w.last = append(w.last[:0], b[bytes.LastIndexByte(b[:len(b)-1], '\n')+1:]...)
	return len(b), nil
}

// TestLongStreamUsesBoundedMemory checks that a long stream keeps only a few chunks in memory and
// preserves order.
func TestLongStreamUsesBoundedMemory(t *testing.T) {
	const lineCount = 1_000_000
	handler := &echoHandler{}
	out := &countingWriter{handler: handler}
	err := Process(t.Context(), &lineGenerator{linesLeft: lineCount}, out, handler)
	if err != nil {
		t.Fatalf("Process(): %v", err)
	}

	if out.lines != lineCount {
		t.Errorf("Process(): out.lines = %v, want %v", out.lines, lineCount)
	}

	if want := fmt.Sprintf("%d 1 false\n", lineCount); string(out.last) != want {
		t.Errorf("Process(): last response = %q, want %q", out.last, want)
	}

	if maxInFlight := handler.maxInFlight.Load(); maxInFlight > (maxChunks+1)*MaxChunkLines {
		t.Errorf("%d lines were held at a time, want at most %d", maxInFlight, (maxChunks+1)*MaxChunkLines)
	}
}

// TestBackpressure checks that reading stops while responses are not consumed, and that Process
// returns when writing fails.
func TestBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, stuck := io.Pipe()
		in := &lineGenerator{linesLeft: 1 << 30}
		ended := make(chan error, 1)
		go func() { ended <- Process(t.Context(), in, stuck, &echoHandler{}) }()
		synctest.Wait()
		if read := 1<<30 - in.linesLeft; read > maxChunks*MaxChunkLines+readBufferSize {
			t.Errorf("%d lines were read and none taken", read)
		}

		gone := errors.New("gone")
		_ = out.CloseWithError(gone)
		if err := <-ended; !errors.Is(err, gone) {
			t.Errorf("Process = %v, want that of the writer", err)
		}
	})
}

// TestSingleLineIsAnsweredImmediately checks that a single line gets its response without filling a
// chunk. A response is written as "number length tooLong".
func TestSingleLineIsAnsweredImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, requests := io.Pipe()
		responses, out := io.Pipe()
		ended := make(chan error, 1)
		go func() { ended <- Process(t.Context(), in, out, &echoHandler{}) }()
		answer := make([]byte, 100)
		for i := range 3 * MaxChunkLines {
			time.Sleep(time.Minute)
			_, _ = io.WriteString(requests, "abc\n")
			n, err := responses.Read(answer)
			if want := fmt.Sprintf("%d 3 false\n", i+1); err != nil || string(answer[:n]) != want {
				t.Fatalf("answer %q, %v, want %q", answer[:n], err, want)
			}
		}

		_ = requests.Close()
		if err := <-ended; err != nil {
			t.Errorf("Process = %v", err)
		}
	})
}

// FuzzProcess checks that every line gets a response, however the input is fragmented.
func FuzzProcess(f *testing.F) {
	f.Add([]byte("abc\n\r\n\nx"), 3)
	f.Add([]byte(strings.Repeat("a\n", 200)), 7)
	f.Fuzz(func(t *testing.T, text []byte, readSize int) {
		var out bytes.Buffer
		in := &fragmentingReader{text, max(readSize%97, 1)}
		if err := Process(t.Context(), in, &out, &echoHandler{}); err != nil {
			t.Fatal(err)
		}

		var want strings.Builder
		n := 0
		for line := range bytes.Lines(text) {
			n++
			line = bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r"))
			fmt.Fprintf(&want, "%d %d %t\n", n, len(line), false)
		}

		if len(text) <= MaxLineBytes && out.String() != want.String() {
			t.Errorf("answers %q to %q, want %q", out.String(), text, want.String())
		}
	})
}

// fragmentingReader limits the size of each read.
type fragmentingReader struct {
	text     []byte
	readSize int
}

func (p *fragmentingReader) Read(b []byte) (int, error) {
	if len(p.text) == 0 {
		return 0, io.EOF
	}

	n := copy(b[:min(len(b), p.readSize)], p.text)
	p.text = p.text[n:]
	return n, nil
}
