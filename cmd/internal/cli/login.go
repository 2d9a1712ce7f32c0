package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// ErrNoToken is returned, possibly wrapped, when the command has neither a token nor a certificate
// for its nodes.
var ErrNoToken = errors.New("no access token")

// A clientIdentity says how a command authenticates: with token if it is set, or else with
// loginCertFile, or else with its TLCP certificate.
type clientIdentity struct {
	token         string // may be wrapped by a key server
	loginCertFile string
	audience      string // of signed requests
	hasTLCPCert   bool
}

// resolveIdentity returns the identity to use in the absence of --token-file. In both the
// environment and the profile, a token takes precedence over a certificate, unless the command does
// not accept tokens. The profile is used only if the command's nodes belong to it.
func (in *invocation) resolveIdentity() clientIdentity {
	c := in.cmd
	prof := cmp.Or(in.matchingProfile(), new(profile.Profile))
	id := clientIdentity{
		loginCertFile: flagOrEnv(c, "login"),
		audience:      cmp.Or(flagOrEnv(c, "login-province"), string(prof.Province)),
		hasTLCPCert:   cmp.Or(flagOrEnv(c, "tlcp-cert"), prof.TLCPCertificate) != "",
	}
	if !c.Flags().Changed("login") {
		id.token = os.Getenv(TokenVariable)
	}

	if id.token == "" && id.loginCertFile == "" {
		id.token = prof.Token
		id.loginCertFile = prof.Login

		// The mirror prefix normally keeps the token from being sent to a mirror. Drop the token if
		// --node omits the prefix for an address that the profile knows to be a mirror.
		nodes, _ := NodeAddresses(c)
		if slices.ContainsFunc(nodes, func(a string) bool {
			return prof.IsMirror(a) && !strings.HasPrefix(a, client.MirrorPrefix)
		}) {
			id.token = ""
		}
	}

	if c.Annotations[loginOnlyAnnotation] != "" {
		id.token = ""
		id.loginCertFile = cmp.Or(id.loginCertFile, prof.Login)
	}

	return id
}

// ReadToken returns the running command's access token. It takes the token from tokenFile, which
// must be readable only by its owner, or else from the environment, or else from the profile if the
// command's NodeAddresses belong to the profile. Do not send the token to any other address. If
// there is only a certificate, ReadToken returns client.ByCertificate.
func ReadToken(tokenFile string) (string, error) {
	inv := currentInvocation.Load()
	if inv != nil && cmp.Or(tokenFile, os.Getenv(TokenVariable)) != "" {
		if err := inv.checkNodesTrusted(); err != nil {
			return "", err
		}
	}

	if tokenFile != "" {
		data, err := keyfile.LoadSecret(tokenFile, KeyServerProtector())
		if userfile.StartsWithBrace(data) {
			return "", fmt.Errorf("%s looks like a profile, not a token; select it with `hutong use`", tokenFile)
		}

		if text := strings.TrimSpace(string(data)); err != nil || text != "" {
			return text, err
		}

		return "", fmt.Errorf("%s is empty; specify a file that contains an access token", tokenFile)
	}

	switch id := inv.resolveIdentity(); {
	case strings.TrimSpace(id.token) != "":
		data, err := keyfile.NewSecretFile(profile.FileName, KeyServerProtector()).Decrypt([]byte(id.token))
		return strings.TrimSpace(string(data)), err
	case id.loginCertFile != "" || id.hasTLCPCert:
		return client.ByCertificate, nil
	case inv.optionalProfile() != nil && inv.optionalProfile().Token != "":
		return "", fmt.Errorf("%w: the token of profile %s is sent only to that profile's nodes; pass --token-file",
			ErrNoToken, inv.optionalProfile().Name)
	}

	return "", fmt.Errorf("%w: run `hutong use FILE` with a profile from `hutong province access add`, pass --token-file or set HUTONG_TOKEN",
		ErrNoToken)
}

const loginOnlyAnnotation = "only-login"

// LoginOnlyFlags is LoginFlags for a command that does not accept tokens. A token in the
// environment or the profile is ignored.
func LoginOnlyFlags(c *cobra.Command) { LoginFlags(annotate(c, loginOnlyAnnotation)) }

// LoginFlags adds the flags for signed requests to a command that has --token-file. If the command
// has a node to call, the key is opened before the command runs.
func LoginFlags(c *cobra.Command) {
	c.Flags().String("login", "",
		"sign requests with this certificate instead of sending a token (default: $HUTONG_LOGIN, or the profile)")
	c.Flags().String("login-province", "",
		"code of the province whose node receives the signed requests (default: $HUTONG_LOGIN_PROVINCE, or the profile)")
	c.PreRunE = func(*cobra.Command, []string) error {
		if nodes, _ := NodeAddresses(c); len(nodes) == 0 || c.Flags().Changed("token-file") {
			return nil
		}

		id := currentInvocation.Load().resolveIdentity()
		if id.token != "" || id.loginCertFile == "" {
			return nil
		}

		if err := currentInvocation.Load().checkNodesTrusted(); err != nil && flagOrEnv(c, "login") != "" {
			return err
		}

		audience, err := trust.ParseProvince(id.audience)
		if err != nil {
			return errors.New("--login requires --login-province with the code of the node's province")
		}

		protector, err := ReadProtector(c)
		if err != nil {
			return err
		}

		signer, err := login.LoadSigner(id.loginCertFile, audience, protector)
		if err != nil {
			return err
		}

		if deadline := expiry.LoginDeadline(audience, signer.Certificate); deadline.NeedsRenewal(Now()) {
			Stderr(c).Printf("warning: %s: %s\n", id.loginCertFile, phrase.Message(deadline.Text(Now())))
		}

		c.SetContext(client.WithSigner(c.Context(), signer))
		return nil
	}
}
