// Command hutong-kafka copies a node's feed of status changes into a Kafka topic (docs/integrate/feed.md). It is a separate program, so that
// the node contains no Kafka client.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/hutong-project/hutong/cmd/internal/help"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/node/keys/keyholder"
	"github.com/hutong-project/hutong/trust"
)

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	if c, err := command().ExecuteContextC(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "hutong-kafka:", help.Language(c).Explain(err))
		os.Exit(1)
	}
}

type options struct {
	node, tokenFile, dir      string
	topic, user, passwordFile string
	brokers                   []string
	tls                       bool
}

func command() *cobra.Command {
	var o options
	c := &cobra.Command{
		Use: "hutong-kafka PROVINCE...", Short: "Copy status changes into a Kafka topic",
		Args: cobra.MinimumNArgs(1), SilenceUsage: true, SilenceErrors: true, RunE: o.run,
	}
	help.Install(c)
	f := c.Flags()
	nodeclient.Flag(f, &o.node, "address of a node, or of its cluster's load balancer")
	f.StringVar(&o.tokenFile, "token-file", "", "file with an access token of the node")
	f.StringVar(&o.dir, "dir", "", "directory for the cursors")
	f.StringSliceVar(&o.brokers, "brokers", nil, "host:port of Kafka brokers")
	f.StringVar(&o.topic, "topic", "hutong.status", "an existing topic without log compaction")
	f.BoolVar(&o.tls, "tls", false, "use TLS to the brokers; $SSL_CERT_FILE names a private CA")
	f.StringVar(&o.user, "user", "", "user for SASL SCRAM-SHA-512")
	f.StringVar(&o.passwordFile, "password-file", "", "file with that user's password")
	for _, name := range []string{"node", "token-file", "dir", "brokers"} {
		_ = c.MarkFlagRequired(name) // fails only for an unknown name
	}
	c.MarkFlagsRequiredTogether("user", "password-file")
	return c
}

func (o *options) run(c *cobra.Command, args []string) (err error) {
	var provinces []trust.Province
	for _, text := range slices.Compact(slices.Sorted(slices.Values(args))) {
		code, err := trust.ParseProvince(text)
		if err != nil {
			return err
		}
		provinces = append(provinces, code)
	}
	b := bridge{dir: o.dir, topic: o.topic, log: slog.New(help.Language(c).Log(slog.NewTextHandler(c.ErrOrStderr(), nil)))}
	b.token, err = readSecret(o.tokenFile)
	if err := errors.Join(err, os.MkdirAll(o.dir, 0o700)); err != nil {
		return err
	}
	nodeclient.SetGuard(environmentGuard)
	if b.node, err = nodeclient.Open(o.node); err != nil {
		return err
	}
	defer b.node.Close()
	if b.kafka, err = o.connect(); err != nil {
		return fmt.Errorf("configuring Kafka: %w", err)
	}
	return b.run(c.Context(), provinces)
}

// connect keeps the library's defaults of idempotent writes that all in-sync replicas acknowledge.
func (o *options) connect() (*kgo.Client, error) {
	opts := []kgo.Opt{kgo.SeedBrokers(o.brokers...), kgo.ClientID("hutong-kafka"), kgo.RecordDeliveryTimeout(time.Minute)}
	if o.tls {
		opts = append(opts, kgo.DialTLSConfig(&tls.Config{MinVersion: tls.VersionTLS12}))
	}
	if o.user != "" {
		password, err := readSecret(o.passwordFile)
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.SASL(scram.Auth{User: o.user, Pass: password}.AsSha512Mechanism()))
	}
	return kgo.NewClient(opts...)
}

// environmentGuard opens the keys of a TLCP client certificate.
func environmentGuard() (guard keyfile.Guard, err error) {
	if socket := os.Getenv(keyfile.HolderVariable); socket != "" {
		return keyfile.Guard{Holder: keyholder.New(keyholder.Config{Socket: socket})}, nil
	}
	guard.Passphrase, err = keyfile.Passphrase("")
	return guard, err
}

func readSecret(path string) (string, error) {
	data, err := keyfile.Read(path)
	return strings.TrimSpace(string(data)), err
}
