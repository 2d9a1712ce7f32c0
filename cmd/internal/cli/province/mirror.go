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
	Name        string         `json:"name"`
	Region      string         `json:"region"`
	Address     string         `json:"address,omitzero"`
	SubjectKeys bool           `json:"subjectKeys"`
	Bundles     writtenBundles `json:"bundles"`
}

// mirrorFlags are the flags that describe a mirror.
type mirrorFlags struct {
	isMirror, allowSubjectKeys bool
	region                     string
}

func addMirrorFlags(c *cobra.Command) *mirrorFlags {
	opts := new(mirrorFlags)
	c.Flags().
		BoolVar(&opts.isMirror, "mirror", false, "admit or change a mirror, which holds none of the province's keys")
	c.Flags().StringVar(&opts.region, "region", "",
		"GB/T 2260 code of the mirror's city, such as 320500 (default: the province's)")
	c.Flags().BoolVar(&opts.allowSubjectKeys, "subject-keys", false,
		"give the mirror all provinces' subject keys, needed for OFD and PDF files; anyone who steals them could test identifiers against the status logs")
	return opts
}

// addOrUpdate admits or changes the mirror named in args. Settings that the user does not specify
// stay unchanged.
func (f *mirrorFlags) addOrUpdate(
	c *cobra.Command,
	p *province.Province,
	protector keyfile.Protector,
	args []string,
) error {
	mirror, err := p.Mirror(args[0])
	if err != nil {
		return err
	}

	isNew := mirror.Name == ""
	if c.Flags().Changed("subject-keys") {
		mirror.SubjectKeys = f.allowSubjectKeys
	} else if stdin, ok := c.InOrStdin().(*os.File); ok && isNew && term.IsTerminal(int(stdin.Fd())) {
		cli.Stderr(c).Printf("To judge OFD and PDF files, a mirror needs the subject keys of all provinces. An attacker who compromises the mirror could then test identifiers against the status logs.\n")
		mirror.SubjectKeys = cli.Confirm(c, false, "Give the mirror the subject keys?") == nil
	}

	mirror.Name = args[0]
	if len(args) > 1 {
		mirror.Address = args[1]
	}

	if c.Flags().Changed("region") {
		mirror.Region = f.region
	}

	if err := c.Context().Err(); err != nil { // an interrupted prompt is not a "no"
		return err
	}

	if mirror, err = p.PutMirror(mirror, protector); err != nil {
		return err
	}

	newBundles, err := writeOutdatedBundles(c, p, protector)
	if err != nil {
		return err
	}

	return cli.Emit(
		c,
		mirrorOutput{mirror.Name, mirror.Region, mirror.Address, mirror.SubjectKeys, newBundles},
		func(w i18n.Printer) {
			w.Printf("mirror %s is in the draft; the nodes will admit it after you run `hutong province publish`\n",
				mirror.Name)
			if !mirror.SubjectKeys {
				w.Printf("The mirror will not receive the subject keys, which are needed for OFD and PDF files; to change this, run the command again with --subject-keys.\n")
			}

			newBundles.print(w)
		},
	)
}

// removeMirror removes a mirror from the draft, and removes its token on the nodes.
func removeMirror(c *cobra.Command, p *province.Province, name string, changeMembership membershipRunner) error {
	if err := p.RemoveMirror(name); err != nil {
		return err
	}

	out := nodeChangeOutput{Node: name}
	removalErr := changeMembership(p.Code, func(m *membershipClient) error { return m.removeMirrorAccess(name) })
	if err := out.recordClusterResult(removalErr); err != nil {
		return err
	}

	return out.emit(c, func(w i18n.Printer) {
		w.Printf("mirror %s has been removed\n", name)
		out.printRemainingStep(w, "hutong province access remove "+name)
		w.Printf("Run `hutong province publish` to remove it from the signed settings.\n")
	})
}
