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

// setNodeCommand makes n use hutongCommand as the command line that runs hutong.
func setNodeCommand(n *localnet.Node, hutongCommand ...string) {
	n.Binary = hutongCommand[0]
	n.Args = slices.Concat(hutongCommand[1:], []string{"node", "run", "--config", n.ConfigFile})
}

// measureIdleNode starts a new node and gives it its own list. It waits for the other lists,
// restarts the node and leaves it running. It returns the node's memory in MiB, a third of an
// interval after it has verified one code.
func (c *country) measureIdleNode(ctx context.Context, interval time.Duration) (float64, error) {
	if err := c.node.Start(); err != nil {
		return 0, err
	}

	err := localnet.Retry(
		ctx,
		"the node to accept the national lists",
		localnet.Timeout,
		func(ctx context.Context) error {
			for _, raw := range c.RawNationalLists() {
				if _, err := c.node.Client.PublishNationalList(ctx, raw); err != nil {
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

	if _, err := c.node.Client.PublishTrustList(ctx, c.localProvince.Lists[0].Raw); err != nil {
		return 0, err
	}

	if err := c.awaitData(ctx, c.node); err != nil {
		return 0, err
	}

	if _, err := measureRestart(ctx, c.node, c.busyCodes[0]); err != nil {
		return 0, err
	}

	err = localnet.Retry(ctx, "the node to be ready", syncTimeout, c.node.CheckReady, c.node)
	if err == nil {
		err = delay.Sleep(ctx, interval/3)
	}

	return mib(memoryOf(c.node.Process().Pid).resident), err
}

// A StartupCost is the time from the start of a process until its first verdict.
type StartupCost struct {
	Seconds float64 `json:"s"`
	CPU     float64 `json:"cpu_s"`
}

func newStartupCost(wall, cpu time.Duration) StartupCost {
	return StartupCost{round(wall.Seconds(), 3), round(cpu.Seconds(), 3)}
}

// measureRestart stops n if it is running, starts it, and waits until it judges doc valid.
func measureRestart(ctx context.Context, n *localnet.Node, doc *document) (StartupCost, error) {
	if err := n.Stop(); err != nil {
		return StartupCost{}, err
	}

	start := time.Now()
	if err := n.Start(); err != nil {
		return StartupCost{}, err
	}

	err := localnet.Retry(ctx, "a verdict from "+n.Name, syncTimeout, func(context.Context) error {
		conn, err := net.Dial("tcp", n.APIAddress())
		if err != nil {
			return err
		}
		defer conn.Close()

		return (&plainClient{conn: conn, reader: bufio.NewReader(conn)}).expectValid(doc)
	}, n)

	return newStartupCost(time.Since(start), cpuTimeOf(n.Process().Pid)), err
}

// awaitVerdict asks n about a code until the verdict passes check.
func awaitVerdict(ctx context.Context, n *localnet.Node, text string, check func(*verdict.Verdict) error) error {
	return localnet.Retry(ctx, "a verdict from "+n.Name, syncTimeout, func(ctx context.Context) error {
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})
		if err != nil {
			return err
		}

		return check(v)
	}, n)
}

// measureOfflineVerify times `hutong verify --registry`, whose exit code is 0 only for a valid
// code.
func (c *country) measureOfflineVerify(
	ctx context.Context,
	registryDir string,
	hutongCommand ...string,
) (StartupCost, error) {
	args := []string{"verify", c.busyCodes[0].text, "--registry", registryDir, "--national", c.node.Config.NationalPin}
	cmd := exec.CommandContext(ctx, hutongCommand[0], slices.Concat(hutongCommand[1:], args)...)
	start := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		if ctxErr := ctx.Err(); ctxErr != nil {
			return StartupCost{}, ctxErr
		}

		return StartupCost{}, fmt.Errorf("%w: %.400s", err, out)
	}

	return newStartupCost(time.Since(start), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()), nil
}
