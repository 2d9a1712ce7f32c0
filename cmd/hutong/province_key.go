package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

type keyChangeOutput struct {
	Role    national.Role `json:"role"`
	ID      trust.KeyID   `json:"id"`
	File    string        `json:"file,omitzero"` // of a new key
	Request trust.Digest  `json:"request"`       // digest of the new request
}

// keyAdd makes a further key, which stands beside the old ones until these are dropped.
func (a *app) keyAdd() *cobra.Command {
	return a.keyChange("add --dir DIR --role list|head", "Make one more list key or head key, and the request that names it beside the others", true)
}

func (a *app) keyDrop() *cobra.Command {
	return a.keyChange("drop --dir DIR --role list|head --id KEYID", "Make the request without a key, once a newer one has signed; its file stays", false)
}

func (a *app) keyChange(use, short string, add bool) *cobra.Command {
	var dir, role string
	change := province.KeyChange{Add: add}
	c := &cobra.Command{
		Use: use, Short: short, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if err := oneOf("role", role, string(national.RoleList), string(national.RoleHead)); err != nil {
				return err
			}
			change.Role = national.Role(role)
			passphrase, err := a.passphrase()
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				done, err := p.ChangeKeys(change, passphrase)
				if err != nil {
					return err
				}
				out := keyChangeOutput{change.Role, done.ID, done.File, done.Digest}
				return a.emit(out, func(w io.Writer) {
					if add {
						fmt.Fprintf(w, "%s key %s in %s\n", out.Role, out.ID.Short(), out.File)
					} else {
						fmt.Fprintf(w, "%s key %s is gone from the request\n", out.Role, out.ID.Short())
					}
					fmt.Fprintf(w, "request digest\n  %s\n", out.Request)
					fmt.Fprintf(w, "Send %s to the national coordinator; the change holds once a national list has it.\n", done.Request)
					fmt.Fprintln(w, "When that list is published, take it in with `hutong province nodes`.")
					if add && change.Role == national.RoleHead {
						fmt.Fprintf(w, "Name %s under keys.head of every node before that, and restart them one by one.\n", out.File)
					}
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringVar(&role, "role", "", "list or head")
	c.Flags().IntVar(&change.ListThreshold, "list-threshold", 0, "how many list keys must sign from then on (default: as it is)")
	require(c, "dir", "role")
	if !add {
		c.Flags().StringVar(&change.Drop, "id", "", "id of the key, or its first 8 digits or more")
		c.Flags().BoolVar(&change.Stolen, "stolen", false, "the published trust list is to count no longer, once the coordinator has the request")
		require(c, "id")
	}
	return c
}
