package province

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// defaultRetention is how long obsolete batches are kept. It exceeds any expected outage or query about the past.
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

func compactOutputOf(d *compaction.Document, s *signing.Progress) compactOutput {
	return compactOutput{
		Generation: d.New.Generation, Digest: d.Digest, Dropped: d.Leaves(), Of: d.Old.Size, HistoryFrom: d.HistoryFrom,
		Signatures: s.Signatures, Threshold: s.Threshold, Complete: s.Complete,
	}
}

func printCompaction(w words.Printer, out compactOutput) {
	w.Printf("generation %d drops %d of %d batches; statuses before %s become unknown\n", out.Generation, out.Dropped, out.Of, out.HistoryFrom)
	w.Printf("digest\n  %s\n%d of %d signatures\n", out.Digest, out.Signatures, out.Threshold)
}

func provinceCompactPlan() *cobra.Command {
	var retention time.Duration
	c := cli.Command("plan --dir DIR --node URL", cobra.NoArgs,
		"Ask a node of the province which batches can be dropped, and save the plan for signing")
	node, tokenFile := cli.NodeFlag(c), cli.TokenFlag(c, cli.OperatorToken)
	c.Flags().DurationVar(&retention, "retention", defaultRetention, "how long obsolete batches are kept, at least 24h")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		secret, err := cli.ReadToken(*tokenFile)
		if err != nil {
			return err
		}
		raw, err := cli.CallNode(*node, func(n *client.Client) ([]byte, error) { return n.PlanCompaction(c.Context(), secret, retention) })
		if err != nil {
			return err
		}
		if _, err := p.Compaction.Save(raw); err != nil {
			return err
		}
		d, s, err := p.Compaction.Pending()
		if err != nil {
			return err
		}
		out := compactOutputOf(d, s)
		return cli.Emit(c, out, func(w words.Printer) {
			printCompaction(w, out)
			w.Printf("sign it with `hutong province compact sign`\n")
		})
	})
}

func provinceCompactSign() *cobra.Command {
	c := cli.Command("sign --dir DIR --key FILE", cobra.NoArgs, "Show what the log will drop, and add one list key's signature")
	flags := cli.AddSignFlags(c, false)
	cli.Require(c, "key")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		d, s, err := p.Compaction.Pending()
		if err != nil {
			return err
		}
		printCompaction(cli.PreviewWriter(c), compactOutputOf(d, s))
		guard, err := flags.Approve(c)
		if err != nil {
			return err
		}
		if s, err = p.Compaction.Sign(flags.Key, guard); err != nil {
			return err
		}
		return cli.Emit(c, compactOutputOf(d, s), func(w words.Printer) {
			cli.PrintProgress(w, s, phrase.New("apply it with `hutong province compact apply`"))
		})
	})
}

func provinceCompactApply() *cobra.Command {
	c := cli.Command("apply --dir DIR --node URL", cobra.NoArgs,
		"Send the signed statement to a node of the province, which starts the log's next generation")
	node := cli.NodeFlag(c)
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		d, s, err := p.Compaction.Pending()
		if err != nil {
			return err
		}
		if err := s.CheckComplete("compaction", "hutong province compact"); err != nil {
			return err
		}
		if err := publishCompaction(c.Context(), p.Compaction, *node, d); err != nil {
			return err
		}
		out := compactOutputOf(d, s)
		return cli.Emitf(c, out, "the log is in generation %d; %d of %d batches were dropped\n", out.Generation, out.Dropped, out.Of)
	})
}

func publishCompaction(ctx context.Context, stored *province.Compaction, address string, d *compaction.Document) error {
	if _, err := cli.CallNode(address, func(n *client.Client) (any, error) { return n.Compact(ctx, d.Raw) }); err != nil {
		return err
	}
	return stored.Published(d)
}
