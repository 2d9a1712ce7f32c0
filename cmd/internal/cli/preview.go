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
func PrintPreview(w i18n.Printer, preview *signing.Preview) {
	title := phrase.New("%s, valid until %s:", preview.Title, preview.NextUpdate)
	if preview.Summary == nil {
		PrintChanges(w, title, preview.Changes)
	} else {
		w.Printf("%s\n", title)
	}

	dangerousCount := 0
	isShortened := false
	for _, section := range preview.Summary {
		if section.DangerousCount > 0 {
			PrintHangingIndent(w, 0, "! %s", section.Heading)
		} else {
			w.Printf("%s\n", section.Heading)
		}

		for _, line := range section.Lines {
			PrintHangingIndent(w, 2, "%s", line)
		}

		dangerousCount += section.DangerousCount
		isShortened = isShortened || section.IsShortened
	}

	for _, line := range preview.Warnings {
		PrintHangingIndent(w, 0, "! %s", line)
	}

	if isShortened {
		w.Printf("Pass --all to see every change and every new certificate.\n")
	}

	if preview.Summary != nil {
		w.Printf("Dangerous changes: %d\n", dangerousCount)
	}
}

// printPaged prints a preview. If a person at a terminal will be asked to sign, it stops after each
// screen, so that nothing scrolls past unseen.
func (f *SignFlags) printPaged(c *cobra.Command, print func(i18n.Printer)) error {
	w := PreviewPrinter(c)
	height := 0
	if stdin, ok := c.InOrStdin().(*os.File); ok && !f.assumeYes && term.IsTerminal(int(stdin.Fd())) {
		if out, ok := w.Out.(*os.File); ok {
			_, height, _ = term.GetSize(int(out.Fd())) // 0 unless it is a terminal
		}
	}

	var text strings.Builder
	print(w.NewPrinter(&text))
	return paginate(c, w, text.String(), height)
}

// paginate prints text, and waits for Enter between screens of height lines. It does not wait if
// the screen is too small for paging.
func paginate(c *cobra.Command, w i18n.Printer, text string, height int) error {
	lines := slices.Collect(strings.Lines(text))
	stdin := bufio.NewReader(c.InOrStdin())
	for pageSize := height - 2; pageSize > 0 && len(lines) > pageSize; { // the prompts need two lines
		w.Printf("%s", strings.Join(lines[:pageSize], ""))
		lines = lines[pageSize:]
		w.Printf("%d more lines; press Enter", len(lines))
		_, err := ReadInterruptibly(c.Context(), func() (string, error) { return stdin.ReadString('\n') })
		if err != nil {
			return err
		}
	}

	w.Printf("%s", strings.Join(lines, ""))
	return nil
}
