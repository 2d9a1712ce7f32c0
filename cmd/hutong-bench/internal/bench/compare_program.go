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

// identify finds out how a program runs benchmarks, and returns its name for the report.
func identify(ctx context.Context, path string) (string, contender, error) {
	if _, err := exec.LookPath(path); err != nil {
		return "", nil, fmt.Errorf("finding the program of --with: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	output := func(args ...string) string {
		text, _ := exec.CommandContext(ctx, path, args...).Output() // an unknown flag is an answer too
		return string(text)
	}

	var version string
	if _, err := fmt.Sscanf(output("--version"), "etcd Version: %s", &version); err == nil {
		return "etcd " + version, etcdProgram(path).run, nil
	}

	if strings.Contains(output("registry", "--help"), "hutong-bench registry") {
		return path, program(path).run, nil
	}

	return "", nil, fmt.Errorf("--with %s has no benchmarks, want hutong-bench or etcd", path)
}

// A program is the path of a hutong-bench.
type program string

func (p program) run(ctx context.Context, args []string) (figures, error) {
	cmd := exec.CommandContext(ctx, string(p), slices.Concat(args, []string{"--json"})...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // it stops its nodes and removes its files
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.WaitDelay = time.Minute
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}

	if err != nil {
		return nil, err
	}

	meter := bulkMeter{start: func() func() time.Duration { return processorTimeSince(childrenOf(cmd.Process.Pid)) }}
	messages := meter.follow(stderr)
	if err := cmd.Wait(); err != nil {
		if ctxErr := ctx.Err(); ctxErr != nil {
			return nil, ctxErr
		}

		return nil, fmt.Errorf("%w: %s", err, messages)
	}

	all, err := parseFigures(out.Bytes())
	if err == nil {
		meter.addTo(all)
	}

	return all, err
}

// parseFigures returns all numbers of a report.
func parseFigures(text []byte) (figures, error) {
	var report map[string]any
	if err := json.Unmarshal(text, &report); err != nil {
		return nil, fmt.Errorf("reading the report: %w", err)
	}

	all := figures{}
	for name, value := range report {
		// its figures repeat a single row
		if rows, _ := value.([]any); len(rows) != 1 || report["bench"] != "federation" {
			all.add(name, value)
		}
	}

	if len(all) == 0 {
		return nil, errors.New("the report has no figures")
	}

	return all, nil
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
			f.add(fmt.Sprint(path, ".", i), v)
		}
	}
}

// A bulkMeter measures the CPU time that the nodes of the registry benchmark use for the bulk and its
// compactions. It works from outside, by the progress lines, so that one method covers all builds.
type bulkMeter struct {
	start func() (used func() time.Duration)

	events  int
	ended   time.Time // of the bulk
	samples []cpuSample
}

// A cpuSample has the seconds since the end of the bulk, and the CPU seconds since its start.
type cpuSample struct{ after, used float64 }

// follow reads a benchmark's standard error to its end, and returns the last lines that are not
// progress.
func (m *bulkMeter) follow(stderr io.Reader) (messages string) {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(stderr); s.Scan(); {
			lines <- s.Text()
		}

		_, _ = io.Copy(io.Discard, stderr) // after an overlong line
	}()

	var used func() time.Duration
	var tick <-chan time.Time
	for {
		select {
		case <-tick:
			m.samples = append(m.samples, cpuSample{time.Since(m.ended).Seconds(), used().Seconds()})
		case line, open := <-lines:
			switch stage, ok := strings.CutPrefix(line, "measuring: "); {
			case !open:
				return strings.TrimSpace(messages)
			case !ok:
				messages = messages[max(0, len(messages)-4096):] + line + "\n"
			case stage == "bulk":
				used = m.start()
			case used == nil:
				_, _ = fmt.Sscanf(stage, "%d nodes, %d events", new(int), &m.events)
			case tick == nil && !strings.HasPrefix(stage, "bulk"):
				m.ended = time.Now()
				tick = time.Tick(200 * time.Millisecond)
			}
		}
	}
}

// addTo adds the figure, if the benchmark waited for compactions. It uses the last sample that is
// safely within the quiet period.
func (m *bulkMeter) addTo(f figures) {
	until := f["calm_s"] + (quietFor - time.Second).Seconds()
	for _, s := range m.samples {
		if m.events >= compactsFrom && s.after <= until && s.used > 0 {
			f["bulk_cpu_us_per_event"] = round(1e6*s.used/float64(m.events), 2)
		}
	}
}
