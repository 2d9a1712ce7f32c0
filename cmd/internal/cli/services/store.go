package services

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/query"
)

// StoreCommand returns `hutong store`.
func StoreCommand() *cobra.Command {
	return cli.Group("store", "Run a small licence store, for trials and for provinces that do not have one",
		newStoreInitCommand(), newStoreRunCommand(), newStoreAddCommand(), newStoreListCommand(),
		newStoreRemoveCommand(), newStoreCodeCommand())
}

const storeDirUsage = "the store's directory"

func newStoreRunCommand() *cobra.Command {
	c := cli.Command("run", cobra.NoArgs, "Serve the store's licences to the province's nodes")
	c.Long = `Serves sealed OFD files to the province's nodes over the adapter, GB/T 36906 and CertShare
interfaces, until it receives SIGINT or SIGTERM. Stop the store before you use the add, list or
remove commands. A running store accepts new files at POST /licences.`
	listenAddr := c.Flags().
		String("listen", "127.0.0.1:8200", "host:port to listen on; any address other than loopback requires TLS")
	issuerDirs := c.Flags().StringArray("issuer", nil,
		"key directory of an authority, used to seal copies of its licences; may be repeated")
	fontPaths := cli.FontFlag(c)
	certFile := c.Flags().String("tls-certificate", "", "PEM file with the server's certificate chain")
	keyFile := c.Flags().String("tls-key", "", "PEM file with the server's key")
	c.MarkFlagsRequiredTogether("tls-certificate", "tls-key")
	listenOn := addTLCPServerFlags(c, func(address string) (net.Listener, error) {
		return listenTLSOrLoopback(address, *certFile, *keyFile)
	})

	c.MarkFlagsMutuallyExclusive("tls-certificate", "tlcp-server-cert")
	withStore(c, issuerDirs, func(store *licencestore.Store, protector keyfile.Protector, _ []string) error {
		if len(*issuerDirs) > 0 {
			fonts, err := cli.LoadFonts(c, *fontPaths)
			if err != nil {
				return err
			}

			store.SetFonts(fonts)
		}

		listener, err := listenOn(*listenAddr, protector)
		if err != nil {
			return err
		}

		store.SetFileVerifier(settingsVerifier(c))
		return store.Serve(c.Context(), listener, cli.NewServiceLogger(c, slog.LevelInfo))
	})

	return withSignedSettings(c)
}

// listenTLSOrLoopback listens with TLS if certFile is set. Otherwise it accepts only a loopback
// address.
func listenTLSOrLoopback(address, certFile, keyFile string) (net.Listener, error) {
	if certFile != "" {
		pair, err := loadTLSKeyPair(certFile, keyFile)
		if err != nil {
			return nil, err
		}

		return tls.Listen("tcp", address, &tls.Config{Certificates: []tls.Certificate{pair}})
	}

	tcpAddr, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}

	if !tcpAddr.IP.IsLoopback() {
		return nil, errors.New("--listen: responses contain personal data and must not cross the network unencrypted; use a loopback address, or add --tls-certificate and --tls-key")
	}

	return net.Listen("tcp", tcpAddr.String())
}

// loadTLSKeyPair is like tls.LoadX509KeyPair, but also accepts a key that a key server has wrapped.
func loadTLSKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	chain, chainErr := userfile.ReadText(certFile)
	keyPEM, err := userfile.ReadText(keyFile)
	if keyfile.ProtectionOf(keyPEM) == keyfile.ByKeyServer {
		keyPEM, err = keyfile.LoadSecret(keyFile, cli.KeyServerProtector())
	}

	if err := errors.Join(chainErr, err); err != nil {
		return tls.Certificate{}, err
	}

	return tls.X509KeyPair(chain, keyPEM)
}

// withStore adds --dir and runs action on the open store. issuerDirs lists the key directories of
// its sealers.
func withStore(
	c *cobra.Command,
	issuerDirs *[]string,
	action func(s *licencestore.Store, protector keyfile.Protector, args []string) error,
) *cobra.Command {
	cli.ShowKeyFlags(c)
	dir := c.Flags().String("dir", ".", storeDirUsage)
	return cli.SetAction(c, func(args []string) error {
		protector, err := cli.ReadProtector(c)
		if err != nil {
			return err
		}

		sealers := make([]copies.Sealer, len(*issuerDirs))
		for i, path := range *issuerDirs {
			a, err := authority.Load(path, protector)
			if err != nil {
				return err
			}

			if sealers[i], err = a.OpenSealer(); err != nil {
				return err
			}
		}

		if err := keydir.CheckOwnerIfRoot(*dir); err != nil {
			return err
		}

		s, err := licencestore.Open(*dir, protector, sealers...)
		if err != nil {
			return err
		}

		return errors.Join(action(s, protector, args), s.Close())
	})
}

