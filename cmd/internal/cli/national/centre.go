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

// A centre is the member of the central bodies, which lists the ministries. Without dir, none is
// founded.
type centre struct {
	dir         string
	hosts       []string
	nodes, base int
}

func centreFlags(c *cobra.Command) *centre {
	o := new(centre)
	c.Flags().StringVar(
		&o.dir,
		"centre",
		"",
		"also found and admit the centre (100000), which lists the ministries, in this key directory",
	)
	c.Flags().IntVar(&o.nodes, "centre-nodes", 3, "number of the centre's nodes")
	c.Flags().StringSliceVar(
		&o.hosts,
		"centre-host",
		[]string{"127.0.0.1"},
		"as --host of hutong province init, for the centre",
	)
	c.Flags().IntVar(&o.base, "centre-base-port", 7100, "as --base-port of hutong province init, for the centre")
	return o
}

// found creates the coordinator in dir, and the centre.
func (o *centre) found(
	dir string,
	protector keyfile.Protector,
	options coordinator.Options,
) (*coordinator.Coordinator, error) {
	if o.dir == "" {
		return coordinator.Create(dir, protector, options, cli.Now())
	}

	nodes, err := province.LayOutNodes(o.hosts, o.base, o.nodes)
	if err == nil {
		err = keydir.Create(o.dir) // so that a mistake leaves no coordinator behind
	}

	if err != nil {
		return nil, err
	}

	made, err := coordinator.Create(dir, protector, options, cli.Now())
	if err != nil {
		return nil, err
	}

	_, err = province.Create(o.dir, protector, province.Options{Code: identifier.CentralBodies, Nodes: nodes})
	if err != nil {
		return nil, err
	}

	request, err := keydir.Read(filepath.Join(o.dir, province.RequestFile))
	if err == nil {
		_, err = made.Admit(request, coordinator.AdmissionTerms{}, protector, cli.Now())
	}

	return made, err
}
