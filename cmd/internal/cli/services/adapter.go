package services

import (
	"bytes"
	"cmp"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/upstream"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/licenseapp"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/sealedfile"
)

// AdapterCommand returns `hutong adapter`.
func AdapterCommand() *cobra.Command {
	return cli.Group("adapter", "Connect a licence store that has its own interface",
		newAdapterCheckCommand(), newAdapterLicenseAppCommand())
}

func newAdapterCheckCommand() *cobra.Command {
	c := cli.Command("check --url URL --token-file FILE IDENTIFIER", cobra.ExactArgs(1),
		"Check that an adapter follows the contract, using a licence from its store")
	c.Long = `Looks up the licence by each of its numbers and holders, fetches its file, and also requests
licences that do not exist. IDENTIFIER is a 证照标识 or LOCAL:TYPE:ISSUER:NUMBER. The command does not
print personal data. The exit code is 1 if the adapter breaks a rule.`
	cli.ShowGlobalFlags(c, "key-server")
	url := cli.RequiredFlag(c, "url", "the adapter's address, as in the node's \"stores\" setting")
	tokenFile := cli.RequiredFlag(c, "token-file", "file with the token that the nodes use to call the adapter")
	caFile := c.Flags().String("ca", "", "PEM file with the adapter's CAs (default: the system's CAs)")
	codeFile := c.Flags().String("code-file", "",
		"file with an unused live code for the licence; the check uses up the code")
	probe := adapter.Probe{Usage: adapter.Usage{Purpose: "接口检查"}}
	c.Flags().StringVar(&probe.PatternID, "pattern", "", "id of a pattern whose codes the adapter resolves")
	c.Flags().StringVar(&probe.Usage.Matter.Code, "matter-code", "",
		"code of the service matter (事项编码); some stores require it")
	c.Flags().StringVar(&probe.Usage.Matter.Name, "matter-name", "", "name of the service matter")
	return cli.SetAction(c, func(args []string) (err error) {
		if err := identifier.Check(args[0]); err != nil {
			return err
		}

		if probe.Sample, err = identifier.ParseName(identifier.Canonical(args[0])); err != nil {
			return err
		}

		homeProvince, _ := identifier.HomeProvince(probe.Sample.Issuer)

		// the issuer asks about its own licence
		probe.Usage.Requester = adapter.Requester{
			Province:  cmp.Or(homeProvince, "100000"),
			Authority: probe.Sample.Issuer,
		}
		if *codeFile != "" {
			if probe.PatternID == "" {
				return errors.New("--code-file requires --pattern")
			}

			if probe.Code, err = userfile.ReadText(*codeFile); err != nil {
				return err
			}

			probe.Code = bytes.TrimRight(probe.Code, "\r\n")
		}

		store, err := openAdapter(*url, *tokenFile, *caFile)
		if err != nil {
			return err
		}
		defer store.Close()

		probe.Adapter = store
		probe.WrongTokenAdapter = store.WithWrongToken()
		return emitFindings(c, probe.Run(c.Context()))
	})
}

func openAdapter(url, tokenFile, caFile string) (*upstream.Client, error) {
	if config.ParseBaseURL(url) == nil || config.IsCleartextURL(url) {
		return nil, errors.New("--url must be an https address, or an http address on this machine")
	}

	store, err := upstream.Open(
		config.Store{Dialect: config.AdapterDialect, Address: url, TokenFile: tokenFile},
		cli.KeyServerProtector(),
	)
	if err != nil {
		return store, err
	}

	if caFile == "" {
		return store, nil
	}

	roots, err := userfile.ReadRoots(caFile)
	store.UseRoots(roots)
	return store, err
}

