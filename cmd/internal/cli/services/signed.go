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
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/config/signedfile"
	"github.com/hutong-project/hutong/node/keys/keydir"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// A serviceSettings is the configuration of a service that has only flags. DIR/NAME.signed records and signs it.
type serviceSettings struct {
	signedfile.Config
	flags   string
	covered []string
}

// signedService adds --sign-with to a finished command with --dir, and checks the signature before the command runs. The signature covers
// the named flags, the CA files, and files in the directory.
func signedService(c *cobra.Command, flags []string, files ...string) *cobra.Command {
	keyFile := c.Flags().String("sign-with", "", "sign these settings with this key from hutong config init, print the pin and exit")
	serve := c.RunE
	return cli.Does(c, func(args []string) error {
		stem := filepath.Join(c.Flag("dir").Value.String(), c.Name())
		s := serviceSettings{covered: files, Config: signedfile.Config{
			Path: stem + ".signed", Serials: stem + ".serials", Subject: c.Name(), Pin: os.Getenv(signedfile.PinVariable),
		}}
		for _, name := range append(flags, "listen", "tlcp-server-cert", "tlcp-client-ca") {
			s.flags += fmt.Sprintf("%s: %q\n", name, c.Flag(name).Value)
		}
		cas := []string{c.Flag("tlcp-client-ca").Value.String()}
		if c.Flag("node") != nil {
			cas = append(cas, os.Getenv(nodeclient.CAVariable))
			s.flags += fmt.Sprintf("%s: %q\n", "cacert", cas[1])
		}
		for _, ca := range cas {
			if absolute, err := filepath.Abs(ca); err != nil {
				return err
			} else if ca != "" {
				s.covered = append(s.covered, absolute)
			}
		}
		if *keyFile != "" {
			return s.sign(c, *keyFile)
		}
		if err := s.enforce(c); err != nil {
			return err
		}
		return serve(c, args)
	})
}

func (s serviceSettings) sign(c *cobra.Command, keyFile string) error {
	guard, err := cli.ReadGuard(c)
	if err != nil {
		return err
	}
	key, err := keyfile.LoadSM2(keyFile, guard)
	if err != nil {
		return err
	}
	statement := signedfile.Statement{Subject: s.Subject, Serial: signedfile.NextSerial(s.Serials, uint64(time.Now().UnixMilli()))}
	if statement.Files, err = signedfile.Describe(filepath.Dir(s.Path), s.covered); err != nil {
		return err
	}
	text, err := signedfile.Sign([]byte(s.flags), statement, key)
	if err == nil {
		err = keydir.Write(s.Path, text)
	}
	if err != nil {
		return err
	}
	pin := signedfile.Pin{Key: key.Public().ID(), Serial: statement.Serial, Subject: s.Subject}.String()
	return cli.Emitf(c, map[string]string{"pin": pin}, "%s=%s\n", signedfile.PinVariable, pin)
}

func (s serviceSettings) enforce(c *cobra.Command) (err error) {
	if s.Text, err = keydir.Read(s.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	v, err := signedfile.Open(s.Config)
	if v == nil {
		return err
	}
	if string(signedfile.Body(s.Text)) != s.flags {
		return trust.Refuse(trust.BadSignature, "the flags differ from those in %s; --sign-with signs new ones", s.Path)
	}
	nodeclient.SetVerifier(v)
	c.SetContext(context.WithValue(c.Context(), verifierKey{}, v))
	return v.Enforce(cli.ServiceLog(c, slog.LevelInfo))
}

type verifierKey struct{}

// verifierOf returns the verifier of a signedService, or nil.
func verifierOf(c *cobra.Command) *signedfile.Verifier {
	v, _ := c.Context().Value(verifierKey{}).(*signedfile.Verifier)
	return v
}
