package services

import (
	"errors"
	"log/slog"
	"net"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// addTLCPServerFlags adds the TLCP flags to a command that serves HTTP. The returned function
// listens with TLCP if the flags are set, and otherwise calls fallback.
func addTLCPServerFlags(
	c *cobra.Command,
	fallback func(address string) (net.Listener, error),
) func(string, keyfile.Protector) (net.Listener, error) {
	pairFile := c.Flags().String("tlcp-server-cert", "",
		"serve only TLCP, with the certificate pair in this PEM file; its keys must be stored next to it")
	caFile := c.Flags().String("tlcp-client-ca", "", "require TLCP client certificates from the CAs in this PEM file")
	return func(address string, protector keyfile.Protector) (net.Listener, error) {
		if *pairFile == "" && *caFile != "" {
			return nil, errors.New("--tlcp-client-ca requires --tlcp-server-cert")
		}

		if *pairFile == "" {
			return fallback(address)
		}

		certFiles, err := tlcpcert.Open(tlcpcert.Config{
			Paths:        tlcpcert.PathsFor(*pairFile, *caFile),
			SettingName:  "--tlcp-server-cert",
			Logger:       cli.NewServiceLogger(c, slog.LevelInfo),
			FileVerifier: settingsVerifier(c),
			LoadKey:      func(path string) (*sm2sig.PrivateKey, error) { return keyfile.LoadSM2(path, protector) },
		})
		if err != nil {
			return nil, err
		}

		l, err := net.Listen("tcp", address)
		if err != nil {
			return nil, err
		}

		return tlcp.NewListener(l, certFiles.ServerConfig(*caFile != "")), nil
	}
}