func emitFindings(c *cobra.Command, findings []adapter.Finding) error {
	type ruleResult struct {
		Rule   string `json:"rule"`
		Result string `json:"result"` // kept, broken or not-offered
		Why    string `json:"why,omitzero"`
		// The remaining members describe the store's file.
		File       string              `json:"file,omitzero"` // copy or original
		Format     string              `json:"format,omitzero"`
		NotChecked []sealedfile.Aspect `json:"notChecked,omitzero"`
	}
	var ruleResults []ruleResult
	var resultErr error
	for _, f := range findings {
		r := ruleResult{Rule: f.Rule, Result: "kept"}
		if errors.Is(f.Err, adapter.ErrNotOffered) {
			r.Result = "not-offered"
		} else if f.Err != nil {
			r.Result = "broken"
			r.Why = f.Err.Error()
			resultErr = cli.ExitCodeError(cli.ExitRefused)
		}

		if f.File != nil {
			r.File = "copy"
			r.Format = f.File.Format
			r.NotChecked = []sealedfile.Aspect{sealedfile.RightToIssue, sealedfile.Revocation}
			if f.File.IsOriginal() {
				r.File = "original"
				r.Why = f.File.NotCopyErr.Error()
			}
		}

		if f.IsSignedAgain {
			r.NotChecked = append(r.NotChecked, sealedfile.OtherSignatures)
		}

		ruleResults = append(ruleResults, r)
	}

	err := cli.Emit(c, map[string][]ruleResult{"rules": ruleResults}, func(w i18n.Printer) {
		for i, r := range ruleResults {
			switch r.Result {
			case "kept":
				w.Printf("rule %s: passed\n", r.Rule)
			case "broken":
				w.Printf("rule %s: FAILED: %v\n", r.Rule, findings[i].Err)
			default:
				w.Printf("rule %s: the adapter does not offer this lookup\n", r.Rule)
			}

			if file := findings[i].File; file != nil {
				printStoreFile(w, file)
			}

			if findings[i].IsSignedAgain {
				w.Printf("Not checked: the file was signed again with a second key. A node delivers it only if both keys are listed for its authority.\n")
			}
		}
	})
	if err != nil {
		return err
	}

	return resultErr
}

func printStoreFile(w i18n.Printer, file *copies.File) {
	format := strings.ToUpper(file.Format)
	if file.IsOriginal() {
		w.Printf("The store returned an intact original (%s): %v.\n", format, file.NotCopyErr)
		w.Printf("An office receives it only with the permission for originals.\n")
	} else {
		w.Printf("The store returned an intact annotated copy (%s) with the requested cause and expiry.\n", format)
	}

	w.Printf("Not checked: whether the signer is in the trust list, and the status of the file and the licence.\n")
}

func newAdapterLicenseAppCommand() *cobra.Command {
	c := cli.Command("license-app --settings FILE --token-file FILE", cobra.NoArgs,
		"Run the adapter for Guangdong's license-app interface")
	c.Long = `Serves the province's nodes until it receives SIGINT or SIGTERM. The adapter logs in to the
licence store and renews its token. It has been tested only against a simulator, never against
a real licence store.`
	cli.ShowKeyFlags(c)
	settingsFile := cli.RequiredFlag(c, "settings",
		"JSON file with the licence store's address, account and types; must have mode 0600")
	tokenFile := cli.RequiredFlag(c, "token-file", "file with the token that the nodes use to call the adapter")
	listenAddr := c.Flags().
		String("listen", "127.0.0.1:8210", "host:port to listen on; any address other than loopback requires TLS")
	certFile := c.Flags().String("tls-certificate", "", "PEM file with the server's certificate chain")
	keyFile := c.Flags().String("tls-key", "", "PEM file with the server's key")
	c.MarkFlagsRequiredTogether("tls-certificate", "tls-key")
	return cli.SetAction(c, func([]string) error {
		settingsJSON, settingsErr := keyfile.LoadSecret(*settingsFile, cli.KeyServerProtector())
		token, err := keyfile.LoadSecret(*tokenFile, cli.KeyServerProtector())
		if err := errors.Join(settingsErr, err); err != nil {
			return err
		}

		if token = bytes.TrimSpace(token); len(token) < minTokenLength {
			return trust.Refuse(trust.Malformed, "--token-file must contain at least %d random characters",
				minTokenLength)
		}

		var cfg licenseapp.Config
		if err := strictjson.Unmarshal(settingsJSON, &cfg); err != nil {
			return fmt.Errorf("%s: %w", *settingsFile, err)
		}

		storeAdapter, err := licenseapp.New(cfg)
		if err != nil {
			return fmt.Errorf("%s: %w", *settingsFile, err)
		}

		defer storeAdapter.Close()

		var listener net.Listener
		if listener, err = listenTLSOrLoopback(*listenAddr, *certFile, *keyFile); err != nil {
			return err
		}

		log := cli.NewServiceLogger(c, slog.LevelInfo)
		isNodeToken := func(candidate string) bool { return subtle.ConstantTimeCompare([]byte(candidate), token) == 1 }
		return adapter.Serve(c.Context(), listener, adapter.Handler(storeAdapter, isNodeToken, log), log)
	})
}

const minTokenLength = 16
