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

// errNoCluster is returned when no node with a leader answers, so that only the key directory can
// change.
var errNoCluster = errors.New(
	"no node of the cluster answers with a leader; check them with `hutong doctor`, then repeat the command",
)

// members changes the members of a running cluster through one of its nodes. Each change can be
// repeated.
type members struct {
	c       *cobra.Command
	client  *client.Client
	token   string
	current []api.ClusterNode
}

// A clusterCall calls change with the first node that knows a leader. It returns errNoCluster if
// there is none. own is the province of the key directory, if there is one.
type clusterCall func(own trust.Province, change func(*members) error) error

// clusterFlags adds --node and --token-file.
func clusterFlags(c *cobra.Command) clusterCall {
	addresses := cli.OptionalNodeFlag(c)
	tokenFile := cli.TokenFlag(c, cli.OperatorToken)
	return func(own trust.Province, change func(*members) error) error {
		if *addresses == "" && own == "" {
			return cli.ErrNoNode
		} else if *addresses == "" {
			return errNoCluster
		}

		token, err := cli.ReadToken(*tokenFile)
		if err != nil {
			return err
		}

		for address := range strings.SplitSeq(*addresses, ",") {
			n, err := nodeclient.Open(address)
			if err != nil {
				return err
			}
			defer n.Close()

			current, err := n.Members(c.Context(), token)
			problem, answered := errors.AsType[*client.ProblemError](err)
			refused := answered && problem.Status < http.StatusInternalServerError
			if refused {
				return err
			}

			if err := c.Context().Err(); err != nil {
				return err
			}

			if err != nil {
				cli.Stderr(c).Printf("warning: %s\n", cli.Stderr(c).Message(cli.ErrorMessage(err)))
				continue
			}

			leader := slices.IndexFunc(current, isLeader)
			if leader < 0 {
				continue
			}

			// A node's id starts with the code of its province.
			if !strings.HasPrefix(current[leader].ID, string(own)) {
				return trust.Refuse(trust.UnknownProvince, "%s is not a node of %s; name one with --node",
					address, own)
			}

			cli.PrintNode(c, address)
			return change(&members{c, n, token, current})
		}

		return errNoCluster
	}
}

func (m *members) find(id string) (api.ClusterNode, bool) {
	if i := slices.IndexFunc(m.current, func(n api.ClusterNode) bool { return n.ID == id }); i >= 0 {
		return m.current[i], true
	}

	return api.ClusterNode{}, false
}

// join adds a non-voter. The join token that the cluster demands lives only for this call.
func (m *members) join(in api.Join) error {
	if n, ok := m.find(in.ID); ok && n.Address == in.Address {
		return nil
	}

	token, err := m.client.NewJoinToken(m.c.Context(), m.token, 5*time.Minute)
	if err != nil {
		return err
	}

	_, err = client.WhileBusy(m.c.Context(), func() ([]api.ClusterNode, error) {
		return m.client.Join(m.c.Context(), token.Token, in)
	})

	return err
}

func (m *members) move(id, address string) error {
	if n, ok := m.find(id); ok && n.Address == address {
		return nil
	}

	return m.client.ChangeMember(m.c.Context(), m.token, "move", api.MemberChange{ID: id, Address: address})
}

func (m *members) remove(in api.MemberChange) error {
	return m.client.ChangeMember(m.c.Context(), m.token, "remove", in)
}

// removeIfMember is for an id that is known to be right, so that a node that is no member counts as
// removed.
func (m *members) removeIfMember(in api.MemberChange) error {
	if _, ok := m.find(in.ID); !ok {
		return nil
	}

	return m.remove(in)
}

// removeAccess takes the token of a mirror away. A mirror that was never published has none.
func (m *members) removeAccess(name string) error {
	_, err := m.client.RemoveAccess(m.c.Context(), m.token, name)
	if problem, ok := errors.AsType[*client.ProblemError](err); ok && problem.Status == http.StatusNotFound {
		return nil
	}

	return err
}

func isLeader(n api.ClusterNode) bool { return n.Leader }
