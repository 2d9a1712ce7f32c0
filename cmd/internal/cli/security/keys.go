package security

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/sdnotify"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/tools/keyserver"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"
)

// deviceFlagNames are the flags that have no meaning without --library.
var deviceFlagNames = []string{"program", "master-index", "sessions", "device-timeout", "short-decrypt"}

const keyServerDirUsage = "the key server's directory"

// KeysCommand returns `hutong keys`.
func KeysCommand() *cobra.Command {
	return cli.Group("keys", "Store keys outside the node, in a key server or a GM/T 0018 device",
		newKeysInitCommand(), newKeysServeCommand(), newKeysImportCommand(), newKeysReportCommand(),
		newKeysRepairCommand(), newKeysDestroyCommand(), newKeysPassphraseCommand(), newKeysRequestCommand(),
		newKeysExportCommand())
}

type keysDirOutput struct {
	Dir string `json:"dir"`
}

func newKeysInitCommand() *cobra.Command {
	var device sdf.Settings
	c := cli.Command("init --dir DIR [--from DIR | --library FILE]", cobra.NoArgs, "Create a key server")
	c.Long = `Creates keyserver.json, with one master key for node keys and another for offline keys. A key
server created with --from gets only the master key for node keys. Back up this file: without
it, all of the key server's keys are lost. To replace a master key, create a new key server and
rotate the keys.

To use a device, install the release file whose name ends in -sdf as /usr/local/bin/hutong-sdf;
the packages do not include it. Create signing and encryption key pairs with the vendor's tool,
all with the same access password, which becomes the key server's PIN. Pass --library to this
command, and pass the unused pairs as --indexes when you run the key server. Assign each index
to only one key server.

The nodes' devices must have the master key and the node keys at the same indexes. Do not store
offline keys in these devices, because the PIN unlocks every index. Under systemd, allow access
to the device in the sandbox of hutong-keys.service.

Imported and derived keys are used in software. The library must provide the
SDF_InternalDecrypt_ECC extension. A key in a device can decrypt at most 128 bytes, so use an
imported key for CertShare. No real device has been tested.`
	dir := cli.RequiredFlag(c, "dir", keyServerDirUsage)
	f := c.Flags()
	sourceDir := f.String("from", "",
		"create a key server for a node from the one in this directory, sharing its node keys and its passphrase or device")
	f.StringVar(&device.Library, "library", "",
		"absolute path of a device's GM/T 0018 library (default: keys in software)")
	f.StringVar(&device.Program, "program", "/usr/local/bin/hutong-sdf", "the program that loads the library")
	f.Uint32Var(&device.MasterIndex, "master-index", 1, "index of the device's encryption key that wraps secrets")
	f.IntVar(&device.Sessions, "sessions", 4, "number of concurrent calls to the device")
	f.IntVar(&device.TimeoutSeconds, "device-timeout", 5, "timeout for each call to the device, in seconds")
	f.BoolVar(&device.ShortDecrypt, "short-decrypt", false,
		"set this if the library's SDF_InternalDecrypt_ECC has no uiAlgID argument")
	c.MarkFlagsMutuallyExclusive("from", "library")
	createKeyServer := func() error {
		var deviceSettings *sdf.Settings
		if device.Library != "" {
			deviceSettings = &device
		} else if slices.ContainsFunc(deviceFlagNames, f.Changed) {
			return errors.New("the device flags require --library")
		}

		if *sourceDir != "" {
			return keyserver.Clone(*sourceDir, *dir)
		}

		passphrase, err := readKeyServerPassphrase(c, deviceSettings == nil)
		if err != nil {
			return err
		}

		if deviceSettings == nil { // a device's PIN is set with the vendor's tool
			if err := cli.CheckNewPassphrase(passphrase); err != nil {
				return err
			}
		}

		return keyserver.CreateWithDevice(*dir, passphrase, deviceSettings)
	}

	return cli.SetAction(c, func([]string) error {
		if err := createKeyServer(); err != nil {
			return err
		}

		return cli.Emitf(c, keysDirOutput{*dir},
			"Created a key server in %s. Back up keyserver.json: without it, the key server's keys are lost.\n", *dir)
	})
}

