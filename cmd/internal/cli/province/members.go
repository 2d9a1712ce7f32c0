package province

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
)

// errNoLeader is returned when no responding node knows a leader, in which case only the key
// directory can be changed.
var errNoLeader = errors.New("no reachable node in the cluster has a leader; check the nodes with `hutong doctor`, then run the command again")

// A membershipClient changes the members of a running cluster through one of its nodes. Each change
// can safely be repeated.
type membershipClient struct {
	cmd     *cobra.Command
	client  *client.Client
	token   string
	members []api.ClusterNode
}

// A membershipRunner calls change with a client for the first node that knows a leader. It returns
// errNoLeader if there is no such node. localProvince is the province of the key directory, if
// there is one.
type membershipRunner func(localProvince trust.Province, change func(*membershipClient) error) error

// addClusterFlags adds --node and --token-file.
func addClusterFlags(c *cobra.Command) membershipRunner {
	addresses := cli.OptionalNodeFlag(c)
	tokenFile := cli.TokenFlag(c, cli.OperatorTokenUsage)
	return func(localProvince trust.Province, change func(*membershipClient) error) error {
		if *addresses == "" && localProvince == "" {
			return cli.ErrNoNode
		} else if *addresses == "" {
			return errNoLeader
		}

		token, err := cli.ReadToken(*tokenFile)
		if err != nil {
			return err
		}

		for address := range strings.SplitSeq(*addresses, ",") {
			nodeClient, err := nodeclient.Open(address)
			if err != nil {
				return err
			}
			defer nodeClient.Close()

			clusterNodes, err := nodeClient.Members(c.Context(), token)
			problem, isProblem := errors.AsType[*client.ProblemError](err)
			isRefusal := isProblem && problem.Status < http.StatusInternalServerError
			if isRefusal {
				return err
			}

			if err := c.Context().Err(); err != nil {
				return err
			}

			if err != nil {
				cli.Stderr(c).Printf("warning: %s\n", cli.Stderr(c).TranslateMessage(cli.ErrorMessage(err)))
				continue
			}

			leaderIndex := slices.IndexFunc(clusterNodes, isLeader)
			if leaderIndex < 0 {
				continue
			}

			// A node's id starts with the code of its province.
			if !strings.HasPrefix(clusterNodes[leaderIndex].ID, string(localProvince)) {
				return trust.Refuse(trust.UnknownProvince,
					"%s is not a node of %s; specify one of that province's nodes with --node", address, localProvince)
			}

			cli.PrintTargetNode(c, address)
			return change(&membershipClient{c, nodeClient, token, clusterNodes})
		}

		return errNoLeader
	}
}

func (m *membershipClient) findMember(id string) (api.ClusterNode, bool) {
	if i := slices.IndexFunc(m.members, func(n api.ClusterNode) bool { return n.ID == id }); i >= 0 {
		return m.members[i], true
	}

	return api.ClusterNode{}, false
}

// addMember adds a non-voter. The join token that the cluster requires is used only for this call.
func (m *membershipClient) addMember(req api.Join) error {
	if n, ok := m.findMember(req.ID); ok && n.Address == req.Address {
		return nil
	}

	joinToken, err := m.client.NewJoinToken(m.cmd.Context(), m.token, 5*time.Minute)
	if err != nil {
		return err
	}

	_, err = client.RetryWhileBusy(m.cmd.Context(), func() ([]api.ClusterNode, error) {
		return m.client.Join(m.cmd.Context(), joinToken.Token, req)
	})

	return err
}

func (m *membershipClient) moveMember(id, address string) error {
	if n, ok := m.findMember(id); ok && n.Address == address {
		return nil
	}

	return m.client.ChangeMember(m.cmd.Context(), m.token, "move", api.MemberChange{ID: id, Address: address})
}

func (m *membershipClient) removeMember(req api.MemberChange) error {
	return m.client.ChangeMember(m.cmd.Context(), m.token, "remove", req)
}

// removeIfMember removes a node, and treats a node that is not a member as already removed. Use it
// only with an id that is known to be correct.
func (m *membershipClient) removeIfMember(req api.MemberChange) error {
	if _, ok := m.findMember(req.ID); !ok {
		return nil
	}

	return m.removeMember(req)
}

// removeMirrorAccess removes a mirror's token. A mirror that was never published has no token to
// remove.
func (m *membershipClient) removeMirrorAccess(name string) error {
	_, err := m.client.RemoveAccess(m.cmd.Context(), m.token, name)
	if problem, ok := errors.AsType[*client.ProblemError](err); ok && problem.Status == http.StatusNotFound {
		return nil
	}

	return err
}

func isLeader(n api.ClusterNode) bool { return n.Leader }
