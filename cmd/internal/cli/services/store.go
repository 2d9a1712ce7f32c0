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
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/query"
)

// StoreCommand returns `hutong store`.
func StoreCommand() *cobra.Command {
	return cli.Group("store", "A small licence store, for trials and for provinces that have none",
		storeInit(), storeRun(), storeAdd(), storeList(), storeRemove(), storeCode())
}

const storeDirUsage = "the store's directory"

func storeRun() *cobra.Command {
	c := cli.Command("run", cobra.NoArgs, "Serve the store's licences to the province's nodes")
	c.Long = `Serves sealed OFD files to the province's nodes as an adapter, in GB/T 36906 and in CertShare, until SIGINT or SIGTERM.
add, list and remove need a stopped store. A running store accepts new files at POST /licences.`
	listen := c.Flags().String("listen", "127.0.0.1:8200", "host:port; any address but loopback needs TLS")
	issuers := c.Flags().StringArray(
		"issuer",
		nil,
		"key directory of an authority, to seal copies of its licences; may be repeated",
	)
	fontPaths := cli.FontFlag(c)
	certificate := c.Flags().String("tls-certificate", "", "PEM file with the server's certificate chain")
	key := c.Flags().String("tls-key", "", "PEM file with the server's key")
	c.MarkFlagsRequiredTogether("tls-certificate", "tls-key")
	listenOn := tlcpServerFlags(c, func(address string) (net.Listener, error) {
		return listenPrivately(address, *certificate, *key)
	})

	c.MarkFlagsMutuallyExclusive("tls-certificate", "tlcp-server-cert")
	withStore(c, issuers, func(s *licencestore.Store, protector keyfile.Protector, _ []string) error {
		if len(*issuers) > 0 {
			set, err := cli.LoadFonts(c, *fontPaths)
			if err != nil {
				return err
			}

			s.SetFonts(set)
		}

		l, err := listenOn(*listen, protector)
		if err != nil {
			return err
		}

		s.SetVerifier(verifierOf(c))
		return s.Serve(c.Context(), l, cli.NewServiceLogger(c, slog.LevelInfo))
	})

	return signedService(c)
}

// listenPrivately listens with TLS, or else on loopback.
func listenPrivately(address, certificate, key string) (net.Listener, error) {
	if certificate != "" {
		pair, err := loadTLSPair(certificate, key)
		if err != nil {
			return nil, err
		}

		return tls.Listen("tcp", address, &tls.Config{Certificates: []tls.Certificate{pair}})
	}

	resolved, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}

	if !resolved.IP.IsLoopback() {
		return nil, errors.New(
			"--listen: the answers are personal data; use a loopback address, or add --tls-certificate and --tls-key",
		)
	}

	return net.Listen("tcp", resolved.String())
}

// loadTLSPair is tls.LoadX509KeyPair for a key that a key server may have wrapped.
func loadTLSPair(certificate, key string) (tls.Certificate, error) {
	chain, chainErr := keydir.Read(certificate)
	private, err := keydir.Read(key)
	if keyfile.ProtectionOf(private) == keyfile.ByKeyServer {
		private, err = keyfile.LoadSecret(key, cli.KeyServerProtector())
	}

	if err := errors.Join(chainErr, err); err != nil {
		return tls.Certificate{}, err
	}

	return tls.X509KeyPair(chain, private)
}

// withStore adds --dir and runs action on the open store. issuers lists the key directories of its
// sealers.
func withStore(
	c *cobra.Command,
	issuers *[]string,
	action func(s *licencestore.Store, protector keyfile.Protector, args []string) error,
) *cobra.Command {
	cli.ShowKeyFlags(c)
	dir := c.Flags().String("dir", ".", storeDirUsage)
	return cli.SetAction(c, func(args []string) error {
		protector, err := cli.ReadProtector(c)
		if err != nil {
			return err
		}

		sealers := make([]copies.Sealer, len(*issuers))
		for i, path := range *issuers {
			a, err := authority.Load(path, protector)
			if err != nil {
				return err
			}

			if sealers[i], err = a.Sealer(); err != nil {
				return err
			}
		}

		if err := keydir.CheckUser(*dir); err != nil {
			return err
		}

		s, err := licencestore.Open(*dir, protector, sealers...)
		if err != nil {
			return err
		}

		return errors.Join(action(s, protector, args), s.Close())
	})
}

