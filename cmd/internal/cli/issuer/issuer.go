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
	return cli.Group("issuer", "For an issuing authority: manage credentials and their statuses", slices.Concat(
		cli.HelpSection("To manage the authority's keys:", newInitCommand(), newRotateCommand()),
		cli.HelpSection("To issue credentials:", newIssueCommand(), newAffirmCommand(), newCopyCommand()),
		cli.HelpSection(
			"To change statuses:",
			newStatusChangeCommand("revoke",
				"Revoke a credential permanently (吊销), or set a different status with --status",
				statuslog.StatusRevoked,
				"the new status: revoked (吊销), rescinded (撤销), cancelled (注销), lapsed (失效), superseded (已变更) or, until a transfer is settled, transferred (转出)"),
			newStatusChangeCommand("suspend", "Suspend a credential (暂扣) until it is reinstated",
				statuslog.StatusSuspended, ""),
			newStatusChangeCommand("reinstate",
				"Lift a suspension, declare a new version valid, or reverse a final status with --corrects",
				statuslog.StatusValid, ""),
			newSealCommand(),
			newImportCommand(),
			newSyncCommand(),
			newConfirmCommand(),
			newRetireCommand(),
			newResendCommand(),
		),
		cli.HelpSection("To inspect:", newShowCommand(), newUsesCommand()),
	)...)
}

type initOutput struct {
	Dir       string         `json:"dir"`
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	ID        string         `json:"id"`
	Request   trust.Digest   `json:"request"`
}

func newInitCommand() *cobra.Command {
	var request authority.Request
	c := cli.Command("init", cobra.NoArgs,
		"Create an authority's keys, its request to be listed, and a certificate request")
	c.Long = `If you have the authority's profile or token, the command gets the authority's code, name and
province from a node. If the directory already contains the keys, the command keeps them and
only rewrites the certificate request.`
	dir := cli.DirFlag(c, "the authority's key directory; it may contain other files")
	c.Flags().StringVar(&request.Authority, "authority", "", "unified social credit code of the authority")
	c.Flags().StringVar(&request.Name, "name", "", "display name of the authority")
	c.Flags().
		StringVar((*string)(&request.Province), "province", "", "code of the authority's province, such as 310000")
	c.Flags().StringVar(&request.ID, "id", "",
		"id to request in the province's trust list, using a-z, 0-9, dots and hyphens (default: the authority's code in lower case)")
	address := cli.OptionalNodeFlag(c)
	tokenFile := cli.TokenFlag(c, authorityTokenUsage)
	return cli.SetAction(c, func([]string) (err error) {
		var issuingAuthority *authority.Authority
		cli.PrintTargetDir(c, *dir)
		if authority.IsKeyDir(*dir) {
			issuingAuthority, err = reopenKeyDir(c, *dir, request)
		} else if err = completeRequest(c.Context(), &request, *address, *tokenFile); err == nil {
			issuingAuthority, err = createKeyDir(c, *dir, request)
		}

		if err != nil {
			return err
		}

		if err := issuingAuthority.WriteCSR(); err != nil {
			return err
		}

		out := initOutput{
			*dir,
			issuingAuthority.Province,
			issuingAuthority.Authority,
			issuingAuthority.ID,
			issuingAuthority.RequestDigest,
		}
		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%s (%s), request digest\n  %s\n", issuingAuthority.Name, issuingAuthority.Authority, out.Request)
			w.Printf("Send %s to the operator of province %s.\n",
				filepath.Join(*dir, authority.RequestFile), issuingAuthority.Province)
			w.Printf("If the province's roots belong to licensed CAs, first send %s to one of those CAs, and enclose the certificate that it issues.\n",
				filepath.Join(*dir, authority.CSRFile))
		})
	})
}

