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
	Nodes   []province.Node `json:"nodes"`
}

func newInitCommand() *cobra.Command {
	var hosts, listenAddrs, tlcpConnections []string
	var nodeCount, basePort int
	var opts province.Options
	c := cli.Command(
		"init CODE --host A,B,C --allow RANGE",
		cobra.ExactArgs(1),
		"Create a province's key directory, its nodes and its request to be admitted",
	)
	c.Long = `Creates all keys, the nodes' certificates, settings.yaml, the operator's profile and the request to the coordinator.
CODE is the province's GB/T 2260 code, such as 310000. The nodes serve HTTPS, encrypt their data and keep an audit log.
Without --host, three nodes run on this machine.`
	cli.ShowKeyFlags(c)
	dir := cli.DirFlag(c, cli.ProvinceDir.FlagUsage)
	f := c.Flags()
	f.StringSliceVar(&hosts, "host", nil, "advertised IP address or name of each node: 3 or 5 survive a failure")
	f.StringSliceVar(&opts.AllowedRanges, "allow", nil, "address ranges of the clients, such as 10.31.0.0/16")
	f.IntVar(&nodeCount, "nodes", 0, "number of nodes, if all run on one machine")
	f.StringSliceVar(
		&listenAddrs,
		"listen",
		nil,
		"IP address to listen on if it differs from --host, as behind a gateway; one for all nodes or a comma-separated list",
	)
	f.IntVar(
		&basePort,
		"base-port",
		province.BasePort,
		"a node listens on this (cluster), + 100 (federation) and + 1000 (HTTP); on a shared machine, node i adds i",
	)
	f.IntVar(&opts.ListKeyCount, "list-keys", 1, "number of keys for trust lists")
	f.IntVar(&opts.ListThreshold, "list-threshold", 1, "number of keys that must sign a trust list")
	f.StringVar(
		&opts.Authority,
		"authority",
		"",
		"the operator's unified social credit code, under which its CA is listed (default: the province's code)",
	)
	f.StringSliceVar(&tlcpConnections, "tlcp", nil, "speak only TLCP (GB/T 38636) on these connections")
	c.Flag("tlcp").NoOptDefVal = "cluster,federation,api"
	f.BoolVar(
		&opts.SignedConfiguration,
		"signed-configuration",
		false,
		"sign each node.yaml; a node then needs its pin to start",
	)
	f.BoolVar(&opts.PlainHTTP, "plain-http", false, "serve HTTP in clear, behind a front end or for a trial")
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

		if opts.Nodes, err = province.LayOutNodes(hosts, basePort, nodeCount); err != nil {
			return err
		}

		if err := province.SetListenAddresses(opts.Nodes, listenAddrs); err != nil {
			return err
		}

		opts.Code = trust.Province(args[0])
		for _, connection := range tlcpConnections {
			opts.TLCPConnections = append(opts.TLCPConnections, province.Connection(connection))
		}

		if opts.SubjectKeys, err = oldNode.loadSubjectKeys(); err != nil {
			return err
		}

		protector, err := cli.ReadProtectorForNewKeys(c)
		if err != nil {
			return err
		}

		cli.PrintDir(c, *dir)
		p, err := province.Create(*dir, protector, opts)
		if err != nil {
			return cli.AsUsageError(err, trust.UnknownProvince)
		}

		return cli.Emit(c, provinceInitOutput{*dir, p.Code, p.NameZH, p.RequestDigest, p.Nodes}, func(w i18n.Printer) {
			printProvince(w, p)
		})
	})
}

var errInvalidNodeCount = errors.New("--nodes: want 1 to 9 (3 or 5 survive a loss)")

func printProvince(w i18n.Printer, p *province.Province) {
	pathOf := func(name string) string { return filepath.Join(p.Dir(), name) }
	w.Printf("%s %s, request digest\n  %s\n", p.Code, p.NameZH, p.RequestDigest)
	for _, n := range p.Nodes {
		w.Printf("node %s at %s, peer\n  %s\n", n.ID, p.URL(n), n.Peer)
	}

	w.Printf(
		"%s has the operator's token. Back this directory up without the profiles: only its keys open the nodes' data, backups and audit logs.\n",
		pathOf(profile.FileName),
	)
	w.Printf("Production needs PostgreSQL for the records of use: set records.postgres in %s.\n",
		pathOf(province.SettingsFile))
	w.Printf(
		"Send %s to the national coordinator. With the file that comes back, run `hutong province join national.json`.\n",
		pathOf(province.RequestFile),
	)
}
