package province

import (
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
)

type provinceInitOutput struct {
	Dir     string          `json:"dir"`
	Code    trust.Province  `json:"province"`
	NameZH  string          `json:"nameZh"`
	Request trust.Digest    `json:"request"`
	Entry   trust.Digest    `json:"entry"`
	Nodes   []province.Node `json:"nodes"`
}

func newInitCommand() *cobra.Command {
	var hosts, listenAddrs, tlcpConnections []string
	var nodeCount, basePort int
	var opts province.Options
	c := cli.Command("init CODE --host A,B,C --allow RANGE", cobra.ExactArgs(1),
		"Create a province's key directory, nodes and admission request")
	c.Long = `Creates all keys, the nodes' certificates, settings.yaml, the operator's profile and the
admission request for the coordinator. CODE is the province's GB/T 2260 code, such as 310000.
The nodes serve HTTPS, encrypt their data and keep an audit log. If you omit --host, three
nodes are configured to run on this machine.`
	cli.ShowKeyFlags(c)
	dir := cli.DirFlag(c, cli.ProvinceKeyDir.FlagUsage)
	f := c.Flags()
	f.StringSliceVar(&hosts, "host", nil,
		"advertised IP address or host name of each node; use 3 or 5 nodes to tolerate a failure")
	f.StringSliceVar(&opts.AllowedRanges, "allow", nil,
		"address ranges from which clients may connect, such as 10.31.0.0/16")
	f.IntVar(&nodeCount, "nodes", 0, "number of nodes, if they all run on one machine")
	f.StringSliceVar(&listenAddrs, "listen", nil,
		"IP address to listen on if it differs from --host, such as behind a gateway; one address for all nodes, or a comma-separated list")
	f.IntVar(&basePort, "base-port", province.DefaultBasePort,
		"cluster port; federation uses this port + 100, and HTTP uses this port + 1000; on a shared machine, node i adds i to each port")
	f.IntVar(&opts.ListKeyCount, "list-keys", 1, "number of keys for signing trust lists")
	f.IntVar(&opts.ListThreshold, "list-threshold", 1, "number of keys that must sign a trust list")
	f.StringVar(&opts.Authority, "authority", "",
		"the operator's unified social credit code, under which its CA is listed (default: the province's code)")
	f.StringSliceVar(&tlcpConnections, "tlcp", nil, "use only TLCP (GB/T 38636) on these connections")
	c.Flag("tlcp").NoOptDefVal = "cluster,federation,api"
	f.BoolVar(&opts.SignedConfiguration, "signed-configuration", false,
		"sign each node.yaml; a node then needs its pin to start")
	f.BoolVar(&opts.PlainHTTP, "plain-http", false,
		"serve unencrypted HTTP, for use behind a reverse proxy or in a trial")
	oldNode := addOldNodeFlags(c)
	return cli.SetAction(c, func(args []string) (err error) {
		if len(hosts) == 0 {
			hosts = []string{"127.0.0.1"}
			if !f.Changed("nodes") {
				nodeCount = 3
			}
		}

		if f.Changed("nodes") && nodeCount < 1 {
			return errInvalidNodeCount
		}

		if opts.NodeAddresses, err = province.LayOutNodes(hosts, basePort, nodeCount); err != nil {
			return err
		}

		if err := province.SetListenAddresses(opts.NodeAddresses, listenAddrs); err != nil {
			return err
		}

		opts.Code = trust.Province(args[0])
		for _, connection := range tlcpConnections {
			opts.TLCPConnections = append(opts.TLCPConnections, province.ConnectionKind(connection))
		}

		if opts.SubjectKeys, err = oldNode.loadSubjectKeys(); err != nil {
			return err
		}

		protector, err := cli.ReadProtectorForNewKeys(c)
		if err != nil {
			return err
		}

		cli.PrintTargetDir(c, *dir)
		p, err := province.Create(*dir, protector, opts)
		if err != nil {
			return cli.AsUsageError(err, trust.UnknownProvince)
		}

		out := provinceInitOutput{*dir, p.Code, p.NameZH, p.RequestDigest, p.Request.EntryDigest(), p.Nodes}
		return cli.Emit(c, out, func(w i18n.Printer) {
			printCreatedProvince(w, p)
		})
	})
}

var errInvalidNodeCount = errors.New("--nodes must be from 1 to 9 (use 3 or 5 to tolerate a failure)")

func printCreatedProvince(w i18n.Printer, p *province.Province) {
	pathOf := func(name string) string { return filepath.Join(p.Dir(), name) }
	w.Printf("%s %s, entry digest\n  %s\n", p.Code, p.NameZH, p.Request.EntryDigest())
	for _, n := range p.Nodes {
		w.Printf("node %s at %s, peer\n  %s\n", n.ID, p.NodeURL(n), n.Peer)
	}

	w.Printf("%s contains the operator's token. Back up this directory, excluding the profiles: only its keys can decrypt the nodes' data, backups and audit logs.\n",
		pathOf(profile.FileName))
	w.Printf("Send %s to the national coordinator. When you receive the national list, run `hutong province join national.json --digest DIGEST`.\n",
		pathOf(province.RequestFile))
}
