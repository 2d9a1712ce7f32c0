package province

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

func provinceTLCP() *cobra.Command {
	return cli.Group("tlcp", "TLCP (GB/T 38636) and its certificate pairs", provinceTLCPEnable(), provinceTLCPDisable(), provinceTLCPIssue(),
		provinceTLCPRequest(), provinceTLCPRevoke())
}

func provinceTLCPEnable() *cobra.Command {
	c := cli.Command("enable --dir DIR", cobra.NoArgs, "Issue the nodes' certificate pairs and make their ports speak only TLCP")
	wires := c.Flags().StringSlice("wires", []string{"cluster", "federation", "api"}, "the connections to switch")
	hosts := c.Flags().StringSlice("host", nil, "further name or IP address of the HTTP interface, such as a load balancer's")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		written, err := p.Cluster.TLCP().Enable(wiresOf(*wires), *hosts, guard, time.Now())
		if err != nil {
			return err
		}
		return emitSwitched(c, written)
	})
}

func provinceTLCPDisable() *cobra.Command {
	c := cli.Command("disable --dir DIR --wires cluster,federation", cobra.NoArgs, "Return the cluster to TLS, or the federation to Noise alone")
	wires := c.Flags().StringSlice("wires", nil, "the connections to switch")
	cli.Require(c, "wires")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		written, err := p.Cluster.TLCP().Disable(wiresOf(*wires))
		if err != nil {
			return err
		}
		return emitSwitched(c, written)
	})
}

func wiresOf(names []string) (wires []province.Wire) {
	for _, name := range names {
		wires = append(wires, province.Wire(name))
	}
	return wires
}

func emitSwitched(c *cobra.Command, written []string) error {
	return cli.Emit(c, renewOutput{written}, func(w words.Printer) {
		for _, file := range written {
			w.Printf("wrote %s\n", file)
		}
		w.Printf("Pack and restart the nodes as docs/secure/tlcp.md describes. Both ends of a connection must switch.\n")
	})
}

func provinceTLCPIssue() *cobra.Command {
	c := cli.Command("issue --dir DIR --name NAME --out PAIR.pem", cobra.NoArgs, "Issue or renew the certificate pair of a client, or of a server such as the licence store")
	name := c.Flags().String("name", "", "common name of the pair")
	hosts := c.Flags().StringSlice("host", nil, "name or IP address of a server; without it the pair is for a client")
	out := c.Flags().String("out", "", "file of the pair; its two keys are stored beside it")
	owner := c.Flags().String("owner-passphrase-file", "", "file with the passphrase for the pair's keys (default: protect them like the province's keys)")
	request := c.Flags().String("request", "", "certify the keys in this request, and create none")
	cli.Require(c, "name", "out")
	c.MarkFlagsMutuallyExclusive("request", "owner-passphrase-file")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		want := province.Pair{File: *out, Name: *name, Hosts: *hosts, Guard: guard}
		if *request != "" {
			return issueOnRequest(c, p.Cluster.TLCP(), want, *request, guard)
		}
		if *owner != "" {
			passphrase, err := keyfile.Passphrase(*owner)
			if err != nil {
				return err
			}
			want.Guard = keyfile.Under(string(passphrase))
		}
		pair, err := p.Cluster.TLCP().Issue(want, guard, time.Now())
		if err != nil {
			return err
		}
		return cli.Emit(c, renewOutput{[]string{pair.Certificate, pair.SignKey, pair.EncryptKey}}, func(w words.Printer) {
			w.Printf("the pair in %s has the keys %s and %s, and the CA %s\n", pair.Certificate, pair.SignKey, pair.EncryptKey, pair.CA)
		})
	})
}

func issueOnRequest(c *cobra.Command, t province.TLCP, want province.Pair, file string, guard keyfile.Guard) error {
	request, err := keydir.Parse(file, tlcpcert.ParseRequest)
	if err != nil {
		return err
	}
	want.Request = &request
	pair, err := t.Issue(want, guard, time.Now())
	if err != nil {
		return err
	}
	digest := request.Digest().String()
	return cli.Emitf(c, map[string]string{"certificate": pair.Certificate, "ca": pair.CA, "digest": digest},
		"Send %s and %s to the owner only if the request has this digest:\n  %s\n", pair.Certificate, pair.CA, digest)
}

func provinceTLCPRequest() *cobra.Command {
	c := cli.Command("request --name NAME --pair PAIR.pem", cobra.NoArgs, "Create the keys of a pair on their owner's machine, and a request for its certificates")
	name := cli.RequiredFlag(c, "name", "common name of the pair")
	file := cli.RequiredFlag(c, "pair", "where the pair will be; its keys and the request are written beside it")
	return cli.Does(c, func([]string) error {
		guard, err := cli.NewGuard(c)
		if err != nil {
			return err
		}
		path, request, err := province.RequestPair(*file, *name, guard)
		if err != nil {
			return err
		}
		digest := request.Digest().String()
		return cli.Emitf(c, map[string]string{"request": path, "digest": digest},
			"Send %s to the province's operator, and confirm its digest by another channel:\n  %s\n", path, digest)
	})
}

func provinceTLCPRevoke() *cobra.Command {
	c := cli.Command("revoke --dir DIR --name NAME", cobra.NoArgs, "Revoke the keys of a stolen client, server or removed node")
	name := c.Flags().String("name", "", "revoke all pairs that were issued under this name or node id")
	file := c.Flags().String("pair", "", "revoke the pair in this file")
	cli.ExactlyOne(c, "name", "pair")
	return cli.ProvinceDir.With(cli.SignsFiles(c), func(p *province.Province, _ []string) error {
		pairs, err := pairsToRevoke(p.Cluster.TLCP(), *name, *file)
		if err != nil {
			return err
		}
		r, err := p.Cluster.TLCP().Revoke(pairs)
		if err != nil {
			return err
		}
		return cli.Emit(c, r, func(w words.Printer) {
			for _, key := range r.Keys {
				w.Printf("revoked the key %s\n", key)
			}
			for _, name := range r.Removed {
				w.Printf("removed the log-in of %q from access.yaml\n", name)
			}
			w.Printf("Copy tlcp-ca.pem to every node, server and client. The nodes also need access.yaml, and their configuration if it is signed.\n")
		})
	})
}

func pairsToRevoke(t province.TLCP, name, file string) ([]*tlcp.Peer, error) {
	if file == "" {
		return t.Issued(name)
	}
	pair, err := tlcpcert.ReadPair(file)
	return []*tlcp.Peer{pair}, err
}
