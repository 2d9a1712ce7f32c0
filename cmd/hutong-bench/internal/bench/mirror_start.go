package bench

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/verdict"
)

// runWith makes n run with a command line that stands for hutong.
func runWith(n *localnet.Node, hutong ...string) {
	n.Binary = hutong[0]
	n.Args = slices.Concat(hutong[1:], []string{"node", "run", "--config", n.ConfigFile})
}

// idleNode starts a new node and gives it its own list. It waits for the other lists, restarts the
// node and leaves it running. It returns the node's memory in MiB, a third of an interval after it
// has verified one code.
func (c *country) idleNode(ctx context.Context, interval time.Duration) (float64, error) {
	if err := c.node.Start(); err != nil {
		return 0, err
	}

	err := localnet.Retry(
		ctx,
		"the node to take the national lists",
		localnet.Timeout,
		func(ctx context.Context) error {
			for _, raw := range c.RawNationalLists() {
				if _, err := c.node.Client.PublishNational(ctx, raw); err != nil {
					return err
				}
			}

			return nil
		},
		c.node,
	)
	if err != nil {
		return 0, err
	}

	if _, err := c.node.Client.PublishList(ctx, c.own.Lists[0].Raw); err != nil {
		return 0, err
	}

	if err := c.awaitData(ctx, c.node); err != nil {
		return 0, err
	}

	if _, err := restart(ctx, c.node, c.busy[0]); err != nil {
		return 0, err
	}

	err = localnet.Retry(ctx, "the node to be ready", syncWithin, c.node.CheckReady, c.node)
	if err == nil {
		err = delay.Sleep(ctx, interval/3)
	}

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
		conn, err := net.Dial("tcp", n.APIAddress())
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
	if out, err := cmd.CombinedOutput(); err != nil {
		if ctxErr := ctx.Err(); ctxErr != nil {
			return Start{}, ctxErr
		}

		return Start{}, fmt.Errorf("%w: %.400s", err, out)
	}

	return startOf(time.Since(start), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()), nil
}
