package issuer

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Command returns `hutong issuer`.
func Command() *cobra.Command {
	return cli.Group("issuer", "For an issuing authority: credentials and their statuses", slices.Concat(
		cli.Section("To keep the authority's keys:", issuerInit(), issuerRequestCertificate(), issuerNewStatusKey()),
		cli.Section("To issue credentials:", issuerIssue(), issuerRegister(), issuerCopy()),
		cli.Section("To change statuses:",
			issuerAffirm(),
			issuerChange("revoke", "Revoke a credential permanently (吊销), or give it another final --status", statuslog.StatusRevoked,
				"revoked (吊销), rescinded (撤销), cancelled (注销) or lapsed (失效)"),
			issuerChange("suspend", "Suspend a credential (暂扣) until it is reinstated", statuslog.StatusSuspended, ""),
			issuerChange("reinstate", "Lift a suspension; with --corrects, reverse a final status", statuslog.StatusValid, ""),
			issuerResend(), issuerSync(), issuerConfirm(), issuerImportCRL(), issuerSeal()),
		cli.Section("To inspect:", issuerDoubts(), issuerUses()),
	)...)
}

type issuerInitOutput struct {
	Dir       string         `json:"dir"`
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	ID        string         `json:"id"`
	Request   trust.Digest   `json:"request"`
}

func issuerInit() *cobra.Command {
	var dir, code, name, id, province string
	c := cli.Command("init --dir DIR --authority USCC --name NAME --province 310000 --id ID", cobra.NoArgs,
		"Create an authority's key directory and its request to be listed")
	c.Flags().StringVar(&dir, "dir", "", "key directory to create")
	c.Flags().StringVar(&code, "authority", "", "unified social credit code of the authority")
	c.Flags().StringVar(&name, "name", "", "display name of the authority")
	c.Flags().StringVar(&province, "province", "", "code of its province, such as 310000")
	c.Flags().StringVar(&id, "id", "", "requested id in the province's trust list: a-z, 0-9, dot and hyphen")
	cli.Require(c, "dir", "authority", "name", "province", "id")
	return cli.Does(c, func([]string) error {
		guard, err := cli.NewGuard(c)
		if err != nil {
			return err
		}
		made, err := authority.Create(dir, guard, trust.Province(province), code, name, id)
		if err != nil {
			return cli.Usage(err, trust.Malformed)
		}
		out := issuerInitOutput{dir, made.Province, made.Authority, made.ID, made.Digest}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("%s (%s), request digest\n  %s\n", name, code, out.Request)
			w.Printf("Send %s/%s to the operator of province %s.\n", dir, authority.RequestFile, province)
		})
	})
}

func issuerNewStatusKey() *cobra.Command {
	var dir string
	c := cli.Command("new-status-key --dir DIR", cobra.NoArgs, "Generate a new status key and a request that names it")
	c.Flags().StringVar(&dir, "dir", "", "the authority's key directory")
	cli.Require(c, "dir")
	return cli.Does(c, func([]string) error {
		guard, err := cli.ReadGuard(c)
		if err != nil {
			return err
		}
		made, err := authority.NewStatusKey(dir, guard)
		if err != nil {
			return err
		}
		out := issuerInitOutput{dir, made.Province, made.Authority, made.ID, made.Digest}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("status key %s, request digest\n  %s\n", made.StatusKey.ID().Short(), out.Request)
			w.Printf("Send %s/%s to the operator of province %s, who lists it with `hutong province status-key add`.\n", dir, authority.RequestFile, made.Province)
			w.Printf("Status changes are rejected until that trust list is published.\n")
		})
	})
}
