package cli

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/tools/licencestore/fontfiles"
	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
)

// FontFlag adds --font to a command that makes PDF copies.
func FontFlag(c *cobra.Command) *[]string {
	return c.Flags().StringArray("font", nil,
		"a .ttf, .otf or .ttc font file for PDF copies; may be repeated (default: a common Chinese font installed on this machine)")
}

// LoadFonts reads the files of FontFlag. It warns if none of the fonts has Chinese characters.
func LoadFonts(c *cobra.Command, paths []string) (*fonts.Set, error) {
	set, err := fontfiles.Load(paths...)
	if err == nil && !fontfiles.HasChinese(set) {
		Stderr(c).Printf("warning: no font has Chinese characters, so PDF copies will show boxes instead; install Noto Serif CJK or specify a font with --font\n")
	}

	return set, err
}
