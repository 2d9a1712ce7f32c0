package issuer

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

type issueOutput struct {
	Code         string     `json:"code"`
	Handle       string     `json:"handle"`
	Presentation bool       `json:"presentation"`
	Issued       trust.Time `json:"issued"`
	Expires      trust.Time `json:"expires,omitzero"` // zero means permanent (长期)

	Issuance trust.Subject `json:"issuance"` // the subject of an event of kind issuance
}

func newIssueCommand() *cobra.Command {
	var handleHex, licenceID, pngFile string
	var shouldRegister bool
	var validityDays int
	var presentationLifetime time.Duration
	var claimArgs []string
	var claims authority.Claims
	c := cli.Command("issue TYPE", cobra.ExactArgs(1), "Sign a credential and print it as the text of a QR code")
	c.Long = `TYPE is the name of a credential type, such as 机动车驾驶证, or its code.

The code is indeterminate until its licence is listed. If the authority has no heartbeat interval,
the command lists it, and warns if it cannot reach a node. Otherwise the licence's row in the
connector's table lists it.

The command fails without a node only if TYPE is a name, the credential has an identifier, or you
pass --register.`
	dir := cli.DirFlag(c, "the authority's key directory")
	address := cli.OptionalNodeFlag(c)
	tokenFile := cli.TokenFlag(c, authorityTokenUsage)
	c.Flags().StringVar(&licenceID, "identifier", "",
		"the licence's identifier (证照标识), if it has one, so that all its forms share one status (default: the claim 证照标识)")
	c.Flags().BoolVar(&shouldRegister, "register", false,
		"register the content in the log, so that the credential stays valid if the key is stolen")
	addOperatorFlag(c)
	c.Flags().StringVar(&pngFile, "png", "", "also write the QR code as an image to this new file")
	c.Flags().IntVar(&validityDays, "days", 365, "number of days until the credential expires; 0 means no expiry")
	c.Flags().DurationVar(&presentationLifetime, "presentation", 0,
		"issue a presentation code with this lifetime, such as 5m, instead of a credential")
	c.Flags().StringVar(&handleHex, "handle", "",
		"status handle of the credential being presented, as 32 hexadecimal digits (default: a new handle)")
	c.Flags().StringArrayVar(&claimArgs, "claim", nil, "a field that the code shows, as NAME=VALUE; may be repeated")
	c.MarkFlagsMutuallyExclusive("handle", "identifier")
	return cli.SetAction(c, func(args []string) (err error) {
		if claims.Fields, err = parseClaims(claimArgs); err != nil {
			return err
		}

		if handleHex != "" {
			if claims.Handle, err = parseHandle(handleHex); err != nil {
				return err
			}
		}

		claims.IssuedAt = cli.Now()
		if err := setLifetime(&claims, validityDays, presentationLifetime); err != nil {
			return err
		}

		issuingAuthority, err := loadAuthorityWithKeys(c, *dir)
		if err != nil {
			return err
		}

		if claims.Type, err = resolveTypeCode(c.Context(), *address, args[0]); err != nil {
			return err
		}

		claimedID, _ := credential.FieldValue(claims.Fields, fields.Identifier)
		licenceID = cmp.Or(licenceID, claimedID)
		if claimedID != "" && identifier.Canonical(licenceID) != identifier.Canonical(claimedID) {
			return errors.New("--identifier does not match the claim 证照标识")
		}

		s := &sender{keyDir: *dir, authority: issuingAuthority, keysUnlocked: true, notices: cli.Stderr(c)}
		shouldDeriveHandle := licenceID != "" && handleHex == ""
		shouldSupersede := statement.LicenceVersion(licenceID) > 1 && *address != ""
		needsNode := shouldDeriveHandle || shouldSupersede || shouldRegister
		nodeErr := s.connect(c, *address, *tokenFile)
		if s.nodeClient != nil {
			defer s.nodeClient.Close()
		}

		if needsNode && s.nodeClient == nil {
			return fmt.Errorf("using an identifier or --register requires a node: %w", nodeErr)
		}

		if needsNode && nodeErr != nil {
			return nodeErr
		}

		if shouldDeriveHandle {
			if claims.Handle, err = s.fetchHandle(c.Context(), licenceID); err != nil {
				return err
			}
		}

		codeText, issuedHandle, err := issuingAuthority.Issue(claims)
		if err != nil {
			return err
		}

		cred, err := formats.Read(codeText, nil)
		if err != nil {
			return err
		}

		issuance, err := issuanceOf(issuingAuthority, cred)
		if err != nil {
			return err
		}

		issuance.Identifier = licenceID // the code need not show it
		issuance.IssuedEarlier = false
		if statement.LicenceVersion(licenceID) > 1 && !shouldSupersede {
			s.notices.Printf("WARNING: without a node, the lower versions of the licence are not superseded\n")
		}

		if nodeErr == nil {
			nodeErr = s.listIssuedCode(c.Context(), issuance, cred)
		}

		if nodeErr != nil && shouldSupersede {
			return fmt.Errorf("superseding the lower versions: %w", nodeErr)
		}

		if nodeErr != nil {
			s.notices.Printf("WARNING: the code is indeterminate until a connector or `hutong issuer affirm` lists it, because this command could not: %v\n",
				nodeErr)
		}

		if shouldRegister {
			if _, err := s.registerIssuances(c, []statuslog.Event{issuance.Event}); err != nil {
				return err
			}
		}

		if pngFile != "" {
			if err := writePNG(pngFile, codeText); err != nil {
				return err
			}
		}

		out := issueOutput{
			codeText,
			hex.EncodeToString(issuedHandle[:]),
			claims.IsPresentation,
			claims.IssuedAt,
			claims.ExpiresAt,
			issuance.Subject,
		}
		return cli.Emit(c, out, func(w i18n.Printer) { w.Printf("%s\n", codeText) })
	})
}

