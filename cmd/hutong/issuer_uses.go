package main

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/statuslog"
)

func (a *app) issuerUses() *cobra.Command {
	var node, tokenFile, code, from, until string
	var q httpapi.UsesRequest
	c := &cobra.Command{
		Use: "uses --node URL (--handle HEX | --identifier ID | --code TEXT|FILE)", Args: cobra.NoArgs,
		Short: "Show where and when a credential was judged, for the authority that issued it or for its holder",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := a.readUseQuestion(&q, code, from, until); err != nil {
				return err
			}
			return a.showUses(c.Context(), node, tokenFile, q)
		},
	}
	flags := c.Flags()
	flags.StringVar(&node, "node", "", "address of a node of the credential's province, such as http://127.0.0.1:8101")
	flags.StringVar(&tokenFile, "token-file", "", "file with the access token (else the environment's "+tokenVariable+")")
	flags.StringVar(&q.Handle, "handle", "", "the credential's status handle, 32 hexadecimal digits")
	flags.StringVar(&q.Identifier, "identifier", "", "the 证照标识 of a credential without a handle")
	flags.StringVar(&code, "code", "", "the credential itself: its text, or a file that holds it")
	flags.StringVar(&from, "from", "", "earliest time, such as 2026-11-22T08:00:00Z (default: all that are kept)")
	flags.StringVar(&until, "until", "", "latest time (default: now)")
	flags.Uint64Var(&q.Limit, "limit", 100, "how many at most, the newest first: 1 to 1024")
	flags.StringVar(&q.Before, "before", "", "go on after an earlier answer: what it gave as next")
	c.MarkFlagsOneRequired("handle", "identifier", "code")
	c.MarkFlagsMutuallyExclusive("handle", "identifier", "code")
	return require(c, "node")
}

// readUseQuestion reads the times, and what the credential is known by.
func (a *app) readUseQuestion(q *httpapi.UsesRequest, code, from, until string) (err error) {
	for _, t := range []struct {
		flag, text string
		to         *trust.Time
	}{{"from", from, &q.From}, {"until", until, &q.Until}} {
		if t.text == "" {
			continue
		}
		if *t.to, err = trust.ParseTime(t.text); err != nil {
			return fmt.Errorf("--%s: %w", t.flag, err)
		}
	}
	if code == "" {
		return nil
	}
	text, err := a.credentialText(code)
	if err != nil {
		return err
	}
	read, err := formats.Read(text, nil)
	switch {
	case err != nil:
		return err
	case len(read.Handle) == statuslog.HandleSize:
		q.Handle = hex.EncodeToString(read.Handle)
	case read.Identifier != "":
		q.Identifier = read.Identifier
	default:
		return errors.New("the credential carries neither a status handle nor an identifier")
	}
	q.Province = read.Province
	return nil
}

func (a *app) showUses(ctx context.Context, url, tokenFile string, q httpapi.UsesRequest) error {
	access, err := token(tokenFile)
	if err != nil {
		return err
	}
	node, err := client.New(url)
	if err != nil {
		return err
	}
	defer node.Close()
	uses, err := node.Uses(ctx, access, q)
	if err != nil {
		return err
	}
	return a.emit(uses, func(w io.Writer) { printUses(w, uses) })
}

func printUses(w io.Writer, uses httpapi.Uses) {
	var rows table
	for _, u := range uses.Uses {
		why := make([]string, len(u.Reasons))
		for i, r := range u.Reasons {
			why[i] = strings.TrimSpace(r.Code + " " + r.ZH)
		}
		rows.row(u.Time.String(), string(u.Province), u.Asker, resultWords[u.Result], strings.Join(why, ", "))
	}
	rows.print(w)
	if len(uses.Uses) == 0 {
		fmt.Fprintf(w, "no uses since %s\n", uses.Since)
	}
	if len(uses.Missing) > 0 {
		fmt.Fprintf(w, "incomplete: %s did not answer; ask again later\n", strings.Join(uses.Missing, ", "))
	}
	if uses.Next != "" {
		fmt.Fprintf(w, "there may be more: --before %s\n", uses.Next)
	}
}
