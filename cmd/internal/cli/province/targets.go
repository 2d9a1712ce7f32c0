package province

import (
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api/client"
)

// defaultWait is long enough for the first election in a cluster whose nodes were started one after
// the other.
const defaultWait = 30 * time.Second

// nodeFlags are the flags of a command that talks to every node of the province.
type nodeFlags struct {
	addresses string
	tokenFile *string
	maxWait   time.Duration
}

func addNodeFlags(c *cobra.Command) *nodeFlags {
	f := addNodeAddressFlag(c)
	f.tokenFile = cli.TokenFlag(c, cli.OperatorTokenUsage)
	return f
}

// addNodeAddressFlag is like addNodeFlags, for a command that needs no token.
func addNodeAddressFlag(c *cobra.Command) *nodeFlags {
	f := new(nodeFlags)
	nodeclient.AddNodeFlag(c.Flags(), &f.addresses,
		"address of a node; may be repeated (default: $HUTONG_NODE, or all nodes of the key directory or the profile)")
	return f
}

func (f *nodeFlags) addWaitFlag(c *cobra.Command) {
	c.Flags().
		DurationVar(&f.maxWait, "wait", defaultWait, "how long to wait for a leader, and for the nodes to confirm")
}

// openTargets opens the nodes specified by --node or the environment, or else those of the key
// directory p. If p is nil, it falls back to the profile.
func (f *nodeFlags) openTargets(c *cobra.Command, p *province.Province) (*rollout.Nodes, error) {
	nodes := &rollout.Nodes{
		Display:   display{c},
		MaxWait:   f.maxWait,
		ReadToken: sync.OnceValues(func() (string, error) { return cli.ReadToken(*f.tokenFile) }),
	}
	addresses, addressErr := cli.NodeAddresses(c)
	activeProfile, _, _ := cli.CurrentProfile() // cli.NodeAddresses reports the error if the profile is needed
	fallbackProfile := activeProfile            // for the addresses that activeProfile does not own
	if p != nil {
		dirProfile, err := p.NewProfile(string(p.Code), "")
		if err != nil {
			return nil, err
		}

		fallbackProfile = dirProfile
		nodes.Province = p.Code

		// The profile may belong to a different province, or be missing a new node.
		if f.addresses == "" && os.Getenv(cli.NodeVariable) == "" {
			addresses = p.NodeURLs()
			addressErr = nil
		}
	}

	if addressErr != nil {
		return nil, addressErr
	}

	addresses = slices.DeleteFunc(slices.Clone(addresses), func(a string) bool {
		return strings.HasPrefix(a, client.MirrorPrefix)
	})
	if len(addresses) == 0 {
		return nil, cli.ErrNoNode
	}

	// ReadToken returns the profile's token only if the nodes in this flag belong to the profile.
	f.addresses = "" // Set appends
	if c.Flags().Set("node", strings.Join(addresses, ",")) != nil {
		return nil, cli.ErrNoNode
	}

	if p != nil && fallbackProfile.HasAddresses(strings.Join(addresses, ",")) {
		nodes.ReadKeyDirToken = func() (string, error) { return p.OperatorToken(cli.KeyServerProtector()) }
	}

	for _, address := range addresses {
		nodeProfile := fallbackProfile
		if activeProfile.HasAddresses(address) {
			nodeProfile = activeProfile
		}

		n, err := nodeclient.OpenWithProfile(nodeProfile, address)
		if err != nil {
			nodes.Close()
			return nil, err
		}

		nodes.All = append(nodes.All, &rollout.Node{Client: n, Address: address})
	}

	return nodes, nil
}