func storeInit() *cobra.Command {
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

		token := filepath.Join(*dir, licencestore.NodeTokenFile)
		return cli.Emitf(
			c,
			map[string]string{"dir": *dir, "tokenFile": token},
			"created a store in %s; copy %s into the province's key directory as store-NAME.token, with the store's name in settings.yaml\n",
			*dir,
			token,
		)
	})
}

func storeAdd() *cobra.Command {
	c := cli.Command(
		"add FILE...",
		cobra.MinimumNArgs(1),
		"Add sealed OFD originals, replacing those with the same identifiers",
	)
	return withStore(c, new([]string), func(s *licencestore.Store, _ keyfile.Protector, files []string) error {
		cli.PrintDir(c, c.Flag("dir").Value.String())
		var added []query.Found
		for _, name := range files {
			var l *licencestore.Licence
			file, err := keydir.Read(name)
			if err == nil {
				l, err = s.Add(file)
			}

			if err != nil {
				return fmt.Errorf("adding %s, after %d added files: %w", name, len(added), err)
			}

			added = append(added, l.Summary())
		}

		return emitLicences(c, added)
	})
}

func storeList() *cobra.Command {
	c := cli.Command("list", cobra.NoArgs, "Print the identifier and title of every licence")
	return withStore(c, new([]string), func(s *licencestore.Store, _ keyfile.Protector, _ []string) error {
		all := []query.Found{}
		if err := s.ForEach(func(l *licencestore.Licence) { all = append(all, l.Summary()) }); err != nil {
			return err
		}

		slices.SortFunc(all, func(a, b query.Found) int { return strings.Compare(a.Identifier, b.Identifier) })
		return emitLicences(c, all)
	})
}

func storeRemove() *cobra.Command {
	c := cli.Command("remove IDENTIFIER", cobra.ExactArgs(1), "Delete a licence from the store, without revoking it")
	return withStore(c, new([]string), func(s *licencestore.Store, _ keyfile.Protector, args []string) error {
		cli.PrintDir(c, c.Flag("dir").Value.String())
		if err := s.Remove(args[0]); err != nil {
			return err
		}

		return cli.Emitf(c, map[string]string{"removed": args[0]}, "removed %s\n", args[0])
	})
}

func storeCode() *cobra.Command {
	c := cli.Command(
		"code --start TEXT IDENTIFIER...",
		cobra.MinimumNArgs(1),
		"Make a live code for one holder's licences, as the province's app would",
	)
	c.Long = `Asks the running store for a code: the start and 32 hexadecimal digits. It works once, within 5 minutes, for whoever has it.`
	cli.ShowGlobalFlags(c, "key-server")
	dir := c.Flags().String("dir", ".", storeDirUsage)
	start := cli.RequiredFlag(c, "start", "the start of the province's pattern for these codes")
	url := c.Flags().String("url", "http://127.0.0.1:8200", "address of the running store")
	return cli.SetAction(c, func(identifiers []string) error {
		if config.ParseBaseURL(*url) == nil || config.IsCleartextURL(*url) {
			return errors.New("--url: want an https address, or an http address on this machine")
		}

		token, err := keyfile.LoadSecret(filepath.Join(*dir, licencestore.AdminTokenFile), cli.KeyServerProtector())
		if err != nil {
			return keydir.WithRemedy(err, "hutong store init")
		}

		code, err := licencestore.RequestCode(c.Context(), *url, string(token), licencestore.CodeRequest{
			Start:       *start,
			Identifiers: identifiers,
		})
		if err != nil {
			return err
		}

		return cli.Emitf(c, code, "%s\n", code.Code)
	})
}

func emitLicences(c *cobra.Command, all []query.Found) error {
	return cli.Emit(c, map[string][]query.Found{"licences": all}, func(w i18n.Printer) {
		for _, l := range all {
			w.Printf("%s  %q\n", l.Identifier, l.Name)
		}
	})
}
