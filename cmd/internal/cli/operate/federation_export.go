package operate

import (
	"bufio"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/phrase"
)

type exportOutput struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
}

func federationExport() *cobra.Command {
	var out string
	c := cli.Command("export --node URL --out FILE", cobra.NoArgs,
		"Export a node's signed data to a file, for an offline site")
	c.Flags().StringVar(&out, "out", "", "file to create; it must not exist")
	cli.Require(c, "out")
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, _ []string) error {
		f, err := osfile.Create(out)
		if err != nil {
			return err
		}
		size, err := n.Export(c.Context(), token, f)
		if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
			return errors.Join(err, os.Remove(out))
		}
		return cli.Emitf(c, exportOutput{out, size}, "wrote %d bytes to %s; import it with `hutong federation import`\n", size, out)
	})
}

type importOutput struct {
	Lines   int      `json:"lines"`
	Taken   int      `json:"taken"`
	Refused []string `json:"refused"`
}

// federationImport sends one line at a time, so that a rejected line does not block the others.
func federationImport() *cobra.Command {
	c := cli.Command("import FILE --node URL", cobra.ExactArgs(1),
		"Import signed data from a file, with the same checks as for data from a peer")
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, args []string) error {
		f, err := os.Open(args[0])
		if err != nil {
			return err
		}
		defer f.Close()
		out := importOutput{Refused: []string{}}
		whole := false
		scan := bufio.NewScanner(f)
		scan.Buffer(nil, bundle.MaxLineBytes+1)
		for scan.Scan() {
			l, err := bundle.Read(scan.Bytes())
			if err != nil {
				return fmt.Errorf("reading line %d of %s: %w", out.Lines+1, args[0], err)
			}
			if l.End != nil {
				whole = l.End.Lines == out.Lines
				break
			}
			out.Lines++
			carried, err := n.Import(c.Context(), token, scan.Bytes())
			var problem *client.ProblemError
			switch {
			case errors.As(err, &problem) && cli.ExitCode(err) == cli.ExitRefused:
				out.Refused = append(out.Refused, fmt.Sprintf("line %d: %s", out.Lines, problem))
			case err != nil:
				return err
			case carried.Adopted:
				out.Taken++
			}
		}
		if err := scan.Err(); err != nil {
			return fmt.Errorf("reading %s: %w", args[0], err)
		}
		err = cli.Emit(c, out, func(w words.Printer) {
			w.Printf("%d lines, %d of them new\n", out.Lines, out.Taken)
			for _, why := range out.Refused {
				cli.Hanging(w, 2, "rejected: %s", phrase.Message(why))
			}
		})
		switch {
		case err != nil:
			return err
		case !whole:
			return fmt.Errorf("%s is truncated after %d lines; those were imported, but export it again", args[0], out.Lines)
		case len(out.Refused) > 0:
			return cli.ResultError(cli.ExitRefused)
		}
		return nil
	})
}
