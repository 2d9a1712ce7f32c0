package main

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/keys/keydir"
)

func provinceJoin() *cobra.Command {
	c := command("join --dir DIR --node URL", cobra.NoArgs, "Send a new cluster the national list that admits the province")
	dir, node := requiredFlag(c, "dir", provinceDir.usage), nodeFlag(c)
	return does(c, func([]string) error {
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
		return emitf(c, adopted, "the cluster has adopted the national list\n")
	})
}
