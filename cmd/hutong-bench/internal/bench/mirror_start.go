package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/older"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/localnet"
	"github.com/hutong-project/hutong/trust/verdict"
)

// runWith makes n run with a command line that stands for hutong.
func runWith(n *localnet.Node, command string, hutong ...string) {
	n.Binary, n.Args = hutong[0], slices.Concat(hutong[1:], []string{command, "--config", n.ConfigFile})
}

// idleNode starts a new node and gives it its own list. It calls fill for the other lists, restarts the node and leaves it running. It
// returns the node's memory in MiB, a third of an interval after it has verified one code.
func (c *country) idleNode(ctx context.Context, interval time.Duration, fill func() error) (float64, error) {
	if err := c.node.Start(); err != nil {
		return 0, err
	}
	// The client cannot read the state of an older node, so the cluster's methods would find no leader.
	if err := localnet.Retry(ctx, "the node to take the national lists", localnet.Timeout, func(ctx context.Context) error {
		for _, raw := range c.Raws() {
			if _, err := c.node.Client.PublishNational(ctx, raw); err != nil {
				return err
			}
		}
		return nil
	}, c.node); err != nil {
		return 0, err
	}
	if _, err := c.node.Client.PublishList(ctx, c.own.Lists[0].Raw); err != nil {
		return 0, err
	}
	if err := fill(); err != nil {
		return 0, err
	}
	if _, err := restart(ctx, c.node, c.busy[0]); err != nil {
		return 0, err
	}
	err := cmp.Or(localnet.Retry(ctx, "the node to be ready", syncWithin, c.node.Ready, c.node), localnet.Sleep(ctx, interval/3))
	return mib(memoryOf(c.node.Process().Pid).resident), err
}

// A Start is the time from the start of a process until its first verdict.
type Start struct {
	Seconds float64 `json:"s"`
	CPU     float64 `json:"cpu_s"`
}

func startOf(wall, cpu time.Duration) Start {
	return Start{round(wall.Seconds(), 3), round(cpu.Seconds(), 3)}
}

// restart stops n if it runs, starts it, and waits until it calls d valid.
func restart(ctx context.Context, n *localnet.Node, d *document) (Start, error) {
	if err := n.Stop(); err != nil {
		return Start{}, err
	}
	start := time.Now()
	if err := n.Start(); err != nil {
		return Start{}, err
	}
	err := localnet.Retry(ctx, "a verdict of "+n.Name, syncWithin, func(context.Context) error {
		conn, err := net.Dial("tcp", n.API())
		if err != nil {
			return err
		}
		defer conn.Close()
		return (&plainClient{conn: conn, reader: bufio.NewReader(conn)}).expectValid(d)
	}, n)
	return startOf(time.Since(start), processorTime(n.Process().Pid)), err
}

// awaitVerdict asks n about a code until the verdict passes check.
func awaitVerdict(ctx context.Context, n *localnet.Node, text string, check func(*verdict.Verdict) error) error {
	return localnet.Retry(ctx, "a verdict of "+n.Name, syncWithin, func(ctx context.Context) error {
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})
		if err != nil {
			return err
		}
		return check(v)
	}, n)
}

// verifyOffline times `hutong verify --registry`, whose exit code is 0 only for a valid code.
func (c *country) verifyOffline(ctx context.Context, registry string, hutong ...string) (Start, error) {
	args := []string{"verify", c.busy[0].text, "--registry", registry, "--national", c.node.Config.NationalPin}
	cmd := exec.CommandContext(ctx, hutong[0], slices.Concat(hutong[1:], args)...)
	start := time.Now()
	if out, err := older.Output(ctx, cmd); err != nil {
		return Start{}, fmt.Errorf("%w: %.400s", err, out)
	}
	return startOf(time.Since(start), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()), nil
}

// MirrorBaseline has the figures of the older build. It has the lists, but no events.
type MirrorBaseline struct {
	Build   string  `json:"build"`
	NodeRSS float64 `json:"node_rss_mib"`
	Verify  Start   `json:"verify_registry"` // on its node's export
}

// measureBaseline runs the node with the older build, in a data directory of its own.
func (m *mirrorRun) measureBaseline(ctx context.Context) (err error) {
	program := m.options.Baseline
	if program != "" && !strings.ContainsRune(program, filepath.Separator) {
		m.options.Progress("compiling " + program)
		program, err = older.Build(ctx, program, m.dir, nil, "./cmd/hutong")
	}
	if program == "" || err != nil {
		m.leaveOut("the older build", cmp.Or(err, errors.New("--baseline is empty")))
		return ctx.Err()
	}
	n, current := m.node, m.node.Config
	defer func() {
		n.Config = current
		err = errors.Join(err, n.Stop(), n.Configure())
	}()
	n.Config.DataDir = "baseline"
	runWith(n, "node", program)
	token, err := access.AddOperatorToken(n.Config.API.Tokens, "baseline")
	if err := cmp.Or(err, n.Configure()); err != nil {
		return err
	}
	text, err := os.ReadFile(n.ConfigFile)
	if err := cmp.Or(err, os.WriteFile(n.ConfigFile, newerSettings.ReplaceAll(text, nil), 0o600)); err != nil {
		return err
	}
	federation := func(args ...string) error {
		cmd := exec.CommandContext(ctx, program, slices.Concat([]string{"federation"}, args, []string{"--node", n.URL()})...)
		cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+token)
		_, err := older.Output(ctx, cmd)
		return err
	}
	in, out := filepath.Join(m.dir, "import"), filepath.Join(m.dir, "export")
	m.Baseline = &MirrorBaseline{Build: m.options.Baseline}
	if m.Baseline.NodeRSS, err = m.idleNode(ctx, m.interval, func() error {
		return cmp.Or(os.WriteFile(in, m.oldExport(), 0o600), federation("import", in))
	}); err != nil {
		return err
	}
	if err := cmp.Or(federation("export", "--out", out), n.Stop()); err != nil {
		return err
	}
	m.Baseline.Verify, err = m.verifyOffline(ctx, out, program)
	return err
}

// newerSettings matches the lines of the node's configuration that the older build does not know.
var newerSettings = regexp.MustCompile(`(?m)^ +(secret|directory):.*\n`)

// oldExport returns the lists of the other provinces with new heads, in the format that the older build imports.
func (c *country) oldExport() (file []byte) {
	type object = map[string]any
	add := func(name string, value any) {
		file = append(append(file, must(json.Marshal(object{name: value}))...), '\n')
	}
	add("header", object{"formatVersion": 1, "province": c.own.Code, "exported": now()})
	for _, raw := range c.Raws() {
		add("nationalList", raw)
	}
	for _, p := range c.others {
		add("update", object{
			"province": p.Code, "head": p.NextHead(now(), nil).Raw, "list": p.Lists[0].Raw, "generation": 0, "from": 0, "leaves": []any{}, "last": true,
		})
	}
	add("end", object{"lines": bytes.Count(file, []byte{'\n'})})
	return file
}