// connect prepares s to send events to the node at addresses. It fails unless the node responds,
// because a credential that is never printed must leave nothing in the outbox.
func (s *sender) connect(c *cobra.Command, addresses, tokenFile string) (err error) {
	if s.nodeClient, s.token, err = openNodeClient(addresses, tokenFile); err != nil {
		return err
	}

	cli.PrintTargetNode(c, addresses)
	if err := s.identifyAuthority(c.Context()); err != nil {
		return err
	}

	if s.authorityProfileErr != nil {
		return s.authorityProfileErr
	}

	return s.chooseSigner(c)
}

// listIssuedCode lists the licence of a new code, unless that is left to a connector, and supersedes
// its lower versions.
func (s *sender) listIssuedCode(ctx context.Context, issuance statement.Statement, cred *credential.Credential) error {
	terms := statement.Affirmation{FileExpiresAt: statement.OwnExpiry(cred), HasSource: s.authorityProfile.Interval > 0}
	isLaterVersion := statement.LicenceVersion(issuance.Identifier) > 1
	if terms.HasSource && !isLaterVersion {
		s.notices.Printf("the code is indeterminate until the connector has read its licence's row\n")
		return nil
	}

	name := licenceName{identifier: issuance.Identifier}
	if name.identifier == "" {
		name.subject = statuslog.HandleSubject(cred.Handle)
	}

	histories, err := s.fetchLicenceHistories(ctx, []licenceName{name})
	if err != nil {
		return err
	}

	listing, err := histories.list(name, statement.Licence{Issuance: issuance}, terms, cli.Now())
	if err != nil {
		return err
	}

	for _, warning := range append(listing.Warnings, listing.Obstacle) {
		if warning != "" && warning != statement.WarnNeedsRow { // the row usually follows the code
			s.notices.Printf("WARNING: %s\n", phrase.Word(warning))
		}
	}

	if len(listing.Events) == 0 {
		return nil
	}

	previews, err := s.previewEvents(ctx, listing.Events)
	if err != nil {
		return err
	}

	result, err := s.pushOrPropose(ctx, listing.Events, previews)
	if err != nil {
		return err
	}

	s.reportIssuedListing(result, isLaterVersion)
	return nil
}

