package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Command returns `hutong issuer`.
func Command() *cobra.Command {
	return cli.Group("issuer", "For an issuing authority: credentials and their statuses", slices.Concat(
		cli.Section("To keep the authority's keys:", issuerInit(), issuerRotate()),
		cli.Section("To issue credentials:", issuerIssue(), issuerAffirm(), issuerCopy()),
		cli.Section("To change statuses:",
			issuerChange(
				"revoke",
				"Revoke a credential permanently (吊销), or give it another --status",
				statuslog.StatusRevoked,
				"revoked (吊销), rescinded (撤销), cancelled (注销), lapsed (失效), superseded (已变更) or, until a transfer is settled, transferred (转出)",
			),
			issuerChange(
				"suspend",
				"Suspend a credential (暂扣) until it is reinstated",
				statuslog.StatusSuspended,
				"",
			),
			issuerChange(
				"reinstate",
				"Lift a suspension or state a new version valid; with --corrects, reverse a final status",
				statuslog.StatusValid,
				"",
			),
			issuerSeal(), issuerImport(), issuerSync(), issuerConfirm(), issuerRetire(), issuerResend()),
		cli.Section("To inspect:", issuerShow(), issuerUses()),
	)...)
}

type issuerInitOutput struct {
	Dir       string         `json:"dir"`
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	ID        string         `json:"id"`
	Request   trust.Digest   `json:"request"`
}

func issuerInit() *cobra.Command {
	var r authority.Request
	c := cli.Command(
		"init",
		cobra.NoArgs,
		"Create an authority's keys, its request to be listed, and a request for a certificate",
	)
	c.Long = `With a profile or a token of the authority, a node supplies its code, name and province.
In a directory that has the keys already, the command keeps them and only writes the request for a certificate again.`
	dir := cli.DirFlag(c, "the authority's key directory; it may have other files")
	c.Flags().StringVar(&r.Authority, "authority", "", "unified social credit code of the authority")
	c.Flags().StringVar(&r.Name, "name", "", "display name of the authority")
	c.Flags().StringVar((*string)(&r.Province), "province", "", "code of its province, such as 310000")
	c.Flags().StringVar(
		&r.ID,
		"id",
		"",
		"requested id in the province's trust list: a-z, 0-9, dot and hyphen (default: the code in lower case)",
	)
	address := cli.OptionalNodeFlag(c)
	tokenFile := cli.TokenFlag(c, authorityToken)
	return cli.SetAction(c, func([]string) (err error) {
		var a *authority.Authority
		cli.PrintDir(c, *dir)
		if authority.IsKeyDir(*dir) {
			a, err = reopen(c, *dir, r)
		} else if err = complete(c.Context(), &r, *address, *tokenFile); err == nil {
			a, err = create(c, *dir, r)
		}

		if err != nil {
			return err
		}

		if err := a.WriteCSR(); err != nil {
			return err
		}

		out := issuerInitOutput{*dir, a.Province, a.Authority, a.ID, a.RequestDigest}
		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%s (%s), request digest\n  %s\n", a.Name, a.Authority, out.Request)
			w.Printf("Send %s to the operator of province %s.\n",
				filepath.Join(*dir, authority.RequestFile), a.Province)
			w.Printf(
				"If the province's roots are those of licensed CAs, first send %s to such a CA, and enclose its certificate.\n",
				filepath.Join(*dir, authority.CSRFile),
			)
		})
	})
}

// complete fills in what r lacks from a node's answer about the token's authority.
func complete(ctx context.Context, r *authority.Request, addresses, tokenFile string) error {
	if r.Authority != "" && r.Name != "" && r.Province != "" {
		return nil
	}

	n, token, err := dial(addresses, tokenFile)
	if errors.Is(err, cli.ErrNoNode) || errors.Is(err, cli.ErrNoToken) {
		return errors.New(
			"give --authority, --name and --province, or first run `hutong use` with the authority's profile",
		)
	} else if err != nil {
		return err
	}

	defer n.Close()

	listed, err := n.Profile(ctx, token)
	switch {
	case err != nil:
		return fmt.Errorf("without --authority, --name and --province, a node must name the authority: %w", err)
	case differs(r.Authority, listed.Authority) || differs(r.Province, listed.Province):
		return fmt.Errorf(
			"the token belongs to authority %s in %s; for another, give --authority, --name and --province",
			listed.Authority, listed.Province,
		)
	case r.Name == "" && listed.Name == "":
		return errors.New("the trust list does not have the authority's name yet; give it with --name")
	}

	r.Authority = listed.Authority
	r.Province = listed.Province
	r.Name = cmp.Or(r.Name, listed.Name)
	return nil
}

// differs reports whether a flag was given, and with another value than known.
func differs[T ~string](given, known T) bool { return given != "" && given != known }

func create(c *cobra.Command, dir string, r authority.Request) (*authority.Authority, error) {
	protector, err := cli.ReadProtectorForNewKeys(c)
	if err != nil {
		return nil, err
	}

	a, err := authority.Create(
		dir, protector, r.Province, r.Authority, r.Name, cmp.Or(r.ID, strings.ToLower(r.Authority)),
	)
	return a, cli.AsUsageError(err, trust.Malformed)
}

// reopen loads a key directory, unless the flags in r describe another.
func reopen(c *cobra.Command, dir string, r authority.Request) (*authority.Authority, error) {
	a, err := loadKeys(c, dir)
	if err != nil {
		return nil, err
	}

	if differs(r.Authority, a.Authority) ||
		differs(r.Province, a.Province) ||
		differs(r.Name, a.Name) ||
		differs(r.ID, a.ID) {
		return nil, fmt.Errorf("%s already has the keys of %s (%s) with the id %s; choose a new directory with --dir",
			dir, a.Name, a.Authority, a.ID)
	}

	cli.Stderr(c).Printf("the keys exist already, and stay as they are\n")
	return a, nil
}

func issuerRotate() *cobra.Command {
	c := cli.Command("rotate", cobra.NoArgs, "Generate a new status key and a request that names it")
	cli.ShowKeyFlags(c)
	dir := cli.DirFlag(c, "the authority's key directory")
	return cli.SetAction(c, func([]string) error {
		// before a passphrase is asked for, or a lock file is left there
		if _, err := authority.Load(*dir, keyfile.Protector{}); err != nil {
			return err
		}

		cli.PrintDir(c, *dir)
		protector, err := cli.ReadProtector(c)
		if err != nil {
			return err
		}

		made, err := authority.RotateStatusKey(*dir, protector)
		if err != nil {
			return err
		}

		out := issuerInitOutput{*dir, made.Province, made.Authority, made.ID, made.RequestDigest}
		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("status key %s, request digest\n  %s\n", made.StatusKey.ID().Short(), out.Request)
			w.Printf("Send %s to the operator of province %s, who lists it with `hutong province anchor import`.\n",
				filepath.Join(*dir, authority.RequestFile), made.Province)
			w.Printf("Status changes are rejected until that trust list is published.\n")
		})
	})
}
