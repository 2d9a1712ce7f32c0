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

func (a *app) statusKeyList() *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use: "list --dir DIR", Short: "Show the status keys of the draft and which positions of the status log each counts at", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return changing(dir, province.Load, func(p *province.Province) error {
				var out statusKeysOutput
				for _, k := range p.Draft.StatusKeys() {
					out.Keys = append(out.Keys, statusKeyOutputOf(&k))
				}
				return a.emit(out, func(w io.Writer) {
					for _, k := range out.Keys {
						until := "open"
						if k.Until != nil {
							until = fmt.Sprintf("until %d", *k.Until)
						}
						fmt.Fprintf(w, "%s  from %d, %s  %s\n", k.ID.Short(), k.From, until, k.whose())
					}
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	return require(c, "dir")
}

// statusKeyClose stops a stolen status key, or ends one that was replaced.
func (a *app) statusKeyClose() *cobra.Command {
	var dir, id, node string
	var until uint64
	c := &cobra.Command{
		Use: "close --dir DIR --id KEYID (--until POSITION | --node URL)", Args: cobra.NoArgs,
		Short: "End a status key of an authority or of the operator in the draft, from a position of the status log on",
		RunE: func(c *cobra.Command, _ []string) error {
			return changing(dir, province.Load, func(p *province.Province) error {
				if node != "" {
					var err error
					if until, err = nextPosition(c.Context(), node, p.Code); err != nil {
						return err
					}
				}
				k, err := p.CloseStatusKey(id, until, a.now())
				if err != nil {
					return err
				}
				out := statusKeyOutputOf(k)
				return a.emit(out, func(w io.Writer) {
					fmt.Fprintf(w, "status key %s of %s counts below position %d of the status log alone, in the draft\n", out.ID.Short(), out.whose(), *out.Until)
					fmt.Fprintln(w, "Sign the list and publish it to put this into force. What the key signed from there on is undone then: genuine changes")
					fmt.Fprintln(w, "among it have to be stated again, under another key.")
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringVar(&id, "id", "", "id of the key, or its first 8 digits or more")
	c.Flags().Uint64Var(&until, "until", 0, "the first position at which it counts no longer, such as that of the thief's first batch")
	c.Flags().StringVar(&node, "node", "", "address of a node of the own cluster: what stands in its log now stays, and nothing after it counts")
	c.MarkFlagsOneRequired("until", "node")
	c.MarkFlagsMutuallyExclusive("until", "node")
	return require(c, "dir", "id")
}

// nextPosition returns the position that the next batch gets in a province's status log, by a node of its cluster.
func nextPosition(ctx context.Context, node string, code trust.Province) (uint64, error) {
	state, err := askOne(ctx, node)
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
func (a *app) statusKeyAdd() *cobra.Command {
	var dir string
	var operator bool
	c := &cobra.Command{
		Use: "add --dir DIR (ISSUER.json | --operator)", Args: cobra.MaximumNArgs(1),
		Short: "List an authority's next status key in the draft, or make the operator's",
		RunE: func(_ *cobra.Command, args []string) error {
			if operator == (len(args) == 1) {
				return errors.New("status-key add: name an authority's request, or say --operator")
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				k, err := a.addStatusKey(p, args)
				if err != nil {
					return err
				}
				out := statusKeyOutputOf(k)
				return a.emit(out, func(w io.Writer) { printStatusKeyAdded(w, out) })
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().BoolVar(&operator, "operator", false, "make a key with which the cluster signs for authorities that cannot")
	return require(c, "dir")
}

// addStatusKey adds that of the request that is named, else the operator's.
func (a *app) addStatusKey(p *province.Province, requests []string) (*province.StatusKey, error) {
	if len(requests) == 1 {
		request, err := keydir.Read(requests[0])
		if err != nil {
			return nil, err
		}
		return p.AddStatusKey(request, a.now())
	}
	passphrase, err := a.passphrase()
	if err != nil {
		return nil, err
	}
	return p.AddOperatorKey(passphrase, a.now())
}

func printStatusKeyAdded(w io.Writer, out statusKeyOutput) {
	fmt.Fprintf(w, "status key %s of %s is in the draft beside those before\n", out.ID.Short(), out.whose())
	fmt.Fprintln(w, "Sign the list and publish it to put this into force.")
	if out.File != "" {
		fmt.Fprintf(w, "Then name %s as keys.operator of every node, in the place of the one before, and restart them one by one.\n", out.File)
	}
	fmt.Fprintln(w, "When nobody signs with the key before any more, end it with `hutong province status-key close`; after a theft at once.")
}