func (s *sender) reportIssuedListing(result *pushResult, isLaterVersion bool) {
	switch {
	case result.Proposal != nil && isLaterVersion:
		s.notices.Printf("until a second officer approves proposal %s in the console, this version is not listed, and the lower versions keep their status\n",
			result.Proposal.Short())
	case result.Proposal != nil:
		s.notices.Printf("NOT YET IN FORCE: a second officer must approve proposal %s in the console\n",
			result.Proposal.Short())
	case isLaterVersion:
		s.notices.Printf("this version has replaced the lower ones: batch %d is at position %d\n",
			result.Number, result.Position)
	default:
		s.notices.Printf("listed: batch %d is at position %d of the status log of %s\n",
			result.Number, result.Position, result.Province)
	}
}

// resolveTypeCode returns the code of the type that text names. It does not need a node if text is
// already a code.
func resolveTypeCode(ctx context.Context, addresses, text string) (string, error) {
	if national.IsValidType(text) {
		return text, nil
	}

	if addresses == "" {
		return "", fmt.Errorf("specify the type by its code, or specify a node that can look up its name: %w",
			cli.ErrNoNode)
	}

	return cli.CallNode(addresses, func(n *client.Client) (string, error) { return cli.ResolveTypeCode(ctx, n, text) })
}

// fetchHandle asks the node for the handle of the licence with an identifier.
func (s *sender) fetchHandle(ctx context.Context, licenceID string) (handle [qrcode.HandleSize]byte, err error) {
	status, err := s.nodeClient.LookupStatus(ctx, s.token, api.StatusRequest{
		Province:    s.authority.Province,
		Identifier:  licenceID,
		Consistency: "linearizable",
	})
	if err != nil {
		return handle, err
	}

	if status.Handle == "" {
		return handle, errors.New("the node returned no handle: this requires an authority token for your province, a grant for the identifier's type in the HT1 format, and that no events under a later subject key predate that grant")
	}

	return parseHandle(status.Handle)
}

func writePNG(file, text string) error {
	image, err := qrcode.RenderPNG(text)
	if err != nil {
		return err
	}

	return writePrivateFile(file, image)
}

// writePrivateFile creates a file that only its owner can read. It fails if the file exists.
func writePrivateFile(file string, data []byte) error {
	f, err := osfile.Create(file)
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

func setLifetime(claims *authority.Claims, days int, presentationLifetime time.Duration) error {
	switch {
	case days < 0 || days > 100*366:
		return fmt.Errorf("--days is %d, must be between 0 (no expiry) and %d", days, 100*366)
	case presentationLifetime < 0:
		return fmt.Errorf("--presentation is %v, must not be negative", presentationLifetime)
	case presentationLifetime > qrcode.MaxPresentationLifetime:
		return fmt.Errorf("--presentation is %v, must be at most %v",
			presentationLifetime, qrcode.MaxPresentationLifetime)
	case presentationLifetime > 0:
		claims.IsPresentation = true
		claims.ExpiresAt = claims.IssuedAt.Add(max(presentationLifetime, time.Second))
	case days > 0:
		claims.ExpiresAt = claims.IssuedAt.Add(time.Duration(days) * 24 * time.Hour)
	}

	return nil
}

func parseClaims(pairs []string) ([]credential.Claim, error) {
	var claims []credential.Claim
	for i, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" || value == "" {
			return nil, fmt.Errorf("--claim number %d must have the form NAME=VALUE", i+1)
		}

		claims = append(claims, credential.Claim{Name: name, Value: value})
	}

	return claims, nil
}

// parseHandle parses a status handle. Its errors do not include the handle.
func parseHandle(s string) (handle [qrcode.HandleSize]byte, err error) {
	raw, err := hex.DecodeString(s)
	if err != nil || len(raw) != len(handle) {
		return handle, errors.New("invalid handle: must be 32 hexadecimal digits")
	}

	copy(handle[:], raw)
	return handle, nil
}
