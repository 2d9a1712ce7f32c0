package province

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/phrase"
)

type mirrorEntry struct {
	Name        string `json:"name"`
	Region      string `json:"region"`
	Address     string `json:"address,omitzero"`
	SubjectKeys bool   `json:"subjectKeys"`
	// Only when it is admitted.
	Token   string `json:"token,omitzero"`
	Command string `json:"command,omitzero"`
}

func mirrorEntryOf(p access.Principal) mirrorEntry {
	return mirrorEntry{Name: p.Name, Region: p.Region, Address: p.Address, SubjectKeys: p.SubjectKeys}
}

// mirrorFlags adds the flags that describe a mirror. The returned function copies those that the user gave.
func mirrorFlags(c *cobra.Command) func(*access.Principal) {
	region := c.Flags().String("region", "", "GB/T 2260 code of the mirror's city, such as 320500")
	address := c.Flags().String("address", "", "the mirror's address for the address list; without it, clients do not discover the mirror")
	keys := c.Flags().Bool("subject-keys", false, "let it hold the subject keys of all provinces, which OFD and PDF files need; a thief could then test identifiers against the status logs")
	return func(p *access.Principal) {
		if c.Flags().Changed("region") {
			p.Region = *region
		}
		if c.Flags().Changed("address") {
			p.Address = *address
		}
		if c.Flags().Changed("subject-keys") {
			p.SubjectKeys = *keys
		}
	}
}

func provinceMirrorAdd() *cobra.Command {
	c := cli.Command("add --dir DIR --region CODE [--address URL] [--subject-keys] NAME", cobra.ExactArgs(1),
		"Admit a mirror; print its token once, and the command that starts it")
	describe := mirrorFlags(c)
	cli.Require(c, "region")
	return cli.ProvinceDir.With(cli.SignsFiles(c), func(p *province.Province, args []string) error {
		if p.Pin.IsZero() {
			return province.ErrNoNational
		}
		who := access.Principal{Name: args[0]}
		describe(&who)
		token, err := access.AddMirrorToken(p.TokensFile(), who)
		if err != nil {
			return err
		}
		out := mirrorEntryOf(who)
		out.Token, out.Command = token, mirrorCommand(p, who)
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("%s\n", token)
			cli.Stderr(c).Printf("Copy %s to every node. Save the token as %s.token on the mirror's machine, and run there:\n  %s\n", p.TokensFile(), who.Name, out.Command)
			if who.Address != "" {
				cli.Stderr(c).Printf("That command serves only %s. To serve %s, add --listen; for HTTPS or TLCP, use --config.\n", config.MirrorListen, who.Address)
			}
			if slices.ContainsFunc(p.Nodes, func(n province.Node) bool { return !config.ValidHome(n.URL()) }) {
				cli.Stderr(c).Printf("The nodes need api.tls for this, and their api.allow must admit the mirror and its offices.\n")
			}
		})
	})
}

// mirrorCommand returns the command line of a mirror that follows the province's nodes and has them as its home.
func mirrorCommand(p *province.Province, who access.Principal) string {
	line := fmt.Sprintf("hutong mirror --national %s --province %s --region %s --token-file %s.token", p.Pin, p.Code, who.Region, who.Name)
	for _, n := range p.Nodes {
		address := n.URL()
		if !config.ValidHome(address) {
			address = strings.Replace(address, "http:", "https:", 1)
		}
		line += fmt.Sprintf(" --upstream %[1]s --home %[1]s", address)
	}
	return line
}

func provinceMirrorChange() *cobra.Command {
	c := cli.Command("change --dir DIR [--region CODE] [--address URL] [--subject-keys=false] NAME", cobra.ExactArgs(1),
		"Change a mirror's region, address or subject keys; it keeps its token")
	describe := mirrorFlags(c)
	c.MarkFlagsOneRequired("region", "address", "subject-keys")
	return cli.ProvinceDir.With(cli.SignsFiles(c), func(p *province.Province, args []string) error {
		who, err := access.ChangeMirror(p.TokensFile(), args[0], describe)
		if err != nil {
			return err
		}
		return cli.Emitf(c, mirrorEntryOf(who), "changed mirror %s; copy %s to every node\n", who.Name, p.TokensFile())
	})
}

func provinceMirrorList() *cobra.Command {
	c := cli.Command("list --dir DIR", cobra.NoArgs, "List the admitted mirrors")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		all, err := access.List(p.TokensFile())
		if err != nil {
			return err
		}
		entries := []mirrorEntry{}
		var t cli.Table
		t.Header("mirror", "region", "subject keys", "address")
		for _, who := range access.MirrorsOf(all) {
			keys := phrase.New("no")
			if who.SubjectKeys {
				keys = phrase.New("yes")
			}
			entries = append(entries, mirrorEntryOf(who))
			t.Row(who.Name, who.Region, keys, who.Address)
		}
		return cli.Emit(c, map[string][]mirrorEntry{"mirrors": entries}, t.Print)
	})
}

func provinceMirrorRemove() *cobra.Command {
	c := cli.Command("remove --dir DIR NAME", cobra.ExactArgs(1), "Remove a mirror; its token stops working, and it deletes its subject keys")
	return cli.ProvinceDir.With(cli.SignsFiles(c), func(p *province.Province, args []string) error {
		if err := access.RemoveMirror(p.TokensFile(), args[0]); err != nil {
			return err
		}
		return cli.Emitf(c, map[string]string{"removed": args[0]}, "removed mirror %s; copy %s to every node\n", args[0], p.TokensFile())
	})
}
