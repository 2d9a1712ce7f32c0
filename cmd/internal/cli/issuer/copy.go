package issuer

import (
	"cmp"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

type copyOutput struct {
	File   string     `json:"file"`
	Format string     `json:"format"`
	Until  trust.Time `json:"until"`
}

func newCopyCommand() *cobra.Command {
	var files sealerFiles
	var cause, untilText, outFile string
	c := cli.Command("copy ORIGINAL --cause TEXT --out FILE", cobra.ExactArgs(1),
		"Make an annotated and sealed copy (加注件) of an OFD file")
	cli.ShowKeyFlags(c)
	c.Flags().
		StringVar(&cause, "cause", "", "recipient and purpose of the copy; a licence store passes certificateCopyCause unchanged")
	c.Flags().StringVar(&untilText, "until", "",
		"expiry date (2026-01-31) or time (2026-01-31 17:00:00) in China Standard Time, at most 90 days ahead (default: in 30 days)")
	c.Flags().StringVar(&outFile, "out", "", "file to create; its name must end in .ofd or .pdf")
	c.Flags().StringVar(&files.keyDir, "dir", "", keyDirUsage)
	c.Flags().StringVar(&files.keyFile, "key", "", "encrypted SM2 key file to use instead of --dir")
	c.Flags().StringVar(&files.certFile, "certificate", "", "the key's certificate (default: the original's)")
	c.Flags().StringVar(&files.sealFile, "seal", "", "the electronic seal, in DER format (default: the original's)")
	c.Flags().StringVar(&files.originalSignersFile, "original-signers", "",
		"certificates of other keys whose originals may be copied")
	fontPaths := cli.FontFlag(c)
	cli.RequireFlags(c, "cause", "out")
	return cli.SetAction(c, func(args []string) (err error) {
		opts := copies.Options{
			Cause:  cause,
			Format: strings.ToLower(strings.TrimPrefix(filepath.Ext(outFile), ".")),
			Now:    cli.Now(),
		}
		if opts.Format != copies.OFD && opts.Format != copies.PDF {
			return errors.New("--out must end in .ofd or .pdf")
		}

		if opts.ExpiresAt, err = parseCopyExpiry(untilText, opts.Now); err != nil {
			return err
		}

		original, err := userfile.Read(args[0], formats.MaxFileSize)
		if err != nil {
			return err
		}

		sealer, err := files.loadSealer(c)
		if err != nil {
			return err
		}

		if opts.Format == copies.PDF {
			opts.OnGaps = func(g copies.Gaps) { warnOfRenderingGaps(c, g) }
			if sealer.Fonts, err = cli.LoadFonts(c, *fontPaths); err != nil {
				return err
			}
		}

		sealedCopy, err := copies.Make(original, opts, sealer)
		if err != nil {
			return err
		}

		if err := writePrivateFile(outFile, sealedCopy); err != nil {
			return err
		}

		return cli.Emit(c, copyOutput{outFile, opts.Format, opts.ExpiresAt}, func(w i18n.Printer) {
			w.Printf("wrote %s, valid until %s\n", outFile, opts.ExpiresAt)
		})
	})
}

func warnOfRenderingGaps(c *cobra.Command, gaps copies.Gaps) {
	if gaps.MissingGlyphCount > 0 {
		cli.Stderr(c).Printf("warning: characters not found in any font: %d; the copy shows each as a box with its code point. Add a font with --font\n",
			gaps.MissingGlyphCount)
	}

	if len(gaps.OmissionCodes) > 0 {
		cli.Stderr(c).Printf("warning: parts of the licence's pages are not drawn, as the copy itself states: %s\n",
			strings.Join(gaps.OmissionCodes, ", "))
	}

	if gaps.NoQRCode {
		cli.Stderr(c).Printf("warning: the certificates and the cause do not fit into a QR code, so a printout cannot be checked\n")
	}
}

func parseCopyExpiry(text string, now trust.Time) (trust.Time, error) {
	if text == "" {
		return now.Add(copies.DefaultLifetime), nil
	}

	if len(text) == len(time.DateOnly) {
		text += " 23:59:59"
	}

	t, err := time.ParseInLocation(time.DateTime, text, trust.ChinaZone)
	if err != nil {
		t, err = time.Parse(time.RFC3339, text) // the format that commands print
	}

	if err != nil {
		return 0, errors.New("--until must have the form 2026-01-31 or 2026-01-31 17:00:00")
	}

	return trust.TimeOf(t), nil
}

// sealerFiles holds the paths of the files that make up a copies.Sealer.
type sealerFiles struct{ keyDir, keyFile, certFile, sealFile, originalSignersFile string }

func (f sealerFiles) loadSealer(c *cobra.Command) (sealer copies.Sealer, err error) {
	if sealer, err = f.loadKey(c); err != nil {
		return sealer, err
	}

	if f.certFile != "" {
		chain, err := userfile.Parse(f.certFile, userfile.MaxSmallBytes, certs.ParseFile)
		if err != nil {
			return sealer, err
		}

		sealer.Certificate = chain[0].Raw
	}

	if f.originalSignersFile != "" {
		sealer.OriginalSigners, err = userfile.Parse(f.originalSignersFile, userfile.MaxSmallBytes, certs.ParseFile)
		if err != nil {
			return sealer, err
		}
	}

	if f.sealFile != "" {
		sealer.Seal, err = userfile.Read(f.sealFile, userfile.MaxSmallBytes)
	}

	return sealer, err
}

func (f sealerFiles) loadKey(c *cobra.Command) (sealer copies.Sealer, _ error) {
	if f.keyDir != "" && f.keyFile != "" {
		return sealer, errors.New("specify either --dir or --key, not both")
	}

	if f.keyFile == "" {
		a, err := loadAuthorityWithKeys(c, cmp.Or(f.keyDir, "."))
		if err != nil {
			return sealer, err
		}

		return a.OpenSealer()
	}

	protector, err := cli.ReadProtector(c)
	if err != nil {
		return sealer, err
	}

	sealer.Key, err = keyfile.LoadSM2(f.keyFile, protector)
	return sealer, err
}
