package operate

import (
	"errors"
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

// A statusRunner holds the flags of `hutong status`.
type statusRunner struct {
	cmd                            *cobra.Command
	tokenFile, keyDir              *string
	maxWait                        time.Duration
	readinessOnly, acknowledgeLoss bool
	evidenceFile, licenceID        string
}

// A statusTopic is an argument of `hutong status`.
type statusTopic struct {
	name         string
	allowedFlags []string // the topicFlags that apply to this topic
	show         func(*statusRunner, *client.Client) error
}

// licenceTopic is the only topic that has an argument of its own.
const licenceTopic = "licence"

var topicFlags = []string{"wait", "ready", "acknowledge", "out"}

var statusTopics = []statusTopic{
	{"members", nil, (*statusRunner).showMembers},
	{"federation", nil, (*statusRunner).showFederation},
	{"crls", nil, (*statusRunner).showCRLs},
	{"records", []string{"wait"}, (*statusRunner).showRecords},
	{"loss", []string{"acknowledge"}, (*statusRunner).showLoss},
	{"evidence", []string{"out"}, (*statusRunner).showEvidence},
	{licenceTopic, nil, (*statusRunner).showLicence},
}

// StatusCommand returns `hutong status`.
func StatusCommand() *cobra.Command {
	c := cli.Command("status [TOPIC | licence IDENTIFIER]", cobra.MaximumNArgs(2),
		"Show each node's view of the provinces and how fresh it is, or the details of one topic")
	c.Long = `Without a topic, the command shows each node's view of the provinces and how fresh that view
is. The topics are:

members: the nodes of the cluster, their progress, and their health as the leader sees it.

federation: each province's standing, age, lag, errors and rejected anchors; with an operator's
token, also its peers.

crls: the last success, the last error and the next update of each CRL address.

records: how one node stores its usage records, and the progress of moving them to PostgreSQL.

loss: what was recovered after a restore, and what may have been lost. Run this in the key
directory.

evidence: any proof that a province or the coordinator has contradicted itself.

licence IDENTIFIER: what keeps one of this province's licences from passing, and who must act.
It needs the operator's token, and exits with 1 if it finds an obstacle.`
	for _, t := range statusTopics {
		c.ValidArgs = append(c.ValidArgs, t.name)
	}

	runner := &statusRunner{cmd: c}
	flags := c.Flags()
	nodeAddresses := cli.NodeFlag(c)
	runner.tokenFile = cli.TokenFlag(c, cli.OperatorTokenUsage)
	flags.DurationVar(&runner.maxWait, "wait", 0,
		"how long to wait for each node to know its leader (with --ready: to be ready; for records: to move them to PostgreSQL)")
	flags.BoolVar(&runner.readinessOnly, "ready", false,
		"show only the readiness checks; exit with code 3 unless all nodes are ready")
	flags.BoolVar(&runner.acknowledgeLoss, "acknowledge", false,
		"for loss: record that you have read the report and informed the authorities")
	runner.keyDir = cli.DirFlag(c, cli.ProvinceKeyDir.FlagUsage)
	flags.StringVar(&runner.evidenceFile, "out", "", "for evidence: file to write (default: standard output)")
	return cli.SetAction(c, func(args []string) error {
		if len(args) == 0 {
			if err := runner.checkTopicFlags("wait", "ready"); err != nil {
				return err
			}

			return runner.showNodes(strings.Split(*nodeAddresses, ","))
		}

		i := slices.Index(c.ValidArgs, args[0])
		if i < 0 {
			return fmt.Errorf("unknown topic %.40q for hutong status; valid topics: %s",
				args[0], strings.Join(c.ValidArgs, ", "))
		}

		if (args[0] == licenceTopic) != (len(args) == 2) {
			return errors.New("only the topic licence takes an identifier, and it needs one; see `hutong status --help`")
		}

		runner.licenceID = strings.Join(args[1:], "")
		if err := runner.checkTopicFlags(statusTopics[i].allowedFlags...); err != nil {
			return err
		}

		n, err := nodeclient.Open(*nodeAddresses)
		if err != nil {
			return err
		}
		defer n.Close()

		return statusTopics[i].show(runner, n)
	})
}

// checkTopicFlags refuses the flags of other topics, which would otherwise be ignored.
func (r *statusRunner) checkTopicFlags(allowed ...string) error {
	for _, name := range topicFlags {
		if r.cmd.Flags().Changed(name) && !slices.Contains(allowed, name) {
			return fmt.Errorf("--%s applies only to a different topic; see `hutong status --help`", name)
		}
	}

	return nil
}

func (r *statusRunner) readToken() (string, error) { return cli.ReadToken(*r.tokenFile) }

func (r *statusRunner) showMembers(n *client.Client) error {
	token, err := r.readToken()
	if err != nil {
		return err
	}

	nodes, err := n.Members(r.cmd.Context(), token)
	if err != nil {
		return err
	}

	return cli.Emit(r.cmd, api.Cluster{Nodes: nodes}, func(w i18n.Printer) { printMembers(w, nodes) })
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
