package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/list"
)

// province is what the operator of a province's cluster does.
func provinceCommand() *cobra.Command {
	return group("province", "For a province's operator: its nodes, its trust list, its access tokens",
		provinceInit(), provinceNodes(), provinceAddNode(), provinceRemoveNode(), provinceMoveNode(), provinceRenew(), provinceRotatePeer(),
		group("key", "The keys that the national list names for the province",
			provinceKeyChange("add --dir DIR --role list|head", "Make one more list key or head key, and the request that names it beside the others", true),
			provinceKeyChange("drop --dir DIR --role list|head --id KEYID", "Make the request without a key, once a newer one has signed; its file stays", false)),
		group("subject-key", "The key that makes subjects of identifiers", provinceSubjectKeyAdd()),
		group("status-key", "The keys that sign changes of status: authorities' and the operator's", provinceStatusKeyList(), provinceStatusKeyAdd(), provinceStatusKeyClose()),
		group("anchor", "Who may issue what", provinceAnchorAdd(), provinceAnchorImport(), provinceAnchorChange(),
			provinceAnchorStatus("withdraw", "Withdraw an anchor; what was issued before keeps its answer", list.Withdrawn),
			provinceAnchorStatus("suspend", "Suspend an anchor: what it issues from then on cannot be decided", list.Suspended),
			provinceAnchorStatus("grant", "End the suspension or withdrawal of an anchor", list.Granted)),
		group("list", "The trust list", provinceListSign(), provinceListPublish(), provinceListDiscard()),
		group("compact", "Make the status log shorter", provinceCompactPlan(), provinceCompactSign(), provinceCompactApply()),
		group("token", "Who may push status changes", provinceTokenAdd()))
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
	c := command("init --dir DIR --code 310000", cobra.NoArgs, "Make a province's folder: its keys, its nodes and the request to be admitted")
	c.Flags().StringVar(&dir, "dir", "", "folder to make")
	c.Flags().StringVar(&code, "code", "", "GB/T 2260 code, such as 310000, or a partner's ISO 3166 code, such as AT")
	c.Flags().StringVar(&o.NameZH, "name-zh", "", "of a partner: its name in Chinese")
	c.Flags().StringVar(&o.NameEN, "name-en", "", "of a partner: its name in English")
	c.Flags().IntVar(&n, "nodes", 3, "how many nodes: 3 or 5 survive a loss; 0 for a partner that another cluster hosts")
	c.Flags().StringSliceVar(&hosts, "host", []string{"127.0.0.1"}, "IP address or name at which others reach the nodes' machine, or one for each node with commas between")
	c.Flags().StringSliceVar(&listen, "listen", nil, "the machine's own IP address, or one for each node, where a gateway or a container gives it another one than --host")
	c.Flags().IntVar(&base, "base-port", 7100, "node i listens on this + i (cluster), + 100 + i (federation) and + 1000 + i (HTTP)")
	c.Flags().IntVar(&o.ListKeys, "list-keys", 1, "how many keys for trust lists")
	c.Flags().IntVar(&o.ListThreshold, "list-threshold", 1, "how many of them must sign a trust list")
	c.Flags().StringVar(&o.Authority, "authority", "", "the operator's 统一社会信用代码, under which its CA stands in the trust list (default: the province's code)")
	require(c, "dir", "code")
	return does(c, func([]string) error {
		passphrase, err := newPassphrase(c)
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
		p, err := province.Create(dir, passphrase, o)
		if err != nil {
			return usage(err, trust.UnknownProvince)
		}
		out := provinceInitOutput{dir, p.Code, p.NameZH, p.Digest, p.State.Nodes}
		return emit(c, out, func(w io.Writer) { printProvince(w, out) })
	})
}

func printProvince(w io.Writer, out provinceInitOutput) {
	fmt.Fprintf(w, "%s %s, request digest\n  %s\n", out.Code, out.NameZH, out.Request)
	for _, n := range out.Nodes {
		fmt.Fprintf(w, "node %s at %s, peer\n  %s\n", n.ID, n.URL(), n.Peer)
	}
	fmt.Fprintf(w, "Send %s/%s to the national coordinator.\n", out.Dir, province.RequestFile)
}

type tokenOutput struct {
	Name      string `json:"name"`
	Authority string `json:"authority,omitzero"` // none: an operator's, or the platform's
	Token     string `json:"token"`
}

func provinceTokenAdd() *cobra.Command {
	var out tokenOutput
	var operator, holders bool
	c := command("add --dir DIR (--authority USCC | --operator | --holders) --name NAME", cobra.NoArgs,
		"Make an access token for an authority, an operator or the platform for holders, and print it once; only its digest is kept")
	c.Flags().StringVar(&out.Authority, "authority", "", "统一社会信用代码 of the authority")
	c.Flags().BoolVar(&operator, "operator", false, "for an operator of the cluster, who takes snapshots and pushes no status changes")
	c.Flags().StringVar(&out.Name, "name", "", "name of the token, for logs")
	c.Flags().BoolVar(&holders, "holders", false, "for the platform that shows holders the uses of their credentials, and may do nothing else")
	exactlyOne(c, "authority", "operator", "holders")
	require(c, "name")
	return provinceDir.with(c, func(p *province.Province, _ []string) error {
		var err error
		switch {
		case holders:
			out.Token, err = access.AddHoldersToken(p.TokensFile(), out.Name)
		case operator:
			out.Token, err = access.AddOperatorToken(p.TokensFile(), out.Name)
		default:
			if _, err := identifier.ParseUSCC(out.Authority); err != nil {
				return fmt.Errorf("--authority %.40q is not a 统一社会信用代码: %w", out.Authority, err)
			}
			out.Token, err = access.AddToken(p.TokensFile(), out.Name, out.Authority)
		}
		if err != nil {
			return err
		}
		return emit(c, out, func(w io.Writer) { fmt.Fprintln(w, out.Token) })
	})
}