func newKeysServeCommand() *cobra.Command {
	var cfg keyserver.Config
	c := cli.Command("serve --dir DIR --socket PATH", cobra.NoArgs, "Run a key server")
	c.Long = `Runs a key server until it receives SIGINT or SIGTERM. The server reads its passphrase, or the
device's PIN, from the systemd credential keyserver-passphrase, from a prompt, or from standard
input. The socket is accessible to the server's own user and group.

A key's role determines what it may do. The key server checks what kind of statement it signs,
not whether it is true. The node roles are:
  head                           signs heads, receipts and the province's request
  operator                       signs status batches, queries and responses
  audit                          signs segments of the audit log
  encryption                     decrypts queries and responses
  storage, cluster-secret        derive keys
  tlcp-sign, tlcp-encrypt        sign and decrypt in a handshake
  secret                         wraps any secret but an SM2 key; the node receives the plaintext

The offline roles are:
  national, list                 sign national lists and trust lists
  root, ca                       sign certificates and CRLs
  credential                     signs codes, seals and sealed files
  status                         signs status batches and issuer heartbeats
  login                          signs HTTP requests
  config                         signs province settings, bundles and configurations
  audit-reader, offline-secret   decrypt audit logs; wrap secrets

The key usage log has a line for each use or refusal, and the key server refuses to sign while
it cannot write to this log. An attacker can push out old lines with a flood of requests, and
replacing the whole log with an older copy goes unnoticed, so keep copies of the log files and
the reports elsewhere.`
	dir := cli.RequiredFlag(c, "dir", keyServerDirUsage)
	socket := cli.RequiredFlag(c, "socket", "the key server's Unix socket")
	roles := c.Flags().
		String("roles", "node", "roles that clients may use: node, all, or a comma-separated list of roles")
	indexes := c.Flags().
		String("indexes", "", "indexes of the device's unused key pairs, to be used for new keys, such as 2-40")
	c.Flags().IntVar(&cfg.UsageLogMiB, "usage-log-mib", keyserver.DefaultUsageLogMiB,
		"maximum size of the key usage log in MiB; the oldest lines are deleted")
	return cli.SetAction(c, func([]string) (err error) {
		cfg.Dir = *dir
		cfg.Logger = cli.NewServiceLogger(c, slog.LevelInfo)
		if cfg.Roles, err = keyclient.ParseRoles(*roles); err != nil {
			return err
		}

		if cfg.DeviceIndexes, err = parseDeviceIndexes(*indexes); err != nil {
			return err
		}

		return withKeyServer(c, cfg, func(s *keyserver.Server) error {
			return serveKeyServer(c.Context(), s, *socket, cfg.Logger)
		})
	})
}

func serveKeyServer(ctx context.Context, keyServer *keyserver.Server, socket string, log *slog.Logger) error {
	notifier, err := sdnotify.Connect(log)
	if err != nil {
		return err
	}

	listener, err := keyserver.Listen(socket)
	if err != nil {
		return err
	}

	log.Info("the key server is serving", "socket", socket)
	pingClient := keyclient.New(keyclient.Config{Socket: socket})
	defer pingClient.Close()

	var wg sync.WaitGroup
	defer wg.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	wg.Go(func() { notifier.NotifyServing(ctx, func(context.Context) error { return pingClient.Ping() }) })
	return keyServer.Serve(ctx, listener)
}

func parseDeviceIndexes(text string) (indexes []uint32, _ error) {
	if text == "" {
		return nil, nil
	}

	firstText, lastText, _ := strings.Cut(text, "-")
	first, firstErr := strconv.ParseUint(firstText, 10, 16)
	last, lastErr := strconv.ParseUint(lastText, 10, 16)
	if firstErr != nil || lastErr != nil || first == 0 || first > last {
		return nil, fmt.Errorf("invalid --indexes %.20q: expected a range such as 2-40", text)
	}

	for i := first; i <= last; i++ {
		indexes = append(indexes, uint32(i))
	}

	return indexes, nil
}

// withKeyServer opens the key server in cfg.Dir with its passphrase, runs action, and closes the
// server.
func withKeyServer(c *cobra.Command, cfg keyserver.Config, action func(*keyserver.Server) error) (err error) {
	if err := keydir.CheckOwnerIfRoot(cfg.Dir); err != nil {
		return err
	}

	if cfg.Passphrase, err = readKeyServerPassphrase(c, false); err != nil {
		return err
	}

	s, err := keyserver.Open(cfg)
	clear(cfg.Passphrase)
	if err != nil {
		return err
	}

	return errors.Join(action(s), s.Close())
}

// readKeyServerPassphrase does not accept a passphrase file or an environment variable, because
// either would leave the passphrase in plaintext next to the keys.
func readKeyServerPassphrase(c *cobra.Command, isNewPassphrase bool) ([]byte, error) {
	if cli.PassphraseFile(c) != "" {
		return nil, errKeyServerPassphrase
	}

	if err := keyserver.HardenProcess(); err != nil {
		return nil, err
	}

	if dir := os.Getenv("CREDENTIALS_DIRECTORY"); dir != "" {
		f, err := os.Open(filepath.Join(dir, "keyserver-passphrase"))
		if err == nil {
			defer f.Close()
			return readPassphraseLine(f)
		}

		if !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
	}

	return promptKeyServerPassphrase(c, isNewPassphrase)
}

var errKeyServerPassphrase = errors.New("the key server's passphrase must be 1 to 1024 bytes long and come from a prompt, standard input or the systemd credential keyserver-passphrase")

func promptKeyServerPassphrase(c *cobra.Command, isNewPassphrase bool) ([]byte, error) {
	terminal, ok := c.InOrStdin().(*os.File)
	if !ok || !term.IsTerminal(int(terminal.Fd())) {
		return cli.ReadInterruptibly(c.Context(), func() ([]byte, error) { return readPassphraseLine(c.InOrStdin()) })
	}

	if isNewPassphrase {
		return cli.PromptPassphrase(c, terminal, "New passphrase for the key server: ", true, errKeyServerPassphrase)
	}

	return cli.PromptPassphrase(c, terminal, "Passphrase or PIN for the key server: ", false, errKeyServerPassphrase)
}

// readPassphraseLine reads byte by byte, so that the next line stays in r.
func readPassphraseLine(r io.Reader) (line []byte, _ error) {
	for b := make([]byte, 1); len(line) <= 1024; line = append(line, b[0]) {
		_, err := io.ReadFull(r, b)
		if err != nil && err != io.EOF {
			return nil, err
		}

		if err == io.EOF || b[0] == '\n' {
			if line = bytes.TrimSuffix(line, []byte("\r")); len(line) == 0 {
				break
			}

			return line, nil
		}
	}

	return nil, errKeyServerPassphrase
}
