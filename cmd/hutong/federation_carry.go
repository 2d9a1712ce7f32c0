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
func (a *app) federationExport() *cobra.Command {
	var node, out, tokenFile string
	c := &cobra.Command{
		Use: "export --node URL --out FILE", Args: cobra.NoArgs,
		Short: "Write all signed data that a node holds to a file, to be carried to a site without a link",
		RunE: func(c *cobra.Command, _ []string) error {
			secret, err := token(tokenFile)
			if err != nil {
				return err
			}
			n, err := client.New(node)
			if err != nil {
				return err
			}
			defer n.Close()
			f, err := os.OpenFile(out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}
			size, err := n.Export(c.Context(), secret, f)
			if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
				return errors.Join(err, os.Remove(out))
			}
			return a.emit(exportOutput{out, size}, func(w io.Writer) {
				fmt.Fprintf(w, "wrote %d bytes to %s; take it in with `hutong federation import`\n", size, out)
			})
		},
	}
	c.Flags().StringVar(&node, "node", "", "address of a node, such as http://127.0.0.1:8101")
	c.Flags().StringVar(&out, "out", "", "file to write; it must not be there yet")
	c.Flags().StringVar(&tokenFile, "token-file", "", "file with an operator's access token (else the environment's "+tokenVariable+")")
	return require(c, "node", "out")
}

type importOutput struct {
	Lines   int      `json:"lines"`
	Taken   int      `json:"taken"`
	Refused []string `json:"refused"`
}

// federationImport hands a carried file to a node line by line: what one line is refused for holds up no other.
func (a *app) federationImport() *cobra.Command {
	var node, tokenFile string
	c := &cobra.Command{
		Use: "import FILE --node URL", Args: cobra.ExactArgs(1),
		Short: "Take in signed data that was carried in a file, by the checks that a peer's data passes",
		RunE: func(c *cobra.Command, args []string) error {
			secret, err := token(tokenFile)
			if err != nil {
				return err
			}
			n, err := client.New(node)
			if err != nil {
				return err
			}
			defer n.Close()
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
				carried, err := n.Import(c.Context(), secret, scan.Bytes())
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
			err = a.emit(out, func(w io.Writer) {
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
		},
	}
	c.Flags().StringVar(&node, "node", "", "address of a node, such as http://127.0.0.1:8101")
	c.Flags().StringVar(&tokenFile, "token-file", "", "file with an operator's access token (else the environment's "+tokenVariable+")")
	return require(c, "node")
}
