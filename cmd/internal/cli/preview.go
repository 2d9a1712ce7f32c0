package cli

import (
	"bufio"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

// PrintPreview shows a signer what the next list changes.
func PrintPreview(w i18n.Printer, p *signing.Preview) {
	title := phrase.New("%s, valid until %s:", p.Title, p.NextUpdate)
	if p.Summary == nil {
		PrintChanges(w, title, p.Changes)
	} else {
		w.Printf("%s\n", title)
	}

	dangerous := 0
	shortened := false
	for _, s := range p.Summary {
		if s.DangerousCount > 0 {
			Hanging(w, 0, "! %s", s.Heading)
		} else {
			w.Printf("%s\n", s.Heading)
		}

		for _, line := range s.Lines {
			Hanging(w, 2, "%s", line)
		}

		dangerous = dangerous + s.DangerousCount
		shortened = shortened || s.Shortened
	}

	for _, line := range p.Warnings {
		Hanging(w, 0, "! %s", line)
	}

	if shortened {
		w.Printf("--all shows every change and every new certificate.\n")
	}

	if p.Summary != nil {
		w.Printf("Dangerous changes: %d\n", dangerous)
	}
}

// page prints a preview. If a person at a terminal will be asked to sign, it stops after each
// screen, so that nothing scrolls past unseen.
func (f *SignFlags) page(c *cobra.Command, print func(i18n.Printer)) error {
	w := PreviewWriter(c)
	height := 0
	if in, ok := c.InOrStdin().(*os.File); ok && !f.yes && term.IsTerminal(int(in.Fd())) {
		if out, ok := w.Out.(*os.File); ok {
			_, height, _ = term.GetSize(int(out.Fd())) // 0 unless it is a terminal
		}
	}

	var text strings.Builder
	print(w.NewPrinter(&text))
	return inScreens(c, w, text.String(), height)
}

// inScreens prints text, and waits for Enter between screens of height lines. It does not wait if
// they are too small for that.
func inScreens(c *cobra.Command, w i18n.Printer, text string, height int) error {
	lines := slices.Collect(strings.Lines(text))
	keys := bufio.NewReader(c.InOrStdin())
	for room := height - 2; room > 0 && len(lines) > room; { // the questions need two lines
		w.Printf("%s", strings.Join(lines[:room], ""))
		lines = lines[room:]
		w.Printf("%d more lines; press Enter", len(lines))
		if _, err := Interruptible(c.Context(), func() (string, error) { return keys.ReadString('\n') }); err != nil {
			return err
		}
	}

	w.Printf("%s", strings.Join(lines, ""))
	return nil
}
