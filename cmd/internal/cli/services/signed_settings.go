package services

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust"
)

// A serviceSettings is the configuration of a service that is configured only by flags.
// DIR/NAME.signed holds a signed copy of it.
type serviceSettings struct {
	signedfile.Config
	flagsText    string
	coveredFiles []string
}

// signedServiceName identifies the store in its signature and in the names of the signature files.
const signedServiceName = "store"

// signedFlagNames are the flags of `hutong store run` that its signature covers.
var signedFlagNames = []string{
	"issuer", "font", "tls-certificate", "tls-key", "listen", "tlcp-server-cert", "tlcp-client-ca",
}

// withSignedSettings adds --sign-with to the fully built store command, and checks the signature
// before the command runs. The signature covers signedFlagNames, the CA file and the store's
// tokens.
func withSignedSettings(c *cobra.Command) *cobra.Command {
	keyFile := c.Flags().String("sign-with", "",
		"sign these settings with the province's keys/config.pem, print the pin and exit")
	serve := c.RunE
	return cli.SetAction(c, func(args []string) error {
		pathPrefix := filepath.Join(c.Flag("dir").Value.String(), signedServiceName)
		settings := serviceSettings{
			coveredFiles: []string{licencestore.NodeTokenFile, licencestore.AdminTokenFile},
			Config: signedfile.Config{
				Path:        pathPrefix + ".signed",
				SerialsFile: pathPrefix + ".serials",
				Subject:     signedServiceName,
				Pin:         os.Getenv(signedfile.PinEnvVar),
			},
		}
		for _, name := range signedFlagNames {
			settings.flagsText += fmt.Sprintf("%s: %q\n", name, c.Flag(name).Value)
		}

		if caFile := c.Flag("tlcp-client-ca").Value.String(); caFile != "" {
			absPath, err := filepath.Abs(caFile)
			if err != nil {
				return err
			}

			settings.coveredFiles = append(settings.coveredFiles, absPath)
		}

		if *keyFile != "" {
			return settings.sign(c, *keyFile)
		}

		if err := settings.enforceSignature(c); err != nil {
			return err
		}

		return serve(c, args)
	})
}

func (s serviceSettings) sign(c *cobra.Command, keyFile string) error {
	protector, err := cli.ReadProtector(c)
	if err != nil {
		return err
	}

	key, err := keyfile.LoadSM2(keyFile, protector)
	if err != nil {
		return err
	}

	statement := signedfile.Statement{
		Subject: s.Subject,
		Serial:  signedfile.NextSerial(s.SerialsFile, uint64(time.Now().UnixMilli())),
	}
	if statement.Files, err = signedfile.HashFiles(filepath.Dir(s.Path), s.coveredFiles); err != nil {
		return err
	}

	signedText, err := signedfile.Sign([]byte(s.flagsText), statement, key)
	if err != nil {
		return err
	}

	if err := keydir.WriteFile(s.Path, signedText); err != nil {
		return err
	}

	pin := signedfile.Pin{KeyID: key.Public().ID(), MinSerial: statement.Serial, Subject: s.Subject}.String()
	return cli.Emitf(c, map[string]string{"pin": pin}, "%s=%s\n", signedfile.PinEnvVar, pin)
}

func (s serviceSettings) enforceSignature(c *cobra.Command) (err error) {
	if s.Text, err = userfile.Read(s.Path, config.MaxFileBytes); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	verifier, err := signedfile.Open(s.Config)
	if verifier == nil {
		return err
	}

	if string(signedfile.Body(s.Text)) != s.flagsText {
		return trust.Refuse(trust.BadSignature,
			"the flags differ from those in %s; use --sign-with to sign the new flags", s.Path)
	}

	c.SetContext(context.WithValue(c.Context(), verifierContextKey{}, verifier))
	return verifier.Enforce(cli.NewServiceLogger(c, slog.LevelInfo))
}

type verifierContextKey struct{}

// settingsVerifier returns the verifier of a command that is wrapped by withSignedSettings, or nil.
func settingsVerifier(c *cobra.Command) *signedfile.Verifier {
	v, _ := c.Context().Value(verifierContextKey{}).(*signedfile.Verifier)
	return v
}
