package province

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
)

func provinceJoin() *cobra.Command {
	c := cli.Command("join --dir DIR --node URL", cobra.NoArgs, "Send a new cluster the national list that admits the province")
	dir, node := cli.RequiredFlag(c, "dir", cli.ProvinceDir.Usage), cli.NodeFlag(c)
	return cli.Does(c, func([]string) error {
		signed, err := keydir.Read(filepath.Join(*dir, province.NationalFile))
		if err != nil {
			return err
		}
		n, err := nodeclient.Open(*node)
		if err != nil {
			return err
		}
		defer n.Close()
		adopted, err := client.WhileBusy(c.Context(), func() (api.Adopted, error) { return n.PublishNational(c.Context(), signed) })
		if err != nil {
			return err
		}
		return cli.Emitf(c, adopted, "the cluster has adopted the national list\n")
	})
}
