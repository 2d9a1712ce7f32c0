package cli

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/phrase"
)

// SignFlags are the flags of every command that signs with an offline key.
type SignFlags struct {
	KeyFile        string
	assumeYes      bool
	LifetimeDays   int  // lists only
	ShowAllChanges bool // show every change instead of a summary
}

// AddSignFlags adds --key and --yes, and --days for a list.
func AddSignFlags(c *cobra.Command, isList bool) *SignFlags {
	f := new(SignFlags)
	c.Flags().StringVar(&f.KeyFile, "key", "", "file with the signing key")
	c.Flags().BoolVar(&f.assumeYes, "yes", false, "sign without asking for confirmation")
	if isList {
		c.Flags().
			IntVar(&f.LifetimeDays, "days", signing.DefaultLifetimeDays, "number of days for which the list is valid")
	}

	return f
}

// ReadProtectorAndConfirm reads the protector of the keys, and asks the signer to confirm what has
// been shown.
func (f *SignFlags) ReadProtectorAndConfirm(c *cobra.Command) (keyfile.Protector, error) {
	protector, err := ReadProtector(c)
	if err != nil {
		return protector, err
	}

	return protector, f.Confirm(c)
}

// ShowPreviews prints the previews of the lists that are to be signed.
func (f *SignFlags) ShowPreviews(c *cobra.Command, previews ...*signing.Preview) error {
	return f.printPaged(c, func(w i18n.Printer) {
		for _, p := range previews {
			PrintPreview(w, p)
		}
	})
}

// Confirm asks the signer to confirm what has been shown.
func (f *SignFlags) Confirm(c *cobra.Command) error { return Confirm(c, f.assumeYes, "Sign this?") }

// PrintSigningProgress prints the count of signatures, and nextStep once there are enough.
func PrintSigningProgress(w i18n.Printer, progress *signing.Progress, nextStep phrase.Text) {
	if progress.Again {
		w.Printf("this key has already signed; its signature counts only once\n")
	}

	w.Printf("%d of %d signatures\n", progress.Signatures, progress.Threshold)
	if progress.BeforeThreshold > 0 {
		w.Printf("%d of %d signatures from the previous list's keys\n", progress.Before, progress.BeforeThreshold)
	}

	w.Printf("digest %s\n", progress.Digest)
	if progress.Complete {
		w.Printf("complete: %s\n", nextStep)
	}
}

// PrintChanges prints the changes to a list under a heading.
func PrintChanges(w i18n.Printer, heading phrase.Text, changes []phrase.Text) {
	w.Printf("%s\n", heading)
	if len(changes) == 0 {
		w.Printf("  only the dates change\n")
	}

	for _, line := range changes {
		PrintHangingIndent(w, 2, "%s", line)
	}
}
