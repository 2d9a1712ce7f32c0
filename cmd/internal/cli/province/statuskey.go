package province

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

type statusKeyOutput struct {
	ID     trust.KeyID `json:"id"`
	Anchor string      `json:"anchor,omitzero"` // absent: the operator's
	File   string      `json:"file,omitzero"`   // of a new key of the operator
	From   uint64      `json:"from"`
	Until  *uint64     `json:"until,omitzero"`
}

func (o *statusKeyOutput) owner() phrase.Text {
	if o.Anchor == "" {
		return phrase.New("the operator")
	}
	return phrase.New("anchor %s", o.Anchor)
}

func statusKeyOutputOf(k *province.StatusKey) statusKeyOutput {
	return statusKeyOutput{k.Key.ID(), k.Anchor, k.File, k.From, k.Until}
}

type statusKeysOutput struct {
	Keys []statusKeyOutput `json:"keys"`
}

func provinceStatusKeyList() *cobra.Command {
	c := cli.Command("list --dir DIR", cobra.NoArgs, "Show the draft's status keys and the log positions for which each is valid")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		var out statusKeysOutput
		for _, k := range p.List.Draft.StatusKeys() {
			out.Keys = append(out.Keys, statusKeyOutputOf(&k))
		}
		return cli.Emit(c, out, func(w words.Printer) {
			for _, k := range out.Keys {
				until := phrase.New("open")
				if k.Until != nil {
					until = phrase.New("until %d", *k.Until)
				}
				w.Printf("%s  from %d, %s  %s\n", k.ID.Short(), k.From, until, k.owner())
			}
		})
	})
}

func provinceStatusKeyClose() *cobra.Command {
	var id, node string
	var until uint64
	c := cli.Command("close --dir DIR --id KEYID (--until POSITION | --node URL)", cobra.NoArgs,
		"Close a stolen or replaced status key in the draft, from a log position on")
	c.Flags().StringVar(&id, "id", "", "id of the key, or a prefix of at least 8 digits")
	c.Flags().Uint64Var(&until, "until", 0, "the first position at which the key is invalid, such as that of the thief's first batch")
	nodeclient.Flag(c.Flags(), &node, "address of a node of the province; close the key at the current end of its log")
	cli.ExactlyOne(c, "until", "node")
	cli.Require(c, "id")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		if node != "" {
			var err error
			if until, err = nextPosition(c.Context(), node, p.Code); err != nil {
				return err
			}
		}
		k, err := p.List.CloseStatusKey(id, until, cli.Now())
		if err != nil {
			return err
		}
		out := statusKeyOutputOf(k)
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("status key %s of %s counts only below position %d of the status log, in the draft\n", out.ID.Short(), out.owner(), *out.Until)
			w.Printf("Sign the list and publish it to put this into force. That reverts all changes that the key signed from that position on.\n")
			w.Printf("Credentials that they revoked or suspended are then in doubt. Their authority settles them with `hutong issuer show --doubts` and another key.\n")
		})
	})
}

// nextPosition asks a node of the province for the next position in its status log.
func nextPosition(ctx context.Context, node string, code trust.Province) (uint64, error) {
	state, err := cli.NodeState(ctx, node)
	if err != nil {
		return 0, err
	}
	for _, p := range state.Provinces {
		if p.Province == code && p.Local {
			return p.Log.Next, nil
		}
	}
	return 0, fmt.Errorf("asking %s for the log's next position: it is a node of %s and does not keep the log of %s", node, state.Province, code)
}

func provinceStatusKeyAdd() *cobra.Command {
	var operator bool
	c := cli.Command("add --dir DIR (ISSUER.json [--digest DIGEST] | --operator)", cobra.MaximumNArgs(1),
		"Add an authority's next status key to the draft, or generate the operator's")
	c.Flags().BoolVar(&operator, "operator", false, "generate a key with which the cluster signs for authorities that cannot")
	digest := c.Flags().String("digest", "", "the request's digest as the authority confirms it, if the anchor's key did not sign the request")
	c.MarkFlagsMutuallyExclusive("operator", "digest")
	return cli.ProvinceDir.With(c, func(p *province.Province, args []string) error {
		if operator == (len(args) == 1) {
			return errors.New("status-key add: pass either an authority's request or --operator")
		}
		k, err := addStatusKey(c, p, args, *digest)
		if err != nil {
			return err
		}
		out := statusKeyOutputOf(k)
		return cli.Emit(c, out, func(w words.Printer) { printStatusKeyAdded(w, out) })
	})
}

// addStatusKey adds the key in the request file or, without one, a new operator key.
func addStatusKey(c *cobra.Command, p *province.Province, requests []string, digest string) (*province.StatusKey, error) {
	if len(requests) == 1 {
		request, err := keydir.Read(requests[0])
		if err != nil {
			return nil, err
		}
		return p.List.AddStatusKey(request, digest, cli.Now())
	}
	guard, err := cli.ReadGuard(c)
	if err != nil {
		return nil, err
	}
	return p.AddOperatorKey(guard, cli.Now())
}

func printStatusKeyAdded(w words.Printer, out statusKeyOutput) {
	w.Printf("status key %s of %s is added to the draft\n", out.ID.Short(), out.owner())
	w.Printf("Sign the list and publish it to put this into force.\n")
	if out.File != "" {
		w.Printf("Then set %s as keys.operator of every node and restart the nodes one by one.\n", out.File)
	}
	w.Printf("Close the old key with `hutong province status-key close` once it is unused, or immediately after a theft.\n")
}
