package issuer

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/keys/keydir"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/node/keys/keyholder"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// HolderCommand replaces a wallet for trials.
func HolderCommand() *cobra.Command {
	return cli.Group("holder", "For holders: keys and presentations of SD-JWTs, and codes that allow a question", holderInit(), holderPresent(), holderCode())
}

type holderInitOutput struct {
	File string            `json:"file"`
	Key  *sm2sig.PublicKey `json:"key"`
}

func holderInit() *cobra.Command {
	var file string
	c := cli.Command("init --key FILE", cobra.NoArgs, "Generate a holder's key and print the public key for `hutong issuer issue --holder`")
	c.Flags().StringVar(&file, "key", "", "file to create; it must not exist")
	cli.Require(c, "key")
	return cli.Does(c, func([]string) error {
		guard, err := cli.NewGuard(c)
		if err != nil {
			return err
		}
		if _, err := os.Lstat(file); err == nil {
			return fmt.Errorf("generating a holder's key: %s exists", file)
		}
		key, err := keydir.NewKey(file, keyholder.RoleWallet, guard)
		if err != nil {
			return err
		}
		text, err := key.Public().MarshalText()
		if err != nil {
			return err
		}
		return cli.Emit(c, holderInitOutput{file, key.Public()}, func(w words.Printer) { w.Printf("%s\n", text) })
	})
}

type presentOutput struct {
	Credential string `json:"credential"`
	Shown      int    `json:"shown"`    // disclosures in it
	Withheld   int    `json:"withheld"` // claims whose disclosures are left out, and decoys
}

func holderPresent() *cobra.Command {
	var key, nonce, audience string
	var show []string
	c := cli.Command("present FILE|TEXT|- [--show NAME]… [--key FILE --nonce N --audience WHO]", cobra.ExactArgs(1),
		"Disclose selected claims, and prove to one verifier that the credential is yours")
	c.Flags().StringArrayVar(&show, "show", nil, "name of a claim to disclose; may be repeated (default: no optional claim)")
	c.Flags().StringVar(&key, "key", "", "file with the holder's key, which signs the presentation")
	c.Flags().StringVar(&nonce, "nonce", "", "the verifier's nonce, which prevents replay")
	c.Flags().StringVar(&audience, "audience", "", "the verifier's name")
	c.MarkFlagsRequiredTogether("key", "nonce", "audience")
	return cli.Does(c, func(args []string) error {
		text, err := cli.CredentialText(c, args[0])
		if err != nil {
			return err
		}
		if !strings.Contains(text, "~") {
			return errors.New("this is not an SD-JWT; no other format supports selective disclosure")
		}
		shown, err := sdjwt.Present([]byte(text), show...)
		if err != nil {
			return err
		}
		if key != "" {
			if shown, err = bind(c, shown, key, audience, nonce); err != nil {
				return err
			}
		}
		token, err := sdjwt.Parse(shown)
		if err != nil {
			return err
		}
		out := presentOutput{string(shown), token.Disclosed, token.Withheld}
		return cli.Emit(c, out, func(w words.Printer) { w.Printf("%s\n", shown) })
	})
}

// bind adds the holder's proof for one verifier.
func bind(c *cobra.Command, presentation []byte, file, audience, nonce string) ([]byte, error) {
	guard, err := cli.ReadGuard(c)
	if err != nil {
		return nil, err
	}
	key, err := keyfile.LoadSM2(file, guard)
	if err != nil {
		return nil, err
	}
	return sdjwt.Bind(presentation, audience, nonce, cli.Now(), key)
}

// holderKey reads a holder's public key: the text that holder init printed, or a file with it.
func holderKey(argument string) (*sdjwt.HolderKey, error) {
	text := argument
	if f, err := os.Open(argument); err == nil {
		defer f.Close()
		data, err := io.ReadAll(io.LimitReader(f, 4096))
		if err != nil {
			return nil, err
		}
		text = string(data)
	}
	key := new(sm2sig.PublicKey)
	if err := key.UnmarshalText([]byte(strings.TrimSpace(text))); err != nil {
		return nil, errors.New("--holder: want a public key as `hutong holder init` prints it, or a file with one")
	}
	return sdjwt.HolderSM2(key), nil
}

func holderCode() *cobra.Command {
	var q api.HolderCodeRequest
	c := cli.Command("code --node URL --province CODE --authority USCC --purpose TEXT IDENTIFIER", cobra.ExactArgs(1),
		"As the holders' platform, allow one question about a credential within ten minutes")
	cli.ParsedFlag(c, &q.Province, trust.ParseProvince, "province", "", "the asker's province")
	c.Flags().StringVar(&q.Authority, "authority", "", "unified social credit code of the asker")
	c.Flags().StringVar(&q.Purpose, "purpose", "", "the exact purpose that the asker will state")
	cli.ParsedFlag(c, &q.Operation, cli.OneOf(ask.Info, ask.Copy), "operation", "", "info or copy (default: either)")
	c.Flags().IntVar(&q.CopyDays, "copy-days", 30, "the longest life of a copy: 1 to 90")
	cli.Require(c, "province", "authority", "purpose")
	return cli.WithNode(c, "the platform's access token", func(n *client.Client, token string, args []string) error {
		q.Identifier = args[0]
		code, err := n.HolderCode(c.Context(), token, q)
		if err != nil {
			return err
		}
		return cli.Emitf(c, code, "%s\n", code.HolderCode)
	})
}
