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

// credentialFlags select one credential.
type credentialFlags struct {
	handle, identifier string
	text               string // the credential itself; set by read

	start trust.Time // of the licence that text shows; set by resolve
}

// addCredentialFlags makes c require exactly one of an argument, its flags and others, which must
// exist.
func addCredentialFlags(c *cobra.Command, others ...string) *credentialFlags {
	f := new(credentialFlags)
	c.Flags().StringVar(&f.handle, "handle", "", "the credential's status handle, 32 hexadecimal digits")
	c.Flags().StringVar(&f.identifier, "identifier", "", "the credential's identifier; it is sent only to the node")
	flags := append([]string{"identifier", "handle"}, others...)
	c.Args = func(_ *cobra.Command, args []string) error {
		given := len(args)
		for _, name := range flags {
			if c.Flags().Changed(name) {
				given++
			}
		}

		if given != 1 {
			return fmt.Errorf("name one credential: by its file, its code or its 证照标识, or with one of --%s",
				strings.Join(flags, ", --"))
		}

		return nil
	}

	return f
}

// read takes the argument, if there is one, for an identifier, or else for the credential's text or
// file.
func (f *credentialFlags) read(c *cobra.Command, args []string) (err error) {
	if len(args) == 0 {
		return nil
	}

	name := identifier.Canonical(args[0])
	_, unparsed := identifier.ParseName(name)
	_, noHandle := parseHandle(args[0])
	switch isFile := cli.IsFileName(args[0]); {
	case unparsed == nil && keydir.Exists(args[0]):
		return errors.New("the argument is both an identifier and the name of a file; put --identifier or ./ before it")
	case !isFile && strings.HasPrefix(args[0], statement.RangePrefix):
		return errors.New(
			"the argument looks like the digest of a signed range; to change the file's status, put --digest before it",
		)
	case !isFile &&
		(unparsed == nil ||
			identifier.IsLocal(args[0]) ||
			strings.HasPrefix(name, identifier.Root+".") ||
			strings.HasPrefix(args[0], identifier.VerbatimPrefix)):
		f.identifier = args[0]
	case !isFile && noHandle == nil:
		return errors.New("the argument looks like a status handle; put --handle before it")
	case isPrintedNumber(args[0]):
		return cli.AsUsageError(statement.ErrLocalNumber, trust.Malformed)
	default:
		f.text, err = cli.ReadCredentialArg(c, args[0])
	}

	return err
}

// isPrintedNumber reports whether an argument looks like the number on a licence, such as
// 沪卫证字2026第17号. It has digits, and is neither a file nor a code.
func isPrintedNumber(argument string) bool {
	const digits = "0123456789"
	isCode := cli.IsCredentialText(argument) && strings.Trim(argument, digits) != ""
	return strings.ContainsAny(argument, digits) && !isCode && !cli.IsFileName(argument)
}

// resolve sets the handle or the identifier from the credential's text and returns its province, if
// it names one. If owner is not nil, resolve rejects the credential of another authority.
func (f *credentialFlags) resolve(owner *authority.Authority) (trust.Province, error) {
	if f.handle != "" || f.identifier != "" {
		return "", nil
	}

	read, err := readOwn(owner, f.text)
	switch {
	case err != nil:
		return "", err
	case identifier.Check(identifier.VerbatimPrefix+read.Identifier) == nil:
		// It reaches every form, even if the handle does not belong to it. A code whose identifier
		// no request can spell still has its handle.
		f.identifier = identifier.VerbatimPrefix + read.Identifier
		f.start = read.NotBefore
	case len(read.Handle) == statuslog.HandleSize:
		f.handle = hex.EncodeToString(read.Handle)
	default:
		return "", errors.New("the credential has neither a status handle nor an identifier")
	}

	return read.Province, nil
}

// resolveOwn is resolve for a credential that the authority must have issued. If a file does not
// state its authority, the node's verdict says whose it is. Two authorities may use one number, so
// another's file would otherwise change the status of the wrong licence.
func (s *sender) resolveOwn(ctx context.Context, f *credentialFlags) error {
	_, refusal := f.resolve(s.authority)
	if refusal == nil {
		return nil
	}

	if read, err := formats.Read(f.text, nil); err != nil || !lacksAuthority(read) {
		return refusal
	}

	v, err := s.node.Verify(ctx, verdict.Request{Credential: f.text})
	if err != nil {
		return err
	}

	hasOneIssuer := v.Issuer != nil && !v.HasFinding(verdict.SeveralIssuers)
	if !hasOneIssuer || v.Issuer.Province != s.authority.Province || v.Issuer.Authority != s.authority.Authority {
		return trust.Refuse(
			trust.UnknownAuthority,
			"the file states no authority, and its seal does not show that it is yours; if it is, give its 证照标识 after verbatim:",
		)
	}

	_, err = f.resolve(nil)
	return err
}

// readOwn parses a credential. If owner is not nil, it rejects the credential of another authority.
func readOwn(owner *authority.Authority, text string) (*credential.Credential, error) {
	read, err := formats.Read(text, nil)
	if err != nil {
		return nil, err
	}

	if err := checkOwn(owner, read); err != nil {
		return nil, err
	}

	// The identifier in an altered file may be that of somebody else's licence.
	if err := signedranges.CheckIntact(read); errors.Is(err, signedranges.ErrAltered) {
		return nil, err
	}

	return read, nil
}

// checkOwn refuses a credential that does not name owner as its issuer. A nil owner accepts any.
func checkOwn(owner *authority.Authority, read *credential.Credential) error {
	if owner != nil &&
		((read.Province != "" && read.Province != owner.Province) || read.Authority != owner.Authority) {
		return trust.Refuse(
			trust.UnknownAuthority,
			"the credential belongs to authority %s in %s, but you act for %s in %s; only the issuer may change a status",
			read.Authority,
			read.Province,
			owner.Authority,
			owner.Province,
		)
	}

	return nil
}