func newStoreInitCommand() *cobra.Command {
	c := cli.Command("init", cobra.NoArgs, "Create an empty store with its key and tokens")
	cli.ShowKeyFlags(c)
	dir := c.Flags().String("dir", ".", "a new or empty directory")
	return cli.SetAction(c, func([]string) error {
		protector, err := cli.ReadProtectorForNewKeys(c)
		if err != nil {
			return err
		}

		if err := licencestore.Create(*dir, protector); err != nil {
			return err
		}

		tokenFile := filepath.Join(*dir, licencestore.NodeTokenFile)
		return cli.Emitf(c, map[string]string{"dir": *dir, "tokenFile": tokenFile},
			"created a store in %s; copy %s into the province's key directory as store-NAME.token, where NAME is the store's name in settings.yaml\n",
			*dir, tokenFile)
	})
}

func newStoreAddCommand() *cobra.Command {
	c := cli.Command("add FILE...", cobra.MinimumNArgs(1),
		"Add sealed OFD originals, replacing those with the same identifiers")
	return withStore(c, new([]string), func(s *licencestore.Store, _ keyfile.Protector, files []string) error {
		cli.PrintTargetDir(c, c.Flag("dir").Value.String())
		var addedLicences []query.SearchResult
		for _, name := range files {
			content, err := userfile.Read(name, formats.MaxFileSize)
			if err != nil {
				return fmt.Errorf("adding %s (%d files already added): %w", name, len(addedLicences), err)
			}

			licence, err := s.Add(content)
			if err != nil {
				return fmt.Errorf("adding %s (%d files already added): %w", name, len(addedLicences), err)
			}

			addedLicences = append(addedLicences, licence.Summary())
		}

		return emitLicences(c, addedLicences)
	})
}

func newStoreListCommand() *cobra.Command {
	c := cli.Command("list", cobra.NoArgs, "Print the identifier and title of every licence")
	return withStore(c, new([]string), func(s *licencestore.Store, _ keyfile.Protector, _ []string) error {
		licences := []query.SearchResult{}
		if err := s.ForEach(func(l *licencestore.Licence) { licences = append(licences, l.Summary()) }); err != nil {
			return err
		}

		slices.SortFunc(
			licences,
			func(a, b query.SearchResult) int { return strings.Compare(a.Identifier, b.Identifier) },
		)
		return emitLicences(c, licences)
	})
}

func newStoreRemoveCommand() *cobra.Command {
	c := cli.Command("remove IDENTIFIER", cobra.ExactArgs(1), "Delete a licence from the store, without revoking it")
	return withStore(c, new([]string), func(s *licencestore.Store, _ keyfile.Protector, args []string) error {
		cli.PrintTargetDir(c, c.Flag("dir").Value.String())
		if err := s.Remove(args[0]); err != nil {
			return err
		}

		return cli.Emitf(c, map[string]string{"removed": args[0]}, "removed %s\n", args[0])
	})
}

func newStoreCodeCommand() *cobra.Command {
	c := cli.Command("code --start TEXT IDENTIFIER...", cobra.MinimumNArgs(1),
		"Create a live code for one holder's licences, as the province's app would")
	c.Long = `Requests a code from the running store: the prefix given in --start, followed by 32 hexadecimal
digits. Anyone who has it can use it once, within 5 minutes.`
	cli.ShowGlobalFlags(c, "key-server")
	dir := c.Flags().String("dir", ".", storeDirUsage)
	prefix := cli.RequiredFlag(c, "start", "prefix of the code, as defined in the province's pattern")
	url := c.Flags().String("url", "http://127.0.0.1:8200", "address of the running store")
	return cli.SetAction(c, func(identifiers []string) error {
		if config.ParseBaseURL(*url) == nil || config.IsCleartextURL(*url) {
			return errors.New("--url must be an https address, or an http address on this machine")
		}

		token, err := keyfile.LoadSecret(filepath.Join(*dir, licencestore.AdminTokenFile), cli.KeyServerProtector())
		if err != nil {
			return keydir.WithRemedy(err, "hutong store init")
		}

		code, err := licencestore.RequestCode(c.Context(), *url, string(token), licencestore.CodeRequest{
			Start:       *prefix,
			Identifiers: identifiers,
		})
		if err != nil {
			return err
		}

		return cli.Emitf(c, code, "%s\n", code.Code)
	})
}

func emitLicences(c *cobra.Command, licences []query.SearchResult) error {
	return cli.Emit(c, map[string][]query.SearchResult{"licences": licences}, func(w i18n.Printer) {
		for _, l := range licences {
			w.Printf("%s  %q\n", l.Identifier, l.Name)
		}
	})
}
