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
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// ErrNoToken is returned, possibly wrapped, when the command has neither a token nor a certificate
// for its nodes.
var ErrNoToken = errors.New("no access token")

// An identity is how a command authenticates: by the first of token and login that is set, or else
// by its TLCP certificate.
type identity struct {
	token    string // a key server may have wrapped it
	login    string // a certificate's file
	audience string // of signed requests
	tlcp     bool
}

// identity returns what applies without --token-file. In the environment and in the profile, a
// token wins over a certificate, unless the command takes no token. The profile counts only if the
// command's nodes are its own.
func (in *invocation) identity() identity {
	c := in.c
	p := cmp.Or(in.ownProfile(), new(profile.Profile))
	id := identity{
		login:    given(c, "login"),
		audience: cmp.Or(given(c, "login-province"), string(p.Province)),
		tlcp:     cmp.Or(given(c, "tlcp-cert"), p.TLCPCertificate) != "",
	}
	if !c.Flags().Changed("login") {
		id.token = os.Getenv(TokenVariable)
	}

	if id.token == "" && id.login == "" {
		id.token = p.Token
		id.login = p.Login

		// The profile knows a mirror that --node names without the prefix, which would keep the
		// token from it.
		nodes, _ := Nodes(c)
		if slices.ContainsFunc(nodes, func(a string) bool {
			return p.IsMirror(a) && !strings.HasPrefix(a, client.MirrorPrefix)
		}) {
			id.token = ""
		}
	}

	if c.Annotations[onlyLogin] != "" {
		id.token = ""
		id.login = cmp.Or(id.login, p.Login)
	}

	return id
}

// ReadToken returns the running command's access token: from file, which only its owner may read,
// from the environment, or from the profile if the command's Nodes are its own. Send it to no other
// address. If there is only a certificate, it returns client.ByCertificate.
func ReadToken(file string) (string, error) {
	in := running.Load()
	if in != nil && cmp.Or(file, os.Getenv(TokenVariable)) != "" {
		if err := in.refuseStray(); err != nil {
			return "", err
		}
	}

	if file != "" {
		data, err := keyfile.LoadSecret(file, KeyServerProtector())
		if text := strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff")); err != nil || text != "" {
			return text, err
		}

		return "", fmt.Errorf("%s is empty; name a file with an access token", file)
	}

	switch id := in.identity(); {
	case strings.TrimSpace(id.token) != "":
		data, err := keyfile.NewSecret(profile.File, KeyServerProtector()).Open([]byte(id.token))
		return strings.TrimSpace(string(data)), err
	case id.login != "" || id.tlcp:
		return client.ByCertificate, nil
	case in.usable() != nil && in.usable().Token != "":
		return "", fmt.Errorf("%w: that of the profile %s goes only to its own nodes; pass --token-file",
			ErrNoToken, in.usable().Name)
	}

	return "", fmt.Errorf(
		"%w: run `hutong use FILE` with a profile from `hutong province access add`, pass --token-file or set HUTONG_TOKEN",
		ErrNoToken,
	)
}

const onlyLogin = "only-login" // an annotation

// OnlyLoginFlags is LoginFlags for a command that takes no token, so that one in the environment or
// the profile is ignored.
func OnlyLoginFlags(c *cobra.Command) { LoginFlags(annotate(c, onlyLogin)) }

// LoginFlags adds the flags for signed requests to a command that has --token-file, and opens the
// key before the command runs, if it has a node.
func LoginFlags(c *cobra.Command) {
	c.Flags().String(
		"login",
		"",
		"sign requests with this certificate instead of sending a token (default: $HUTONG_LOGIN, or the profile)",
	)
	c.Flags().String(
		"login-province",
		"",
		"code of the province whose node receives the signed requests (default: $HUTONG_LOGIN_PROVINCE, or the profile)",
	)
	c.PreRunE = func(*cobra.Command, []string) error {
		if nodes, _ := Nodes(c); len(nodes) == 0 || c.Flags().Changed("token-file") {
			return nil
		}

		id := running.Load().identity()
		if id.token != "" || id.login == "" {
			return nil
		}

		if err := running.Load().refuseStray(); err != nil && given(c, "login") != "" {
			return err
		}

		audience, err := trust.ParseProvince(id.audience)
		if err != nil {
			return errors.New("--login needs the code of the node's province in --login-province")
		}

		protector, err := ReadProtector(c)
		if err != nil {
			return err
		}

		signer, err := login.LoadSigner(id.login, audience, protector)
		if err != nil {
			return err
		}

		if deadline := expiry.LoginDeadline(audience, signer.Certificate); deadline.IsDue(Now()) {
			Stderr(c).Printf("warning: %s: %s\n", id.login, phrase.Message(deadline.Text(Now())))
		}

		c.SetContext(client.WithSigner(c.Context(), signer))
		return nil
	}
}
