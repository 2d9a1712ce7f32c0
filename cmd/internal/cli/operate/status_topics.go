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

// A statusQuery holds the flags of `hutong status`.
type statusQuery struct {
	cmd                        *cobra.Command
	tokenFile, dir             *string
	wait                       time.Duration
	readinessOnly, acknowledge bool
	outFile                    string
}

// A statusTopic is an argument of `hutong status`.
type statusTopic struct {
	name  string
	flags []string // the topicFlags that apply to this topic
	show  func(*statusQuery, *client.Client) error
}

var topicFlags = []string{"wait", "ready", "acknowledge", "out"}

var statusTopics = []statusTopic{
	{"members", nil, (*statusQuery).showMembers},
	{"federation", nil, (*statusQuery).showFederation},
	{"crls", nil, (*statusQuery).showCRLs},
	{"records", []string{"wait"}, (*statusQuery).showRecords},
	{"loss", []string{"acknowledge"}, (*statusQuery).showLoss},
	{"evidence", []string{"out"}, (*statusQuery).showEvidence},
}

// StatusCommand returns `hutong status`.
func StatusCommand() *cobra.Command {
	c := cli.Command(
		"status [TOPIC]",
		cobra.MaximumNArgs(1),
		"Show each node's view of the provinces and how fresh it is, or the details of one topic",
	)
	c.Long = `Without a topic, the command shows each node's view of the provinces and how fresh that view
is. The topics are:

members: the nodes of the cluster, their progress, and their health as the leader sees it.

federation: each province's standing, age, lag, errors and rejected anchors; with an operator's
token, also its peers.

crls: the last success, the last error and the next update of each CRL address.

records: how one node stores its usage records, and the progress of moving them to PostgreSQL.

loss: what was recovered after a restore, and what may have been lost. Run this in the key
directory.

evidence: any proof that a province or the coordinator has contradicted itself.`
	for _, t := range statusTopics {
		c.ValidArgs = append(c.ValidArgs, t.name)
	}

	q := &statusQuery{cmd: c}
	f := c.Flags()
	nodes := cli.NodeFlag(c)
	q.tokenFile = cli.TokenFlag(c, cli.OperatorTokenUsage)
	f.DurationVar(
		&q.wait,
		"wait",
		0,
		"how long to wait for each node to know its leader (with --ready: to be ready; for records: to move them to PostgreSQL)",
	)
	f.BoolVar(
		&q.readinessOnly,
		"ready",
		false,
		"show only the readiness checks; exit with code 3 unless all nodes are ready",
	)
	f.BoolVar(
		&q.acknowledge,
		"acknowledge",
		false,
		"for loss: record that you have read the report and informed the authorities",
	)
	q.dir = cli.DirFlag(c, cli.ProvinceKeyDir.FlagUsage)
	f.StringVar(&q.outFile, "out", "", "for evidence: file to write (default: standard output)")
	return cli.SetAction(c, func(args []string) error {
		if len(args) == 0 {
			if err := q.checkTopicFlags("wait", "ready"); err != nil {
				return err
			}

			return q.showNodes(strings.Split(*nodes, ","))
		}

		i := slices.Index(c.ValidArgs, args[0])
		if i < 0 {
			return fmt.Errorf("unknown topic %.40q for hutong status; valid topics: %s",
				args[0], strings.Join(c.ValidArgs, ", "))
		}

		if err := q.checkTopicFlags(statusTopics[i].flags...); err != nil {
			return err
		}

		n, err := nodeclient.Open(*nodes)
		if err != nil {
			return err
		}
		defer n.Close()

		return statusTopics[i].show(q, n)
	})
}

// checkTopicFlags refuses the flags of other topics, which would otherwise be ignored.
func (q *statusQuery) checkTopicFlags(allowed ...string) error {
	for _, name := range topicFlags {
		if q.cmd.Flags().Changed(name) && !slices.Contains(allowed, name) {
			return fmt.Errorf("--%s applies only to a different topic; see `hutong status --help`", name)
		}
	}

	return nil
}

func (q *statusQuery) readToken() (string, error) { return cli.ReadToken(*q.tokenFile) }

func (q *statusQuery) showMembers(n *client.Client) error {
	token, err := q.readToken()
	if err != nil {
		return err
	}

	nodes, err := n.Members(q.cmd.Context(), token)
	if err != nil {
		return err
	}

	return cli.Emit(q.cmd, api.Cluster{Nodes: nodes}, func(w i18n.Printer) { printMembers(w, nodes) })
}

func printMembers(w i18n.Printer, nodes []api.ClusterNode) {
	var t cli.Table
	t.AddHeader("node", "role", "applied", "health", "address")
	for _, n := range nodes {
		role := "non-voter"
		switch {
		case n.Leader:
			role = "leader"
		case n.Voter:
			role = "voter"
		case n.ReadOnly:
			role = "read-only"
		}

		var appliedIndex any = phrase.New("unreachable")
		if n.Reachable {
			appliedIndex = n.Applied
		}

		t.AddRow(n.ID, phrase.Word(role), appliedIndex, phrase.Word(n.Health), n.Address)
	}

	t.Print(w)
}
