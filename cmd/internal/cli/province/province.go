package province

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Command returns `hutong province`.
func Command() *cobra.Command {
	return cli.Group("province", "For a province's operator: its nodes, its trust list, its access tokens", slices.Concat(
		cli.Section("To found a province:", provinceInit(), provinceNodes(), provincePack(), provinceNodePassphrase(), provinceJoin()),
		cli.Section("To keep the trust list:",
			cli.Group("anchor", "The listed authorities and their grants", provinceAnchorList(), provinceAnchorDiscover(), provinceAnchorImport(),
				provinceAnchorAdd(), provinceAnchorRenew(), provinceAnchorChange(),
				provinceAnchorStatus("withdraw", "Withdraw an anchor; earlier credentials keep their verdicts", list.Withdrawn),
				provinceAnchorStatus("suspend", "Suspend an anchor; credentials that it issues from then on are indeterminate", list.Suspended),
				provinceAnchorStatus("grant", "End the suspension or withdrawal of an anchor", list.Granted)),
			cli.Group("status-key", "The keys with which authorities and the operator sign status changes",
				provinceStatusKeyList(), provinceStatusKeyAdd(), provinceStatusKeyClose()),
			provinceSecondOfficer(), provinceCode(), provinceComplete(), provinceCounter(), provinceOpen(),
			cli.Group("list", "The trust list", provinceListTry(), provinceListSign(), provinceListPublish(), provinceListDiscard(), provinceListRestore())),
		cli.Section("To grant access:",
			cli.Group("token", "Access tokens for the HTTP interface", provinceTokenAdd()),
			cli.Group("access", "Who may use the HTTP interface", provinceAccessEnrol(), provinceAccessList(), provinceAccessRemove()),
			cli.Group("mirror", "The mirrors of the province", provinceMirrorAdd(), provinceMirrorChange(), provinceMirrorList(), provinceMirrorRemove()),
			provinceTLCP()),
		cli.Section("To change nodes:",
			provinceAddNode(), provinceRemoveNode(), provinceMoveNode(), provinceRenew(), provinceRotatePeer()),
		cli.Section("To change keys:",
			cli.Group("key", "The keys that the national list names for the province",
				provinceKeyChange("add --dir DIR --role list|head", "Generate a list key or head key and add it to the request", true),
				provinceKeyChange("drop --dir DIR --role list|head --id KEYID", "Drop a key from the request once a newer key has signed; its file is kept", false)),
			cli.Group("subject-key", "The key that derives subjects from identifiers", provinceSubjectKeyAdd()),
			cli.Group("encryption-key", "The key that decrypts questions and answers of other provinces", provinceEncryptionKeyAdd()),
			cli.Group("storage-key", "The key that encrypts the nodes' data and backups", provinceStorageKeyAdd()),
			cli.Group("audit-key", "The key that signs the audit logs", provinceAuditKeyAdd()),
			cli.Group("secret", "The secret that protects sessions, holders' codes, links and objections", provinceSecretAdd())),
	)...)
}

type provinceInitOutput struct {
	Dir     string          `json:"dir"`
	Code    trust.Province  `json:"province"`
	NameZH  string          `json:"nameZh"`
	Request trust.Digest    `json:"request"`
	Nodes   []province.Node `json:"nodes"`
}

func provinceInit() *cobra.Command {
	var dir, code string
	var hosts, listen []string
	var n, base int
	var o province.Options
	c := cli.Command("init --dir DIR --code 310000", cobra.NoArgs, "Create a province's key directory, its nodes and its request to be admitted")
	c.Flags().StringVar(&dir, "dir", "", "key directory to create")
	c.Flags().StringVar(&code, "code", "", "GB/T 2260 code, such as 310000")
	c.Flags().IntVar(&n, "nodes", 3, "number of nodes: 3 or 5 survive a failure")
	c.Flags().StringSliceVar(&hosts, "host", []string{"127.0.0.1"}, "advertised IP address or name, one for all nodes or a comma-separated list")
	c.Flags().StringSliceVar(&listen, "listen", nil, "IP address to listen on if it differs from --host, as behind a gateway; one for all nodes or a comma-separated list")
	c.Flags().IntVar(&base, "base-port", 7100, "node i listens on this + i (cluster), + 100 + i (federation) and + 1000 + i (HTTP)")
	c.Flags().IntVar(&o.ListKeys, "list-keys", 1, "number of keys for trust lists")
	c.Flags().IntVar(&o.ListThreshold, "list-threshold", 1, "number of keys that must sign a trust list")
	c.Flags().StringVar(&o.Authority, "authority", "", "the operator's unified social credit code, under which its CA is listed (default: the province's code)")
	cli.Require(c, "dir", "code")
	return cli.Does(c, func([]string) error {
		guard, err := cli.NewGuard(c)
		if err != nil {
			return err
		}
		o.Code = trust.Province(code)
		if o.Nodes, err = province.Layout(hosts, base, n); err != nil {
			return err
		}
		if err := province.ListenOn(o.Nodes, listen); err != nil {
			return err
		}
		p, err := province.Create(dir, guard, o)
		if err != nil {
			return cli.Usage(err, trust.UnknownProvince)
		}
		out := provinceInitOutput{dir, p.Code, p.NameZH, p.Digest, p.State.Nodes}
		return cli.Emit(c, out, func(w words.Printer) { printProvince(w, out) })
	})
}

func printProvince(w words.Printer, out provinceInitOutput) {
	w.Printf("%s %s, request digest\n  %s\n", out.Code, out.NameZH, out.Request)
	for _, n := range out.Nodes {
		w.Printf("node %s at %s, peer\n  %s\n", n.ID, n.URL(), n.Peer)
	}
	w.Printf("Send %s/%s to the national coordinator.\n", out.Dir, province.RequestFile)
}

type tokenOutput struct {
	Name      string `json:"name"`
	Authority string `json:"authority,omitzero"` // empty for an operator or the holders' platform
	Token     string `json:"token"`
}

func provinceTokenAdd() *cobra.Command {
	c := cli.Command("add --dir DIR (--authority USCC [--asker] | --operator | --holders) --name NAME", cobra.NoArgs,
		"Create an access token and print it once; only its digest is stored")
	principal := principalFlags(c)
	return cli.ProvinceDir.With(cli.SignsFiles(c), func(p *province.Province, _ []string) error {
		who, err := principal()
		if err != nil {
			return err
		}
		token, err := access.Add(p.TokensFile(), who)
		if err != nil {
			return err
		}
		return cli.Emit(c, tokenOutput{who.Name, who.Asker(), token}, func(w words.Printer) { w.Printf("%s\n", token) })
	})
}
