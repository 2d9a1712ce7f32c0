package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/config/signedfile"
	"github.com/hutong-project/hutong/node/keys/keydir"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// uncheckedProvinceDir is provinceDir for the commands that sign files as they are.
var uncheckedProvinceDir = keyDir[*province.Province]{usage: provinceDir.usage, load: province.Load}

func configCommand() *cobra.Command {
	return group("config", "Sign and verify access.yaml and the nodes' configurations", configInit(), configSign(), configVerify())
}

func configInit() *cobra.Command {
	c := command("init --dir DIR", cobra.NoArgs, "Create the key for configurations, sign all files and print the nodes' pins")
	return uncheckedProvinceDir.withKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		if err := p.Signatures().Enable(guard); err != nil {
			return err
		}
		return emitPins(c, p)
	})
}

func configSign() *cobra.Command {
	c := command("sign --dir DIR [FILE...]", cobra.ArbitraryArgs, "Sign all files as they are after a manual edit, or only the named ones")
	return uncheckedProvinceDir.withKeys(c, func(p *province.Province, guard keyfile.Guard, files []string) error {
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
	return emit(c, map[string][]string{"pins": texts}, func(w io.Writer) {
		fmt.Fprintln(w, "All signatures are valid. Each node needs its line in the environment of its service:")
		for _, text := range texts {
			fmt.Fprintf(verbatim(w), "%s=%s\n", signedfile.PinVariable, text)
		}
	})
}

type configVerifyOutput struct {
	Key    string `json:"key"`
	Pinned bool   `json:"pinned"`
}

func configVerify() *cobra.Command {
	c := command("verify (--dir DIR | --config FILE)", cobra.NoArgs, "Verify the signed files of a key directory or of one node")
	dir := c.Flags().String("dir", "", provinceDir.usage)
	file := c.Flags().String("config", "", "the node's configuration (YAML)")
	exactlyOne(c, "dir", "config")
	return does(c, func([]string) error {
		if *dir != "" {
			return provinceDir.change(*dir, func(p *province.Province) error { return emitPins(c, p) })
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
			err = node.CheckSigned(cfg)
		}
		if err != nil {
			return err
		}
		out := configVerifyOutput{cfg.Source.Signed.Key().String(), cfg.Source.Pin != ""}
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "the configuration, its CA files and its token file are signed by key %s\n", out.Key)
			notePin(w, cfg)
		})
	})
}

func notePin(w io.Writer, cfg *config.Config) {
	if cfg.Source.Signed != nil && cfg.Source.Pin == "" {
		fmt.Fprintf(w, "the signing key was not compared with %s, which the node needs to start\n", signedfile.PinVariable)
	}
}

const signsAnnotation = "signs-files"

// signsFiles marks a command that always changes a signed file, so that it fails before the change if the key is unavailable.
func signsFiles(c *cobra.Command) *cobra.Command {
	c.Annotations = map[string]string{signsAnnotation: "yes"}
	return c
}

// keepSigned runs a command's action on a province's directory and signs the files that it changes.
func keepSigned(c *cobra.Command, p *province.Province, guard func() (keyfile.Guard, error), action func() error) error {
	key := sync.OnceValues(func() (*sm2sig.PrivateKey, error) {
		g, err := guard()
		if err != nil {
			return nil, err
		}
		return p.Signatures().Key(g)
	})
	if c.Annotations[signsAnnotation] != "" && p.Signatures().Enabled() {
		if _, err := key(); err != nil {
			return err
		}
	}
	signed, err := p.Signatures().Keep(key, action)
	for _, file := range signed {
		fmt.Fprintf(stderr(c), "renewed the signature of %s\n", file)
	}
	return err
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
	return provinceDir.change(filepath.Dir(file), func(p *province.Province) error {
		return keepSigned(signsFiles(c), p, func() (keyfile.Guard, error) { return readGuard(c) }, edit)
	})
}
