package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// identifyProgram finds out how a program runs benchmarks, and returns its name for the report.
func identifyProgram(ctx context.Context, path string) (string, benchmarkRunner, error) {
	if _, err := exec.LookPath(path); err != nil {
		return "", nil, fmt.Errorf("finding the --with program: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	output := func(args ...string) string {
		text, _ := exec.CommandContext(ctx, path, args...).Output() // the program may not know the flag
		return string(text)
	}

	var version string
	if _, err := fmt.Sscanf(output("--version"), "etcd Version: %s", &version); err == nil {
		return "etcd " + version, etcdProgram(path).run, nil
	}

	if strings.Contains(output("registry", "--help"), "hutong-bench registry") {
		return path, benchProgram(path).run, nil
	}

	return "", nil, fmt.Errorf("--with %s is not a supported program: expected hutong-bench or etcd", path)
}

// A benchProgram is the path of a hutong-bench executable.
type benchProgram string

func (p benchProgram) run(ctx context.Context, args []string) (figures, error) {
	cmd := exec.CommandContext(ctx, string(p), slices.Concat(args, []string{"--json"})...)
	// On an interrupt, the program stops its nodes and removes its files.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.WaitDelay = time.Minute
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}

	if err := cmd.Start(); err != nil {
		return nil, err
	}

	meter := bulkMeter{startCPUTimer: func() func() time.Duration { return startCPUTimer(childPIDs(cmd.Process.Pid)) }}
	messages := meter.readProgress(stderr)
	if err := cmd.Wait(); err != nil {
		if ctxErr := ctx.Err(); ctxErr != nil {
			return nil, ctxErr
		}

		return nil, fmt.Errorf("%w: %s", err, messages)
	}

	results, err := parseFigures(out.Bytes())
	if err == nil {
		meter.addTo(results)
	}

	return results, err
}

// parseFigures returns all numbers of a report.
func parseFigures(text []byte) (figures, error) {
	var report map[string]any
	if err := json.Unmarshal(text, &report); err != nil {
		return nil, fmt.Errorf("reading the report: %w", err)
	}

	results := figures{}
	for name, value := range report {
		// Skip a federation table with a single row, because the report's figures repeat that row.
		if rows, _ := value.([]any); len(rows) != 1 || report["bench"] != "federation" {
			results.add(name, value)
		}
	}

	if len(results) == 0 {
		return nil, errors.New("the report has no figures")
	}

	return results, nil
}

func (f figures) add(path string, value any) {
	switch value := value.(type) {
	case float64:
		f[strings.TrimPrefix(path, "figures.")] = value
	case map[string]any:
		for name, v := range value {
			f.add(path+"."+name, v)
		}
	case []any:
		for i, v := range value {
			f.add(path+"."+rowLabel(v, i), v)
		}
	}
}

// rowLabel returns the name of a row, or its index if it has no name. A named row may have a
// different index in another build.
func rowLabel(row any, index int) string {
	members, _ := row.(map[string]any)
	if name, ok := members["name"].(string); ok {
		return name
	}

	return fmt.Sprint(index)
}

// A bulkMeter measures the CPU time that the nodes of the registry benchmark use for the bulk
// writes and their compactions. It works from outside, by reading the progress lines, so that one
// method covers all builds.
type bulkMeter struct {
	startCPUTimer func() (cpuUsed func() time.Duration)

	eventCount  int
	bulkEndedAt time.Time
	samples     []cpuSample
}

// A cpuSample holds the seconds since the bulk writes ended, and the CPU seconds used since they
// started.
type cpuSample struct{ secondsAfterBulk, cpuSeconds float64 }

// readProgress reads a benchmark's standard error to its end, and returns the last lines that are
// not progress.
func (m *bulkMeter) readProgress(stderr io.Reader) (messages string) {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(stderr); s.Scan(); {
			lines <- s.Text()
		}

		_, _ = io.Copy(io.Discard, stderr) // drain the rest after an overlong line
	}()

	var cpuUsed func() time.Duration
	var tick <-chan time.Time
	for {
		select {
		case <-tick:
			m.samples = append(m.samples, cpuSample{time.Since(m.bulkEndedAt).Seconds(), cpuUsed().Seconds()})
		case line, isOpen := <-lines:
			switch stage, isProgress := strings.CutPrefix(line, "measuring: "); {
			case !isOpen:
				return strings.TrimSpace(messages)
			case !isProgress:
				messages = messages[max(0, len(messages)-4096):] + line + "\n"
			case stage == "bulk":
				cpuUsed = m.startCPUTimer()
			case cpuUsed == nil:
				_, _ = fmt.Sscanf(stage, "%d nodes, %d events", new(int), &m.eventCount)
			case tick == nil && !strings.HasPrefix(stage, "bulk"):
				m.bulkEndedAt = time.Now()
				tick = time.Tick(200 * time.Millisecond)
			}
		}
	}
}

// addTo adds the CPU time per event to f, if the benchmark waited for compactions. It uses the last
// sample that is safely within the quiet period.
func (m *bulkMeter) addTo(f figures) {
	cutoffSeconds := f["calm_s"] + (compactionQuietPeriod - time.Second).Seconds()
	for _, s := range m.samples {
		if m.eventCount >= minEventsToCompact && s.secondsAfterBulk <= cutoffSeconds && s.cpuSeconds > 0 {
			f["bulk_cpu_us_per_event"] = round(1e6*s.cpuSeconds/float64(m.eventCount), 2)
		}
	}
}
