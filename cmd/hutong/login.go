package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/access/login"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
)

// The environment variables that supply --login and --login-province.
const (
	loginVariable    = "HUTONG_LOGIN"
	audienceVariable = "HUTONG_LOGIN_PROVINCE"
)

// loginFlags adds the flags for signed requests to a command that has --token-file, and opens the key before the command runs. A flag
// overrides the environment. Within the environment, a token wins.
func loginFlags(c *cobra.Command) {
	c.Flags().Func("login", "sign requests with this certificate instead of sending a token (default: $HUTONG_LOGIN)",
		func(file string) error {
			return errors.Join(os.Unsetenv(tokenVariable), os.Setenv(loginVariable, file))
		})
	c.Flags().Func("login-province", "code of the province whose node receives the signed requests (default: $HUTONG_LOGIN_PROVINCE)",
		func(code string) error { return os.Setenv(audienceVariable, code) })
	c.PreRunE = func(*cobra.Command, []string) error {
		offline := c.Flag("status-node") != nil && !c.Flags().Changed("status-node") && !c.Flags().Changed("node")
		if os.Getenv(loginVariable) == "" || os.Getenv(tokenVariable) != "" || c.Flags().Changed("token-file") || offline {
			return nil
		}
		audience, err := trust.ParseProvince(os.Getenv(audienceVariable))
		if err != nil {
			return errors.New("--login needs the code of the node's province in --login-province")
		}
		guard, err := readGuard(c)
		if err != nil {
			return err
		}
		signer, err := login.Load(os.Getenv(loginVariable), audience, guard)
		c.SetContext(client.WithSigner(c.Context(), signer))
		return err
	}
}

func loginCommand() *cobra.Command {
	return group("login", "Sign in with an SM2 certificate instead of a token", loginNew(), loginCode())
}

func loginNew() *cobra.Command {
	c := command("new --name NAME --out FILE", cobra.NoArgs, "Create a key and a certificate for signed requests")
	name := requiredFlag(c, "name", "the name in the certificate")
	out := requiredFlag(c, "out", "the certificate's file, such as me.pem; the key is written beside it")
	days := c.Flags().Int("days", 365, "days until the log-in certificate expires")
	return does(c, func([]string) error {
		guard, err := newGuard(c)
		if err != nil {
			return err
		}
		certificate, err := login.Create(*out, *name, *days, guard)
		if err != nil {
			return err
		}
		digest := certificate.Digest().String()
		return emitf(c, map[string]string{"certificate": *out, "key": login.KeyFile(*out), "digest": digest},
			"Send %s to the province's operator, and confirm its digest by another channel:\n  %s\n", *out, digest)
	})
}

func loginCode() *cobra.Command {
	c := command("code --node URL --login FILE", cobra.NoArgs, "Print a code that signs in to the console once, within two minutes")
	node := nodeFlag(c)
	loginFlags(c)
	return does(c, func([]string) error {
		code, err := callNode(*node, func(n *client.Client) (string, error) { return client.ConsoleCode(c.Context(), n) })
		if err != nil {
			return err
		}
		return emit(c, map[string]string{"code": code}, func(w io.Writer) { fmt.Fprintln(w, code) })
	})
}
