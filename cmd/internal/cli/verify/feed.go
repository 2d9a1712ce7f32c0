package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config/atomicfile"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/node/status/feed"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// FeedCommand returns `hutong feed`.
func FeedCommand() *cobra.Command {
	return cli.Group("feed", "Write and check signed files of status changes", feedExportCommand(), feedVerifyCommand())
}

// feedFiles is the output of both feed commands.
type feedFiles struct {
	Files []feedFile `json:"files"`
}

type feedFile struct {
	Path     string        `json:"path"`
	Manifest feed.Manifest `json:"manifest"`
}

func (out *feedFiles) print(w words.Printer) {
	var t cli.Table
	t.Header("file", "province", "changes", "signed", "data", "reset")
	for _, f := range out.Files {
		m := f.Manifest
		t.Row(f.Path, m.Province, m.Count, m.Issued, phrase.Word(m.Standing), m.Reset)
	}
	t.Print(w)
}

func feedExportCommand() *cobra.Command {
	c := cli.Command("export PROVINCE... --dir DIR", cobra.MinimumNArgs(1), "Write the changes since each province's last file in a directory")
	dir := cli.RequiredFlag(c, "dir", "directory of the files; keep the newest one of each province there")
	return cli.WithNode(c, "an access token", func(n *client.Client, token string, args []string) error {
		if err := os.MkdirAll(*dir, 0o750); err != nil {
			return err
		}
		export := feedExport{node: n, token: token, dir: *dir}
		var failed error
		for _, code := range args {
			if err := export.province(c.Context(), code); err != nil {
				failed = errors.Join(failed, fmt.Errorf("exporting %s: %w", code, err))
			}
		}
		return errors.Join(failed, cli.Emit(c, export.written, export.written.print))
	})
}

type feedExport struct {
	node       *client.Client
	token, dir string
	written    feedFiles
}

// province writes at least one file, so that a receiver can tell a day without changes from a failed transfer.
func (e *feedExport) province(ctx context.Context, text string) error {
	code, err := trust.ParseProvince(text)
	if err != nil {
		return err
	}
	name := string(code) + "-%08d.ndjson"
	number, after, err := e.newest(name)
	if err != nil {
		return err
	}
	for {
		raw, err := client.Feed{Client: e.node, Token: e.token, Province: code}.File(ctx, after)
		if err != nil {
			return err
		}
		number++
		var f *feed.File
		path := filepath.Join(e.dir, fmt.Sprintf(name, number))
		if err := atomicfile.Replace(path, raw, func(tmp string) (err error) {
			f, err = readFeedFile(tmp)
			return errors.Join(err, os.Chmod(tmp, 0o640)) // another account usually transfers the files
		}); err != nil {
			return err
		}
		e.written.Files = append(e.written.Files, feedFile{path, f.Manifest})
		if after = f.Next; !f.More {
			return nil
		}
	}
}

// newest returns the number and the cursor of the last file whose name has the given format, or zero values.
func (e *feedExport) newest(name string) (number int, next string, err error) {
	entries, err := os.ReadDir(e.dir)
	for _, entry := range entries {
		var n int
		if _, err := fmt.Sscanf(entry.Name(), name, &n); err == nil && entry.Name() == fmt.Sprintf(name, n) {
			number = max(number, n)
		}
	}
	if err != nil || number == 0 {
		return 0, "", err
	}
	f, err := readFeedFile(filepath.Join(e.dir, fmt.Sprintf(name, number)))
	if err != nil {
		return 0, "", err
	}
	return number, f.Next, nil
}

func readFeedFile(path string) (*feed.File, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	data, err := io.ReadAll(io.LimitReader(in, feed.MaxFileBytes+1))
	if err != nil {
		return nil, err
	}
	f, err := feed.ReadFile(data)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	return f, nil
}

func feedVerifyCommand() *cobra.Command {
	var flags verifyFlags
	c := cli.Command("verify FILE... --signer CODE (--node URL | --registry FILE --national DIGEST)", cobra.MinimumNArgs(1),
		"Check that feed files are signed, complete and consecutive")
	signer := cli.RequiredFlag(c, "signer", "the province whose node must have signed the files")
	c.Flags().StringVar(&flags.node, "node", "", "address of a node that you trust, in any province")
	c.Flags().StringVar(&flags.registry, "registry", "", "check without a node, by a file that hutong federation export wrote")
	c.Flags().StringVar(&flags.national, "national", "", "with --registry: the digest of a national list that you trust")
	cli.ExactlyOne(c, "node", "registry")
	c.MarkFlagsRequiredTogether("registry", "national")
	return cli.Does(c, func(args []string) error {
		l, err := flags.nationalList(c, "")
		if err != nil {
			return notVerified(err)
		}
		var out feedFiles
		previous := map[trust.Province]*feed.Manifest{}
		for _, path := range args {
			f, err := readFeedFile(path)
			if err != nil {
				return err
			}
			if err = f.Verify(l, trust.Province(*signer)); err == nil && previous[f.Province] != nil {
				err = f.CheckFollows(previous[f.Province])
			}
			if err != nil {
				return fmt.Errorf("checking %s: %w", path, err)
			}
			previous[f.Province] = &f.Manifest
			out.Files = append(out.Files, feedFile{path, f.Manifest})
		}
		return cli.Emit(c, out, out.print)
	})
}
