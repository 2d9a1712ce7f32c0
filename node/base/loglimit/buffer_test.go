package loglimit

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func printDrops(out io.Writer, lineCount int) { fmt.Fprintf(out, "dropped %d\n", lineCount) }

func TestBufferWritesBeforeReturning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		buffer := NewBuffer(&out, printDrops)
		fmt.Fprintln(buffer, "first")
		fmt.Fprintln(buffer, "last")
		if got, want := out.String(), "first\nlast\n"; got != want {
			t.Errorf("output = %q, want %q", got, want)
		}
	})
}

// A container runtime whose log driver hangs stops reading the pipe behind standard error.
func TestBufferSurvivesAStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const droppedCount = 7
		line := strings.Repeat("x", 1023) + "\n"
		keptCount := 1 + maxPendingBytes/len(line) // the first line is being written
		droppedBefore := DroppedLines()

		reader, writer := io.Pipe()
		buffer := NewBuffer(writer, printDrops)
		for range keptCount + droppedCount {
			fmt.Fprint(buffer, line) // blocking here would deadlock the bubble
		}

		buffer.Flush(time.Second)
		if got := DroppedLines() - droppedBefore; got != droppedCount {
			t.Errorf("DroppedLines() rose by %d, want %d", got, droppedCount)
		}

		go func() {
			buffer.Flush(time.Second)
			fmt.Fprintln(buffer, "resumed")
			writer.Close()
		}()

		got, _ := io.ReadAll(reader)
		if want := strings.Repeat(line, keptCount) + "dropped 7\nresumed\n"; string(got) != want {
			t.Errorf("output has %d bytes and ends with %q, want %d bytes", len(got), got[len(got)-20:], len(want))
		}
	})
}
