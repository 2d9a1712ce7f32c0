package operate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A statusQuery is the command line of `hutong status`.
type statusQuery struct {
	c                  *cobra.Command
	tokenFile, dir     *string
	wait               time.Duration
	ready, acknowledge bool
	out                string
}

// A topic is an argument of `hutong status`.
type topic struct {
	name  string
	flags []string // those of topicFlags that apply
	show  func(*statusQuery, *client.Client) error
}

var topicFlags = []string{"wait", "ready", "acknowledge", "out"}

var topics = []topic{
	{"members", nil, (*statusQuery).members},
	{"federation", nil, (*statusQuery).federation},
	{"crls", nil, (*statusQuery).crls},
	{"records", []string{"wait"}, (*statusQuery).records},
	{"loss", []string{"acknowledge"}, (*statusQuery).loss},
	{"evidence", []string{"out"}, (*statusQuery).evidence},
}

// StatusCommand returns `hutong status`.
func StatusCommand() *cobra.Command {
	c := cli.Command(
		"status [TOPIC]",
		cobra.MaximumNArgs(1),
		"Show each node's view of the provinces and how fresh it is, or one topic",
	)
	c.Long = `Without a topic, it shows each node's view of the provinces and how fresh it is. The topics are:

members: the nodes of the cluster, their progress, and their health as the leader sees it.

federation: each province's standing, age, lag, errors and rejected anchors; with an operator's token, also its peers.

crls: the last success, the last error and the next update of each CRL address.

records: how one node keeps the records of use, and the progress of their move to PostgreSQL.

loss: after a restore, what came back and what may be lost. Run it in the key directory.

evidence: the proofs that a province, or the coordinator, contradicted itself.`
	for _, t := range topics {
		c.ValidArgs = append(c.ValidArgs, t.name)
	}

	q := &statusQuery{c: c}
	f := c.Flags()
	nodes := cli.NodeFlag(c)
	q.tokenFile = cli.TokenFlag(c, cli.OperatorToken)
	f.DurationVar(
		&q.wait,
		"wait",
		0,
		"maximum time to wait until each node knows its leader or, with --ready, is ready; for records, until PostgreSQL has them",
	)
	f.BoolVar(&q.ready, "ready", false, "show only the readiness checks; exit with 3 unless all nodes are ready")
	f.BoolVar(
		&q.acknowledge,
		"acknowledge",
		false,
		"for loss: record that you have read the report, and have told the authorities",
	)
	q.dir = cli.DirFlag(c, cli.ProvinceDir.FlagUsage)
	f.StringVar(&q.out, "out", "", "for evidence: file to write (default: standard output)")
	return cli.SetAction(c, func(args []string) error {
		if len(args) == 0 {
			if err := q.onlyFlags("wait", "ready"); err != nil {
				return err
			}

			return q.nodes(strings.Split(*nodes, ","))
		}

		at := slices.Index(c.ValidArgs, args[0])
		if at < 0 {
			return fmt.Errorf("hutong status has no topic %.40q; there are %s",
				args[0], strings.Join(c.ValidArgs, ", "))
		}

		if err := q.onlyFlags(topics[at].flags...); err != nil {
			return err
		}

		n, err := nodeclient.Open(*nodes)
		if err != nil {
			return err
		}
		defer n.Close()

		return topics[at].show(q, n)
	})
}

// onlyFlags refuses the flags of other topics, which would otherwise be ignored.
func (q *statusQuery) onlyFlags(allowed ...string) error {
	for _, name := range topicFlags {
		if q.c.Flags().Changed(name) && !slices.Contains(allowed, name) {
			return fmt.Errorf("--%s belongs to another topic; see `hutong status --help`", name)
		}
	}

	return nil
}

func (q *statusQuery) token() (string, error) { return cli.ReadToken(*q.tokenFile) }

func (q *statusQuery) members(n *client.Client) error {
	token, err := q.token()
	if err != nil {
		return err
	}

	nodes, err := n.Members(q.c.Context(), token)
	if err != nil {
		return err
	}

	return cli.Emit(q.c, api.Cluster{Nodes: nodes}, func(w i18n.Printer) { printMembers(w, nodes) })
}

func printMembers(w i18n.Printer, nodes []api.ClusterNode) {
	var t cli.Table
	t.AddHeader("node", "role", "applied", "health", "address")
	for _, n := range nodes {
		role := "no vote"
		switch {
		case n.Leader:
			role = "leader"
		case n.Voter:
			role = "vote"
		case n.ReadOnly:
			role = "reads only"
		}

		var applied any = phrase.New("unreachable")
		if n.Reachable {
			applied = n.Applied
		}

		t.AddRow(n.ID, phrase.Word(role), applied, phrase.Word(n.Health), n.Address)
	}

	t.Print(w)
}
