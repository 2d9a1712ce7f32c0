package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// memory returns the resident size of a process now and at its highest, in bytes, as Linux counts it; zeros where
// the system does not say.
func memory(pid int) (now, peak int64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, 0
	}
	return statusBytes(text, "VmRSS"), statusBytes(text, "VmHWM")
}

// processorTime returns what a process has used of all cores so far, in hundredths of a second, as Linux counts it; 0 where the
// system does not say.
func processorTime(pid int) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	const inUser, inSystem = 11, 12 // fields after the name, which stands in parentheses and may hold blanks
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	if len(fields) <= inSystem {
		return 0
	}
	user, _ := strconv.ParseInt(fields[inUser], 10, 64)
	system, _ := strconv.ParseInt(fields[inSystem], 10, 64)
	return time.Duration(user+system) * 10 * time.Millisecond
}

// occupied returns what this process itself takes of memory, and how much of its mapped files lies in memory besides, which
// the system takes back when it needs room; zeros where it does not say.
func occupied() (own, mapped int64) {
	text, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, 0
	}
	return statusBytes(text, "RssAnon"), statusBytes(text, "RssFile")
}

// statusBytes returns a size in the text that Linux has about a process; 0: it is not there.
func statusBytes(text []byte, name string) int64 {
	for line := range strings.Lines(string(text)) {
		if key, value, _ := strings.Cut(line, ":"); key == name {
			number, _ := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
			return number << 10
		}
	}
	return 0
}

// diskBytes returns the sizes of all files below a folder together.
func diskBytes(folder string) (total int64, err error) {
	err = filepath.WalkDir(folder, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		total += info.Size()
		return nil
	})
	return total, err
}

// restarts is how often a node is stopped and started.
const restarts = 3

// restart stops and starts the node i a few times while the others run, and returns the median of the times from the
// start of the process until it answers that it is ready.
func (t *trio) restart(ctx context.Context, i int) (time.Duration, error) {
	var took []float64
	for range restarts {
		t.province.Stop(i)
		begun := time.Now()
		if err := t.province.Start(i); err != nil {
			return 0, err
		}
		if err := t.Until(ctx, "a node that was started again to be ready", startWithin, func(ctx context.Context) error {
			ready, text, err := t.province.Clients[i].Ready(ctx)
			if err == nil && !ready {
				err = errors.New(text)
			}
			return err
		}); err != nil {
			return 0, err
		}
		took = append(took, float64(time.Since(begun)))
	}
	return time.Duration(median(took)), nil
}
