package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust"
)

type statusKeyOutput struct {
	ID     trust.KeyID `json:"id"`
	Anchor string      `json:"anchor,omitzero"` // absent: the operator's
	File   string      `json:"file,omitzero"`   // of a new key of the operator
	From   uint64      `json:"from"`
	Until  *uint64     `json:"until,omitzero"`
}

func (o *statusKeyOutput) whose() string {
	if o.Anchor == "" {
		return "the operator"
	}
	return "anchor " + o.Anchor
}

func statusKeyOutputOf(k *province.StatusKey) statusKeyOutput {
	return statusKeyOutput{k.Key.ID(), k.Anchor, k.File, k.From, k.Until}
}

type statusKeysOutput struct {
	Keys []statusKeyOutput `json:"keys"`
}

func provinceStatusKeyList() *cobra.Command {
	c := command("list --dir DIR", cobra.NoArgs, "Show the status keys of the draft and which positions of the status log each counts at")
	return provinceDir.with(c, func(p *province.Province, _ []string) error {
		var out statusKeysOutput
		for _, k := range p.List.Draft.StatusKeys() {
			out.Keys = append(out.Keys, statusKeyOutputOf(&k))
		}
		return emit(c, out, func(w io.Writer) {
			for _, k := range out.Keys {
				until := "open"
				if k.Until != nil {
					until = fmt.Sprintf("until %d", *k.Until)
				}
				fmt.Fprintf(w, "%s  from %d, %s  %s\n", k.ID.Short(), k.From, until, k.whose())
			}
		})
	})
}

// statusKeyClose stops a stolen status key, or ends one that was replaced.
func provinceStatusKeyClose() *cobra.Command {
	var id, node string
	var until uint64
	c := command("close --dir DIR --id KEYID (--until POSITION | --node URL)", cobra.NoArgs,
		"End a status key of an authority or of the operator in the draft, from a position of the status log on")
	c.Flags().StringVar(&id, "id", "", "id of the key, or its first 8 digits or more")
	c.Flags().Uint64Var(&until, "until", 0, "the first position at which it counts no longer, such as that of the thief's first batch")
	c.Flags().StringVar(&node, "node", "", "address of a node of the own cluster: what stands in its log now stays, and nothing after it counts")
	exactlyOne(c, "until", "node")
	require(c, "id")
	return provinceDir.with(c, func(p *province.Province, _ []string) error {
		if node != "" {
			var err error
			if until, err = nextPosition(c.Context(), node, p.Code); err != nil {
				return err
			}
		}
		k, err := p.List.CloseStatusKey(id, until, now())
		if err != nil {
			return err
		}
		out := statusKeyOutputOf(k)
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "status key %s of %s counts below position %d of the status log alone, in the draft\n", out.ID.Short(), out.whose(), *out.Until)
			fmt.Fprintln(w, "Sign the list and publish it to put this into force. What the key signed from there on is undone then: genuine changes")
			fmt.Fprintln(w, "among it have to be stated again, under another key.")
		})
	})
}

// nextPosition returns the position that the next batch gets in a province's status log, by a node of its cluster.
func nextPosition(ctx context.Context, node string, code trust.Province) (uint64, error) {
	state, err := nodeState(ctx, node)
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

// statusKeyAdd lists one more status key, which stands beside the old ones until these are closed.
func provinceStatusKeyAdd() *cobra.Command {
	var operator bool
	c := command("add --dir DIR (ISSUER.json | --operator)", cobra.MaximumNArgs(1),
		"List an authority's next status key in the draft, or make the operator's")
	c.Flags().BoolVar(&operator, "operator", false, "make a key with which the cluster signs for authorities that cannot")
	return provinceDir.with(c, func(p *province.Province, args []string) error {
		if operator == (len(args) == 1) {
			return errors.New("status-key add: name an authority's request, or say --operator")
		}
		k, err := addStatusKey(c, p, args)
		if err != nil {
			return err
		}
		out := statusKeyOutputOf(k)
		return emit(c, out, func(w io.Writer) { printStatusKeyAdded(w, out) })
	})
}

// addStatusKey adds that of the request that is named, else the operator's.
func addStatusKey(c *cobra.Command, p *province.Province, requests []string) (*province.StatusKey, error) {
	if len(requests) == 1 {
		request, err := keydir.Read(requests[0])
		if err != nil {
			return nil, err
		}
		return p.List.AddStatusKey(request, now())
	}
	passphrase, err := readPassphrase(c)
	if err != nil {
		return nil, err
	}
	return p.AddOperatorKey(passphrase, now())
}

func printStatusKeyAdded(w io.Writer, out statusKeyOutput) {
	fmt.Fprintf(w, "status key %s of %s is in the draft beside those before\n", out.ID.Short(), out.whose())
	fmt.Fprintln(w, "Sign the list and publish it to put this into force.")
	if out.File != "" {
		fmt.Fprintf(w, "Then name %s as keys.operator of every node, in the place of the one before, and restart them one by one.\n", out.File)
	}
	fmt.Fprintln(w, "When nobody signs with the key before any more, end it with `hutong province status-key close`; after a theft at once.")
}
