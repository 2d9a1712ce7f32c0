package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/trust/bundle"
)

type exportOutput struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
}

// federationExport writes what a site without a link is to be carried.
func federationExport() *cobra.Command {
	var out string
	c := command("export --node URL --out FILE", cobra.NoArgs,
		"Write all signed data that a node holds to a file, to be carried to a site without a link")
	c.Flags().StringVar(&out, "out", "", "file to write; it must not be there yet")
	require(c, "out")
	return withNode(c, operatorToken, func(n *client.Client, token string, _ []string) error {
		f, err := os.OpenFile(out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		size, err := n.Export(c.Context(), token, f)
		if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
			return errors.Join(err, os.Remove(out))
		}
		return emitf(c, exportOutput{out, size}, "wrote %d bytes to %s; take it in with `hutong federation import`\n", size, out)
	})
}

type importOutput struct {
	Lines   int      `json:"lines"`
	Taken   int      `json:"taken"`
	Refused []string `json:"refused"`
}

// federationImport hands a carried file to a node line by line: what one line is refused for holds up no other.
func federationImport() *cobra.Command {
	c := command("import FILE --node URL", cobra.ExactArgs(1),
		"Take in signed data that was carried in a file, by the checks that a peer's data passes")
	return withNode(c, operatorToken, func(n *client.Client, token string, args []string) error {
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
			case errors.As(err, &problem) && exitCode(err) == exitRefused:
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
		err = emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "%d lines, %d of them news\n", out.Lines, out.Taken)
			for _, why := range out.Refused {
				hanging(w, 2, "refused: "+why)
			}
		})
		switch {
		case err != nil:
			return err
		case !whole:
			return fmt.Errorf("%s was cut off after %d lines; those are taken in, export it again", args[0], out.Lines)
		case len(out.Refused) > 0:
			return resultError(exitRefused)
		}
		return nil
	})
}
