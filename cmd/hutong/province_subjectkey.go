package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust"
)

type subjectKeyOutput struct {
	File    string       `json:"file"`
	Digest  trust.Digest `json:"digest"`
	Earlier int          `json:"earlier"`
}

// subjectKeyAdd makes the key under which credentials that have an identifier only get their subjects.
func (a *app) subjectKeyAdd() *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use: "add --dir DIR", Args: cobra.NoArgs,
		Short: "Make the subject key, or the next one; the draft of the trust list names it, and the ones before as earlier",
		RunE: func(*cobra.Command, []string) error {
			passphrase, err := a.passphrase()
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				made, err := p.AddSubjectKey(passphrase, a.now())
				if err != nil {
					return err
				}
				out := subjectKeyOutput(*made)
				return a.emit(out, func(w io.Writer) {
					fmt.Fprintf(w, "subject key %s in %s\n", out.Digest.Short(), out.File)
					fmt.Fprintf(w, "Name it under keys.subject of every node, beside those that stand there, and restart them one by one;\n")
					fmt.Fprintf(w, "then sign and publish the trust list. Configurations written by `hutong province nodes` from now on name it.\n")
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	return require(c, "dir")
}
