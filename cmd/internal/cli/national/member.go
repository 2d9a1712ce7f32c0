package national

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator/signer"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statement"
)

type statusChangeOutput struct {
	Province trust.Province    `json:"province"`
	Status   national.Status   `json:"status"`
	Since    trust.Time        `json:"since"`
	Reason   string            `json:"reason,omitzero"`
	LastHead *national.HeadRef `json:"lastHead,omitzero"`
}

func newMemberCommand() *cobra.Command {
	c := cli.Command("member CODE (suspend | readmit | withdraw) --reason TERM", cobra.ExactArgs(2),
		"Suspend, readmit or withdraw a province")
	c.Long = `suspend: suspends the province, so that none of its credentials is valid until it is
readmitted. With --key, or in a signer's directory, the command immediately signs a list that
contains only this change, and needs only a node to do so.

readmit: ends the suspension.

withdraw: permanently withdraws a suspended province; the status of its credentials stays
unknown. Each --node must belong to another province, and all the nodes must report the same
last head.`
	reason := cli.RequiredFlag(c, "reason", cli.PublicReasonUsage)
	ls := addEmergencyFlags(c)
	return cli.SetAction(c, func(args []string) error {
		province, err := trust.ParseProvince(args[0])
		if err != nil {
			return err
		}

		if err := statement.CheckReason(*reason); err != nil {
			return err
		}

		ls.excludedProvince = province
		setStatusInDraft := func(status national.Status) func([]string) error {
			return ls.newDraftEditRunner(func(coord *coordinator.Coordinator, _ []string) (err error) {
				change := coordinator.StatusChange{Status: status, Reason: *reason}
				if status == national.Withdrawn {
					if err := ls.checkHasNode(); err != nil {
						return err
					}

					change.LastHead, err = fetchLastHead(
						c.Context(),
						coord,
						strings.Split(ls.nodeAddresses, ","),
						province,
					)
					if err != nil {
						return err
					}
				}

				return changeMemberStatus(c, coord, province, change)
			})
		}

		suspend := action{keyword: "suspend", allowedFlags: "reason", run: setStatusInDraft(national.Suspended)}
		if ls.signsImmediately() {
			suspend.allowedFlags = "reason,key,yes,days,discarded,rival,after"
			suspend.run = ls.newNodeRequestRunner(func([]string) error {
				return ls.withSession(func(s *signer.Session) error {
					return ls.signEmergencyList(s, coordinator.EmergencySuspension{Province: province, Reason: *reason})
				})
			})
		}

		return dispatchAction(
			c,
			args[1:],
			suspend,
			action{keyword: "readmit", allowedFlags: "reason", run: setStatusInDraft(national.Admitted)},
			action{keyword: "withdraw", allowedFlags: "reason", run: setStatusInDraft(national.Withdrawn)},
		)
	})
}

func changeMemberStatus(
	c *cobra.Command,
	coord *coordinator.Coordinator,
	province trust.Province,
	change coordinator.StatusChange,
) error {
	entry, err := coord.ChangeStatus(province, change, cli.Now())
	if err != nil {
		return err
	}

	out := statusChangeOutput{entry.Code, entry.Status, entry.Since, entry.Reason, entry.LastHead}
	return cli.Emitf(c, out, "%s is %s as of %s in the draft; sign and publish the draft\n",
		out.Province, phrase.Word(out.Status), out.Since)
}

// fetchLastHead returns the last head of a suspended province. All nodes must report the same head.
func fetchLastHead(
	ctx context.Context,
	coord *coordinator.Coordinator,
	nodes []string,
	province trust.Province,
) (lastHead *national.HeadRef, err error) {
	for _, node := range nodes {
		if err := checkSuspendedAtNode(ctx, node, province); err != nil {
			return nil, err
		}

		nodeHead, err := fetchHead(ctx, coord.CheckHeadWithDraftKeys, node, province)
		if err != nil {
			return nil, err
		}

		ref := national.HeadRef{Epoch: nodeHead.Epoch, Sequence: nodeHead.Sequence, Digest: nodeHead.Digest}
		if lastHead != nil && ref != *lastHead {
			return nil, trust.Refuse(trust.Contradiction,
				"the last head of %s is head %d of epoch %d at %s, but head %d of epoch %d at %s; try again when the nodes have synchronized",
				province, lastHead.Sequence, lastHead.Epoch, nodes[0], ref.Sequence, ref.Epoch, node)
		}

		lastHead = &ref
	}

	return lastHead, nil
}

// checkSuspendedAtNode rejects a node that may still accept heads of the province. The withdrawal
// must name a head that is still the last one when the list is signed, days later.
func checkSuspendedAtNode(ctx context.Context, node string, province trust.Province) error {
	state, err := cli.FetchNodeState(ctx, node)
	if err != nil {
		return err
	}

	if state.Province == province {
		return trust.Refuse(trust.NotReady,
			"%s is a node of %s itself, which keeps signing heads that no other province accepts; ask a node of another province",
			node, province)
	}

	for _, p := range state.Provinces {
		if p.Province == province && p.Status != string(national.Suspended) {
			return trust.Refuse(trust.NotReady,
				"%s lists %s as %s and still accepts its heads; first send that node the national list that suspends the province",
				node, province, p.Status)
		}
	}

	return nil
}

// fetchHead fetches a province's head from a node and checks it with verify.
func fetchHead(
	ctx context.Context,
	verify func(trust.Province, *head.Document) error,
	node string,
	province trust.Province,
) (*head.Document, error) {
	d, err := cli.CallNode(node, func(n *client.Client) (*head.Document, error) {
		return cli.FetchHead(ctx, n, province)
	})
	if err != nil {
		return nil, err
	}

	return d, verify(province, d)
}
