package province

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type keyChangeOutput struct {
	Role    national.Role `json:"role"`
	ID      trust.KeyID   `json:"id"`
	File    string        `json:"file,omitzero"` // of a new key
	Request trust.Digest  `json:"request"`       // digest of the new request
}

func provinceKeyChange(use, short string, add bool) *cobra.Command {
	var role string
	change := province.KeyChange{Add: add}
	c := cli.Command(use, cobra.NoArgs, short)
	c.Flags().StringVar(&role, "role", "", "list or head")
	c.Flags().IntVar(&change.ListThreshold, "list-threshold", 0, "number of list keys that must sign from then on (default: unchanged)")
	cli.Require(c, "role")
	if !add {
		c.Flags().StringVar(&change.Drop, "id", "", "id of the key, or a prefix of at least 8 digits")
		c.Flags().BoolVar(&change.Stolen, "stolen", false, "drop the key even though that invalidates the published trust list")
		cli.Require(c, "id")
	}
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		var err error
		if change.Role, err = cli.OneOf(national.RoleList, national.RoleHead)(role); err != nil {
			return fmt.Errorf("--role %.20q: %w", role, err)
		}
		done, err := p.ChangeKeys(change, guard)
		if err != nil {
			return err
		}
		out := keyChangeOutput{change.Role, done.ID, done.File, done.Digest}
		return cli.Emit(c, out, func(w words.Printer) {
			if add {
				w.Printf("%s key %s in %s\n", phrase.Word(out.Role), out.ID.Short(), out.File)
			} else {
				w.Printf("%s key %s is dropped from the request\n", phrase.Word(out.Role), out.ID.Short())
			}
			w.Printf("request digest\n  %s\n", out.Request)
			w.Printf("Send %s to the national coordinator; the change takes effect with a new national list.\n", done.Request)
			w.Printf("When that list is published, import it with `hutong province nodes`.\n")
			if add && change.Role == national.RoleHead {
				w.Printf("Before that, add %s to keys.head of every node and restart the nodes one by one.\n", out.File)
			}
		})
	})
}

func provinceSubjectKeyAdd() *cobra.Command {
	c := cli.Command("add --dir DIR", cobra.NoArgs,
		"Generate the first or next subject key and make it current in the draft")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		out, err := p.AddSubjectKey(guard, cli.Now())
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("subject key %s in %s\n", out.Digest.Short(), out.File)
			w.Printf("Add it to keys.subject of every node, keep the earlier keys there, and restart the nodes one by one;\n")
			w.Printf("then sign and publish the trust list. Configurations written by `hutong province nodes` from now on name it.\n")
		})
	})
}

func provinceEncryptionKeyAdd() *cobra.Command {
	c := cli.Command("add --dir DIR", cobra.NoArgs, "Generate the first or next encryption key and put it in the draft")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		out, err := p.AddEncryptionKey(guard, cli.Now())
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("encryption key %s in %s\n", out.ID.Short(), out.File)
			for _, file := range out.Configs {
				w.Printf("changed keys.encryption in %s\n", file)
			}
			w.Printf("Copy the key and the configurations to the nodes and restart them one by one;\n")
			w.Printf("then sign and publish the trust list.\n")
		})
	})
}