// completeRequest fills in the empty fields of request by asking a node about the token's
// authority.
func completeRequest(ctx context.Context, request *authority.Request, addresses, tokenFile string) error {
	if request.Authority != "" && request.Name != "" && request.Province != "" {
		return nil
	}

	nodeClient, token, err := openNodeClient(addresses, tokenFile)
	if errors.Is(err, cli.ErrNoNode) || errors.Is(err, cli.ErrNoToken) {
		return errors.New("specify --authority, --name and --province, or first run `hutong use` with the authority's profile")
	} else if err != nil {
		return err
	}

	defer nodeClient.Close()

	authorityProfile, err := nodeClient.AuthorityProfile(ctx, token)
	switch {
	case err != nil:
		return fmt.Errorf("without --authority, --name and --province, the authority's details must come from a node: %w",
			err)
	case flagConflicts(request.Authority, authorityProfile.Authority) ||
		flagConflicts(request.Province, authorityProfile.Province):
		return fmt.Errorf("the token belongs to authority %s in %s; for a different authority, specify --authority, --name and --province",
			authorityProfile.Authority, authorityProfile.Province)
	case request.Name == "" && authorityProfile.Name == "":
		return errors.New("the authority's name is not in the trust list yet; specify it with --name")
	}

	request.Authority = authorityProfile.Authority
	request.Province = authorityProfile.Province
	request.Name = cmp.Or(request.Name, authorityProfile.Name)
	return nil
}

// flagConflicts reports whether a flag was set to a value other than knownValue.
func flagConflicts[T ~string](flagValue, knownValue T) bool {
	return flagValue != "" && flagValue != knownValue
}

func createKeyDir(c *cobra.Command, dir string, request authority.Request) (*authority.Authority, error) {
	protector, err := cli.ReadProtectorForNewKeys(c)
	if err != nil {
		return nil, err
	}

	a, err := authority.Create(
		dir,
		protector,
		request.Province,
		request.Authority,
		request.Name,
		cmp.Or(request.ID, strings.ToLower(request.Authority)),
	)
	return a, cli.AsUsageError(err, trust.Malformed)
}

// reopenKeyDir loads an existing key directory. It fails if the flags in request describe a
// different authority.
func reopenKeyDir(c *cobra.Command, dir string, request authority.Request) (*authority.Authority, error) {
	existingAuthority, err := loadAuthorityWithKeys(c, dir)
	if err != nil {
		return nil, err
	}

	if flagConflicts(request.Authority, existingAuthority.Authority) ||
		flagConflicts(request.Province, existingAuthority.Province) ||
		flagConflicts(request.Name, existingAuthority.Name) ||
		flagConflicts(request.ID, existingAuthority.ID) {
		return nil, fmt.Errorf("%s already contains the keys of %s (%s) with the id %s; choose a new directory with --dir",
			dir, existingAuthority.Name, existingAuthority.Authority, existingAuthority.ID)
	}

	cli.Stderr(c).Printf("the keys already exist and are left unchanged\n")
	return existingAuthority, nil
}

func newRotateCommand() *cobra.Command {
	c := cli.Command("rotate", cobra.NoArgs, "Generate a new status key and a request to have it listed")
	cli.ShowKeyFlags(c)
	dir := cli.DirFlag(c, "the authority's key directory")
	return cli.SetAction(c, func([]string) error {
		// Check the directory before asking for a passphrase or leaving a lock file in it.
		if _, err := authority.Load(*dir, keyfile.Protector{}); err != nil {
			return err
		}

		cli.PrintTargetDir(c, *dir)
		protector, err := cli.ReadProtector(c)
		if err != nil {
			return err
		}

		updatedAuthority, err := authority.RotateStatusKey(*dir, protector)
		if err != nil {
			return err
		}

		out := initOutput{
			*dir,
			updatedAuthority.Province,
			updatedAuthority.Authority,
			updatedAuthority.ID,
			updatedAuthority.RequestDigest,
		}
		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("status key %s, request digest\n  %s\n", updatedAuthority.StatusKey.ID().Short(), out.Request)
			w.Printf("Send %s to the operator of province %s, who lists it with `hutong province anchor import`.\n",
				filepath.Join(*dir, authority.RequestFile), updatedAuthority.Province)
			w.Printf("Status changes will be rejected until that trust list is published.\n")
		})
	})
}
