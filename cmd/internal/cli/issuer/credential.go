package issuer

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A credentialSelector selects one credential, by flags or by an argument.
type credentialSelector struct {
	handle, identifier string
	text               string // the credential itself; set by parseArgument

	validFrom trust.Time // of the licence that text shows; set by resolve
}

// addCredentialFlags adds --identifier and --handle. It makes c require exactly one of these: an
// argument, one of the two flags, or one of otherFlags, which must already exist.
func addCredentialFlags(c *cobra.Command, otherFlags ...string) *credentialSelector {
	f := new(credentialSelector)
	c.Flags().StringVar(&f.handle, "handle", "", "the credential's status handle, 32 hexadecimal digits")
	c.Flags().StringVar(&f.identifier, "identifier", "", "the credential's identifier; it is sent only to the node")
	flags := append([]string{"identifier", "handle"}, otherFlags...)
	c.Args = func(_ *cobra.Command, args []string) error {
		selectorCount := len(args)
		for _, name := range flags {
			if c.Flags().Changed(name) {
				selectorCount++
			}
		}

		if selectorCount != 1 {
			return fmt.Errorf("specify exactly one credential: by its file, its code or its identifier (证照标识), or with one of --%s",
				strings.Join(flags, ", --"))
		}

		return nil
	}

	return f
}

// parseArgument interprets the argument, if there is one, as an identifier, or else as the
// credential's text or file.
func (s *credentialSelector) parseArgument(c *cobra.Command, args []string) (err error) {
	if len(args) == 0 {
		return nil
	}

	_, identifierErr := identifier.ParseName(identifier.Canonical(args[0]))
	_, handleErr := parseHandle(args[0])
	switch isFile := cli.LooksLikeFileName(args[0]); {
	case identifierErr == nil && keydir.Exists(args[0]):
		return errors.New("the argument is both an identifier and the name of a file; put --identifier or ./ before it")
	case !isFile && strings.HasPrefix(args[0], statement.RangePrefix):
		return errors.New("the argument looks like the digest of a signed range; to change the file's status, put --digest before it")
	case !isFile && looksLikeIdentifier(args[0]):
		s.identifier = args[0]
	case !isFile && handleErr == nil:
		return errors.New("the argument looks like a status handle; put --handle before it")
	case isPrintedNumber(args[0]):
		return cli.AsUsageError(statement.ErrLocalNumber, trust.Malformed)
	default:
		s.text, err = cli.ReadCredentialArg(c, args[0])
	}

	return err
}

// looksLikeIdentifier reports whether an argument is meant as an identifier, even a mistyped one.
func looksLikeIdentifier(argument string) bool {
	canonicalID := identifier.Canonical(argument)
	_, err := identifier.ParseName(canonicalID)
	return err == nil || identifier.IsLocalName(argument) ||
		strings.HasPrefix(canonicalID, identifier.RootOID+".") ||
		strings.HasPrefix(argument, identifier.VerbatimPrefix)
}

// isPrintedNumber reports whether an argument looks like the number on a licence, such as
// 沪卫证字2026第17号. Such a number contains digits and is neither a file nor a code.
func isPrintedNumber(argument string) bool {
	const digits = "0123456789"
	isCredentialText := cli.LooksLikeCredentialText(argument) && strings.Trim(argument, digits) != ""
	return strings.ContainsAny(argument, digits) && !isCredentialText && !cli.LooksLikeFileName(argument)
}

var errNoLicenceName = errors.New("the credential has neither a status handle nor an identifier")

// resolve sets the handle or the identifier from the credential's text and returns its province, if
// it names one. If owner is not nil, resolve rejects the credential of another authority.
func (s *credentialSelector) resolve(owner *authority.Authority) (trust.Province, error) {
	if s.handle != "" || s.identifier != "" {
		return "", nil
	}

	cred, err := parseCredential(owner, s.text)
	switch {
	case err != nil:
		return "", err
	case identifier.Check(identifier.VerbatimPrefix+cred.Identifier) == nil:
		// The identifier covers every form of the licence, even if the handle does not belong to
		// it. A code whose identifier cannot be expressed in a request can still be addressed by
		// its handle.
		s.identifier = identifier.VerbatimPrefix + cred.Identifier
		s.validFrom = cred.NotBefore
	case len(cred.Handle) == statuslog.HandleSize:
		s.handle = hex.EncodeToString(cred.Handle)
	default:
		return "", errNoLicenceName
	}

	return cred.Province, nil
}

// resolveOwnCredential is like resolve, for a credential that the authority must have issued. If a
// file does not state its authority, the node's verdict identifies the issuer. Two authorities may
// use the same number, so another authority's file could otherwise change the status of the wrong
// licence.
func (s *sender) resolveOwnCredential(ctx context.Context, selector *credentialSelector) error {
	_, resolveErr := selector.resolve(s.authority)
	if resolveErr == nil {
		return nil
	}

	if cred, err := formats.Read(selector.text, nil); err != nil || !isMissingAuthority(cred) {
		return resolveErr
	}

	v, err := s.nodeClient.Verify(client.WithFollowUp(ctx), verdict.Request{Credential: selector.text})
	if err != nil {
		return err
	}

	hasOneIssuer := v.Issuer != nil && !v.HasFinding(verdict.SeveralIssuers)
	if !hasOneIssuer || v.Issuer.Province != s.authority.Province || v.Issuer.Authority != s.authority.Authority {
		return trust.Refuse(trust.UnknownAuthority,
			"the file does not state its authority, and its seal does not show that it is yours; if it is yours, specify its identifier (证照标识) with the prefix verbatim:")
	}

	_, err = selector.resolve(nil)
	return err
}

// parseCredential parses a credential. If owner is not nil, it rejects the credential of another
// authority.
func parseCredential(owner *authority.Authority, text string) (*credential.Credential, error) {
	cred, err := formats.Read(text, nil)
	if err != nil {
		return nil, err
	}

	if err := checkIssuedBy(owner, cred); err != nil {
		return nil, err
	}

	// The identifier in an altered file may be that of somebody else's licence.
	if err := signedranges.CheckIntact(cred); errors.Is(err, signedranges.ErrAltered) {
		return nil, err
	}

	return cred, nil
}

// checkIssuedBy refuses a credential that does not name owner as its issuer. A nil owner accepts
// any credential.
func checkIssuedBy(owner *authority.Authority, cred *credential.Credential) error {
	if owner == nil {
		return nil
	}

	isOtherProvince := cred.Province != "" && cred.Province != owner.Province
	if isOtherProvince || cred.Authority != owner.Authority {
		return trust.Refuse(trust.UnknownAuthority,
			"the credential belongs to authority %s in %s, but you are acting for %s in %s; only the issuer may change a status",
			cred.Authority, cred.Province, owner.Authority, owner.Province)
	}

	return nil
}
