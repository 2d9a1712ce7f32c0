package province

import (
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

type mirrorOutput struct {
	Name        string  `json:"name"`
	Region      string  `json:"region"`
	Address     string  `json:"address,omitzero"`
	SubjectKeys bool    `json:"subjectKeys"`
	Bundles     bundles `json:"bundles"`
}

// mirrorOptions are the flags that describe a mirror.
type mirrorOptions struct {
	wanted, subjectKeys bool
	region              string
}

func mirrorFlags(c *cobra.Command) *mirrorOptions {
	o := new(mirrorOptions)
	c.Flags().BoolVar(&o.wanted, "mirror", false, "admit or change a mirror, which holds no key of the province")
	c.Flags().StringVar(
		&o.region,
		"region",
		"",
		"GB/T 2260 code of the mirror's city, such as 320500 (default: the province's)",
	)
	c.Flags().BoolVar(
		&o.subjectKeys,
		"subject-keys",
		false,
		"let it hold the subject keys of all provinces, which OFD and PDF files need; a thief could then test identifiers against the status logs",
	)
	return o
}

// put admits or changes the mirror that args name. What the user does not give stays as it is.
func (o *mirrorOptions) put(c *cobra.Command, p *province.Province, protector keyfile.Protector, args []string) error {
	who, err := p.Mirror(args[0])
	if err != nil {
		return err
	}

	isNew := who.Name == ""
	if c.Flags().Changed("subject-keys") {
		who.SubjectKeys = o.subjectKeys
	} else if in, ok := c.InOrStdin().(*os.File); ok && isNew && term.IsTerminal(int(in.Fd())) {
		cli.Stderr(c).Printf(
			"To judge OFD and PDF files, a mirror needs the subject keys of all provinces. Its thief could then test identifiers against the status logs.\n",
		)
		who.SubjectKeys = cli.Confirm(c, false, "Give the mirror the subject keys?") == nil
	}

	who.Name = args[0]
	if len(args) > 1 {
		who.Address = args[1]
	}

	if c.Flags().Changed("region") {
		who.Region = o.region
	}

	if err := c.Context().Err(); err != nil { // an interrupted question is not a "no"
		return err
	}

	if who, err = p.PutMirror(who, protector); err != nil {
		return err
	}

	written, err := pack(c, p, protector)
	if err != nil {
		return err
	}

	return cli.Emit(c, mirrorOutput{who.Name, who.Region, who.Address, who.SubjectKeys, written}, func(w i18n.Printer) {
		w.Printf("mirror %s is in the draft; the nodes admit it after `hutong province publish`\n", who.Name)
		if !who.SubjectKeys {
			w.Printf(
				"It gets no subject keys, which OFD and PDF files need; to change that, repeat the command with --subject-keys.\n",
			)
		}

		written.print(w)
	})
}

// removeMirror takes a mirror out of the draft, and its token away at the nodes.
func removeMirror(c *cobra.Command, p *province.Province, name string, inCluster clusterCall) error {
	if err := p.RemoveMirror(name); err != nil {
		return err
	}

	out := nodeOutput{Node: name}
	if err := out.recordCluster(inCluster(p.Code, func(m *members) error { return m.removeAccess(name) })); err != nil {
		return err
	}

	return out.emit(c, func(w i18n.Printer) {
		w.Printf("mirror %s is removed\n", name)
		out.printRemaining(w, "hutong province access remove "+name)
		w.Printf("Run `hutong province publish`, so that the signed settings no longer name it.\n")
	})
}
