package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/compaction"
)

// defaultRetention is how long batches that have had their day are kept unless said otherwise: longer than anybody is
// away or asks about the past.
const defaultRetention = 400 * 24 * time.Hour

type compactOutput struct {
	Generation  uint64       `json:"generation"`
	Digest      trust.Digest `json:"digest"`
	Dropped     uint64       `json:"dropped"`
	Of          uint64       `json:"of"`
	HistoryFrom trust.Time   `json:"historyFrom"`
	Signatures  int          `json:"signatures"`
	Threshold   int          `json:"threshold"`
	Complete    bool         `json:"complete"`
}

func compactOutputOf(d *compaction.Document, s *province.Signing) compactOutput {
	return compactOutput{
		Generation: d.New.Generation, Digest: d.Digest, Dropped: d.Leaves(), Of: d.Old.Size, HistoryFrom: d.HistoryFrom,
		Signatures: s.Signatures, Threshold: s.Threshold, Complete: s.Complete(),
	}
}

func printCompaction(w io.Writer, out compactOutput) {
	fmt.Fprintf(w, "generation %d drops %d of %d batches; a day before %s is unknown from then on\n", out.Generation, out.Dropped, out.Of, out.HistoryFrom)
	fmt.Fprintf(w, "digest\n  %s\n%d of %d signatures\n", out.Digest, out.Signatures, out.Threshold)
}

func (a *app) compactPlan() *cobra.Command {
	var dir, node, tokenFile string
	var retention time.Duration
	c := &cobra.Command{
		Use: "plan --dir DIR --node URL", Args: cobra.NoArgs,
		Short: "Have a node of the own cluster plan what the status log may drop, and keep that to be signed",
		RunE: func(c *cobra.Command, _ []string) error {
			secret, err := token(tokenFile)
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(f *province.Province) error {
				n, err := client.New(node)
				if err != nil {
					return err
				}
				defer n.Close()
				raw, err := n.PlanCompaction(c.Context(), secret, retention)
				if err != nil {
					return err
				}
				if _, err := f.KeepCompaction(raw); err != nil {
					return err
				}
				d, s, err := f.Compaction()
				if err != nil {
					return err
				}
				out := compactOutputOf(d, s)
				return a.emit(out, func(w io.Writer) {
					printCompaction(w, out)
					fmt.Fprintln(w, "sign it with `hutong province compact sign`")
				})
			})
		},
	}
	compactFlags(c, &dir, &node)
	c.Flags().DurationVar(&retention, "retention", defaultRetention, "how long a batch that has had its day is kept, at least 24h")
	c.Flags().StringVar(&tokenFile, "token-file", "", "file with an operator's access token (else the environment's "+tokenVariable+")")
	return require(c, "dir", "node")
}

func (a *app) compactSign() *cobra.Command {
	var dir, key string
	var yes bool
	c := &cobra.Command{
		Use: "sign --dir DIR --key FILE", Args: cobra.NoArgs,
		Short: "Show what the log will drop, and add one list key's signature",
		RunE: func(*cobra.Command, []string) error {
			return changing(dir, province.Load, func(f *province.Province) error {
				d, s, err := f.Compaction()
				if err != nil {
					return err
				}
				printCompaction(a.shown(), compactOutputOf(d, s))
				passphrase, err := a.passphrase()
				if err != nil {
					return err
				}
				if err := a.confirm(yes, "Sign this?"); err != nil {
					return err
				}
				if s, err = f.SignCompaction(key, passphrase); err != nil {
					return err
				}
				out := compactOutputOf(d, s)
				return a.emit(out, func(w io.Writer) {
					fmt.Fprintf(w, "%d of %d signatures\n", out.Signatures, out.Threshold)
					if out.Complete {
						fmt.Fprintln(w, "complete: hand it over with `hutong province compact apply`")
					}
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringVar(&key, "key", "", "file of the list key")
	c.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return require(c, "dir", "key")
}

func (a *app) compactApply() *cobra.Command {
	var dir, node string
	c := &cobra.Command{
		Use: "apply --dir DIR --node URL", Args: cobra.NoArgs,
		Short: "Hand the signed statement to a node of the own cluster, which starts the log's next generation",
		RunE: func(c *cobra.Command, _ []string) error {
			return changing(dir, province.Load, func(f *province.Province) error {
				d, s, err := f.Compaction()
				if err != nil {
					return err
				}
				if !s.Complete() {
					return trust.Refuse(trust.ThresholdMissed, "the compaction has %d of %d signatures; sign it with `hutong province compact sign`", s.Signatures, s.Threshold)
				}
				n, err := client.New(node)
				if err != nil {
					return err
				}
				defer n.Close()
				if _, err := n.Compact(c.Context(), d.Raw); err != nil {
					return err
				}
				if err := f.Compacted(d); err != nil {
					return err
				}
				out := compactOutputOf(d, s)
				return a.emit(out, func(w io.Writer) {
					fmt.Fprintf(w, "the log is in generation %d; %d of %d batches were dropped\n", out.Generation, out.Dropped, out.Of)
				})
			})
		},
	}
	compactFlags(c, &dir, &node)
	return require(c, "dir", "node")
}

func compactFlags(c *cobra.Command, dir, node *string) {
	c.Flags().StringVar(dir, "dir", "", "the province's folder")
	c.Flags().StringVar(node, "node", "", "address of a node, such as http://127.0.0.1:8101")
}
