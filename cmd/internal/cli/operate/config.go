package operate

import (
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
)

// uncheckedProvinceDir is cli.ProvinceDir for the commands that sign files as they are.
var uncheckedProvinceDir = cli.KeyDir[*province.Province]{Usage: cli.ProvinceDir.Usage, Load: province.Load}

// ConfigCommand returns `hutong config`.
func ConfigCommand() *cobra.Command {
	return cli.Group("config", "Sign and verify access.yaml and the nodes' configurations", configInit(), configSign(), configVerify())
}

func configInit() *cobra.Command {
	c := cli.Command("init --dir DIR", cobra.NoArgs, "Create the key for configurations, sign all files and print the nodes' pins")
	return uncheckedProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		if err := p.Signatures().Enable(guard); err != nil {
			return err
		}
		return emitPins(c, p)
	})
}

func configSign() *cobra.Command {
	c := cli.Command("sign --dir DIR [FILE...]", cobra.ArbitraryArgs, "Sign all files as they are after a manual edit, or only the named ones")
	return uncheckedProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, files []string) error {
		key, err := p.Signatures().Key(guard)
		if err == nil {
			err = p.Signatures().Sign(key, files...)
		}
		if err != nil {
			return err
		}
		return emitPins(c, p)
	})
}

func emitPins(c *cobra.Command, p *province.Province) error {
	pins, err := p.Signatures().Pins()
	if err != nil {
		return err
	}
	texts := []string{}
	for _, pin := range pins {
		texts = append(texts, pin.String())
	}
	return cli.Emit(c, map[string][]string{"pins": texts}, func(w words.Printer) {
		w.Printf("All signatures are valid. Each node needs its line in the environment of its service:\n")
		for _, text := range texts {
			w.Printf("%s=%s\n", signedfile.PinVariable, text)
		}
	})
}

type configVerifyOutput struct {
	Key    string `json:"key"`
	Pinned bool   `json:"pinned"`
}

func configVerify() *cobra.Command {
	c := cli.Command("verify (--dir DIR | --config FILE)", cobra.NoArgs, "Verify the signed files of a key directory or of one node")
	dir := c.Flags().String("dir", "", cli.ProvinceDir.Usage)
	file := c.Flags().String("config", "", "the node's configuration (YAML)")
	cli.ExactlyOne(c, "dir", "config")
	return cli.Does(c, func([]string) error {
		if *dir != "" {
			return cli.ProvinceDir.Change(*dir, func(p *province.Province) error { return emitPins(c, p) })
		}
		// First, so that a change that also breaks the syntax is reported as a change.
		text, err := keydir.Read(*file)
		if err == nil {
			_, err = signedfile.Parse(*file, text)
		}
		if err != nil {
			return err
		}
		cfg, err := config.Load(*file)
		if err == nil {
			err = cfg.CheckSignature()
		}
		if err != nil {
			return err
		}
		out := configVerifyOutput{cfg.Source.Signed.Key().String(), cfg.Source.Pin != ""}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("the configuration, its CA files and its token file are signed by key %s\n", out.Key)
			notePin(w, cfg)
		})
	})
}

func notePin(w words.Printer, cfg *config.Config) {
	if cfg.Source.Signed != nil && cfg.Source.Pin == "" {
		w.Printf("the signing key was not compared with %s, which the node needs to start\n", signedfile.PinVariable)
	}
}

var errSignedElsewhere = errors.New("the configuration is signed and was left unchanged; update its members in the key directory and copy it again")

// editConfig runs edit on a node's configuration. It returns errSignedElsewhere for a signed file outside a key directory.
func editConfig(c *cobra.Command, file string, edit func() error) error {
	if text, _ := keydir.Read(file); !signedfile.IsSigned(text) {
		return edit()
	}
	if _, err := province.Load(filepath.Dir(file)); err != nil {
		return errSignedElsewhere
	}
	return cli.ProvinceDir.Change(filepath.Dir(file), func(p *province.Province) error {
		return cli.KeepSigned(cli.SignsFiles(c), p, func() (keyfile.Guard, error) { return cli.ReadGuard(c) }, edit)
	})
}
