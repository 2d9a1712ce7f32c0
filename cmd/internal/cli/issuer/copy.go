package issuer

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

type copyOutput struct {
	File   string     `json:"file"`
	Format string     `json:"format"`
	Until  trust.Time `json:"until"`
}

func issuerCopy() *cobra.Command {
	var files sealerFiles
	var cause, until, out string
	c := cli.Command(
		"copy ORIGINAL --cause TEXT --out FILE",
		cobra.ExactArgs(1),
		"Make a marked and sealed copy (加注件) of an OFD file",
	)
	cli.ShowKeyFlags(c)
	c.Flags().StringVar(&cause, "cause", "", "for whom and for what; a store passes certificateCopyCause unchanged")
	c.Flags().StringVar(
		&until,
		"until",
		"",
		"the last day (2026-01-31) or second (2026-01-31 17:00:00) in China, within 90 days (default: in 30 days)",
	)
	c.Flags().StringVar(&out, "out", "", "the new file, ending in .ofd or .pdf")
	c.Flags().StringVar(&files.dir, "dir", "", keyDirUsage)
	c.Flags().StringVar(&files.key, "key", "", "instead of --dir: an encrypted SM2 key file")
	c.Flags().StringVar(&files.certificate, "certificate", "", "the key's certificate (default: the original's)")
	c.Flags().StringVar(&files.seal, "seal", "", "the electronic seal, in DER (default: the original's)")
	c.Flags().StringVar(
		&files.originals,
		"original-signers",
		"",
		"certificates of other keys whose originals may be copied",
	)
	fontPaths := cli.FontFlag(c)
	cli.RequireFlags(c, "cause", "out")
	return cli.SetAction(c, func(args []string) (err error) {
		order := copies.Options{
			Cause:  cause,
			Format: strings.ToLower(strings.TrimPrefix(filepath.Ext(out), ".")),
			Now:    cli.Now(),
		}
		if order.Format != copies.OFD && order.Format != copies.PDF {
			return errors.New("--out: want a name that ends in .ofd or .pdf")
		}

		if order.ExpiresAt, err = copyExpiry(until, order.Now); err != nil {
			return err
		}

		original, err := os.ReadFile(args[0])
		if err != nil {
			return err
		}

		sealer, err := files.load(c)
		if err != nil {
			return err
		}

		if order.Format == copies.PDF {
			order.Warn = func(g copies.Gaps) { warnOfGaps(c, g) }
			if sealer.Fonts, err = cli.LoadFonts(c, *fontPaths); err != nil {
				return err
			}
		}

		file, err := copies.Make(original, order, sealer)
		if err != nil {
			return err
		}

		if err := writePrivate(out, file); err != nil {
			return err
		}

		return cli.Emit(c, copyOutput{out, order.Format, order.ExpiresAt}, func(w i18n.Printer) {
			w.Printf("wrote %s, valid until %s\n", out, order.ExpiresAt)
		})
	})
}

func warnOfGaps(c *cobra.Command, g copies.Gaps) {
	if g.MissingGlyphCount > 0 {
		cli.Stderr(c).Printf(
			"warning: characters that no font has: %d; the copy shows a box with the code point for each. Add a font with --font\n",
			g.MissingGlyphCount,
		)
	}

	if len(g.OmissionCodes) > 0 {
		cli.Stderr(c).Printf("warning: the copy says that parts of the licence's pages are not drawn: %s\n",
			strings.Join(g.OmissionCodes, ", "))
	}

	if g.NoQRCode {
		cli.Stderr(c).Printf(
			"warning: the certificates and the cause do not fit into a QR code, so a printout cannot be checked\n",
		)
	}
}

func copyExpiry(text string, now trust.Time) (trust.Time, error) {
	if text == "" {
		return now.Add(copies.DefaultLifetime), nil
	}

	if len(text) == len(time.DateOnly) {
		text += " 23:59:59"
	}

	t, err := time.ParseInLocation(time.DateTime, text, trust.ChinaZone)
	if err != nil {
		t, err = time.Parse(time.RFC3339, text) // as commands print it
	}

	if err != nil {
		return 0, errors.New("--until: want 2026-01-31 or 2026-01-31 17:00:00")
	}

	return trust.TimeOf(t), nil
}

// sealerFiles names the parts of a copies.Sealer.
type sealerFiles struct{ dir, key, certificate, seal, originals string }

func (f sealerFiles) load(c *cobra.Command) (s copies.Sealer, err error) {
	if s, err = f.open(c); err != nil {
		return s, err
	}

	if f.certificate != "" {
		chain, err := keydir.ParseFile(f.certificate, certs.ParseFile)
		if err != nil {
			return s, err
		}

		s.Certificate = chain[0].Raw
	}

	if f.originals != "" {
		if s.OriginalSigners, err = keydir.ParseFile(f.originals, certs.ParseFile); err != nil {
			return s, err
		}
	}

	if f.seal != "" {
		s.Seal, err = os.ReadFile(f.seal)
	}

	return s, err
}

func (f sealerFiles) open(c *cobra.Command) (s copies.Sealer, _ error) {
	if f.dir != "" && f.key != "" {
		return s, errors.New("want either --dir or --key")
	}

	if f.key == "" {
		a, err := loadKeys(c, cmp.Or(f.dir, "."))
		if err != nil {
			return s, err
		}

		return a.Sealer()
	}

	protector, err := cli.ReadProtector(c)
	if err == nil {
		s.Key, err = keyfile.LoadSM2(f.key, protector)
	}

	return s, err
}
