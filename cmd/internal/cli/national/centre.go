package national

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// centreOptions describes the centre, the member that represents the central bodies and lists the
// ministries. If dir is empty, no centre is created.
type centreOptions struct {
	dir                 string
	hosts               []string
	nodeCount, basePort int
}

func addCentreFlags(c *cobra.Command) *centreOptions {
	opts := new(centreOptions)
	c.Flags().StringVar(&opts.dir, "centre", "",
		"also create the centre (100000), which lists the ministries, in this key directory, and admit it")
	c.Flags().IntVar(&opts.nodeCount, "centre-nodes", 3, "number of nodes in the centre's cluster")
	c.Flags().StringSliceVar(&opts.hosts, "centre-host", []string{"127.0.0.1"},
		"hosts of the centre's nodes; see --host in hutong province init")
	c.Flags().
		IntVar(&opts.basePort, "centre-base-port", 7100, "base port of the centre's nodes; see --base-port in hutong province init")
	return opts
}

// createCoordinator creates the coordinator in dir. If a centre was requested, it also creates and
// admits the centre.
func (o *centreOptions) createCoordinator(
	dir string,
	protector keyfile.Protector,
	options coordinator.Options,
) (*coordinator.Coordinator, error) {
	if o.dir == "" {
		return coordinator.Create(dir, protector, options, cli.Now())
	}

	nodes, err := province.LayOutNodes(o.hosts, o.basePort, o.nodeCount)
	if err != nil {
		return nil, err
	}

	err = keydir.Create(o.dir) // so that a mistake leaves no coordinator behind
	if err != nil {
		return nil, err
	}

	coord, err := coordinator.Create(dir, protector, options, cli.Now())
	if err != nil {
		return nil, err
	}

	_, err = province.Create(o.dir, protector, province.Options{Code: identifier.CentralBodies, NodeAddresses: nodes})
	if err != nil {
		return nil, err
	}

	request, err := keydir.ReadFile(filepath.Join(o.dir, province.RequestFile))
	if err != nil {
		return coord, err
	}

	_, err = coord.Admit(request, coordinator.AdmissionTerms{}, protector, cli.Now())
	return coord, err
}
