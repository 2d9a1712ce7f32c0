package cli

import (
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/trust"
)

// The environment variables that supply --login and --login-province.
const (
	loginVariable    = "HUTONG_LOGIN"
	audienceVariable = "HUTONG_LOGIN_PROVINCE"
)

// LoginFlags adds the flags for signed requests to a command that has --token-file, and opens the key before the command runs. A flag
// overrides the environment. Within the environment, a token wins.
func LoginFlags(c *cobra.Command) {
	c.Flags().Func("login", "sign requests with this certificate instead of sending a token (default: $HUTONG_LOGIN)",
		func(file string) error {
			return errors.Join(os.Unsetenv(TokenVariable), os.Setenv(loginVariable, file))
		})
	c.Flags().Func("login-province", "code of the province whose node receives the signed requests (default: $HUTONG_LOGIN_PROVINCE)",
		func(code string) error { return os.Setenv(audienceVariable, code) })
	c.PreRunE = func(*cobra.Command, []string) error {
		if os.Getenv(loginVariable) == "" || os.Getenv(TokenVariable) != "" || c.Flags().Changed("token-file") {
			return nil
		}
		audience, err := trust.ParseProvince(os.Getenv(audienceVariable))
		if err != nil {
			return errors.New("--login needs the code of the node's province in --login-province")
		}
		guard, err := ReadGuard(c)
		if err != nil {
			return err
		}
		signer, err := login.Load(os.Getenv(loginVariable), audience, guard)
		c.SetContext(client.WithSigner(c.Context(), signer))
		return err
	}
}
