package national

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// A pastHead is one choice of `national compromised`.
type pastHead struct {
	Sequence  uint64        `json:"sequence"`
	Digest    trust.Digest  `json:"digest"`
	Issued    trust.Time    `json:"issued"`
	Leaves    uint64        `json:"leaves"`
	TrustList head.ListRef  `json:"trustList"`
	Changes   []phrase.Text `json:"changes,omitzero"` // of the trust list since the previous head
}

type compromisedOutput struct {
	Province    trust.Province       `json:"province"`
	Status      national.Status      `json:"status"`
	Compromised *national.Compromise `json:"compromised"`
}

// minHeadPrefix is the number of digits that identify a head. A thief can find a head that shares
// fewer with an honest one.
const minHeadPrefix = 16

func nationalCompromised() *cobra.Command {
	c := cli.Command("compromised CODE [--head DIGEST]", cobra.ExactArgs(1),
		"After a theft of a province's keys: show its history, and pin the last trust list and head that count")
	c.Long = `Shows the province's history at a node of another province. With --head, it pins the last head that counts: in the
coordinator's draft or, with --key or in a signer's directory, in a list of its own that it signs at once.`
	r := emergencyFlags(c)
	chosen := c.Flags().String(
		"head",
		"",
		"digest of the last head that counts, or a prefix of at least 16 digits (default: only show the history)",
	)
	reason := c.Flags().String("reason", "密钥失窃", "the reason, as free text")
	return cli.SetAction(c, func(args []string) error {
		code, err := trust.ParseProvince(args[0])
		if err != nil {
			return err
		}

		// pin shows the history under the lists up to newest, or calls action with the chosen head.
		pin := func(newest *national.Document, lists coordinator.ListLookup, action func(*head.Document) error) error {
			heads, err := pastHeads(c.Context(), newest, lists, r.node, code)
			if err != nil {
				return err
			}

			if *chosen == "" {
				return showHistory(c, newest.Catalogue, r.node, heads)
			}

			at := slices.IndexFunc(heads, func(h *head.Document) bool {
				return strings.HasPrefix(h.Digest.String(), *chosen)
			})
			if at < 0 || len(*chosen) < minHeadPrefix {
				return fmt.Errorf(
					"--head %.70q: want at least %d digits of the digest in a line of the history that starts with head",
					*chosen,
					minHeadPrefix,
				)
			}

			return action(heads[at])
		}

		r.avoid = code
		switch {
		case *chosen == "":
			return r.asking(func([]string) error {
				if r.f != nil {
					return pin(r.f.LastPublished(), r.f.PublishedList, nil)
				}

				newest, err := r.source().List(0)
				if err != nil {
					return err
				}

				return pin(newest, r.source().upTo(newest), nil)
			})(nil)
		case r.signsAtOnce():
			return r.open(func() error {
				return r.run(func(s *signer.Session) error {
					return pin(s.ListInForce, r.source().upTo(s.ListInForce), func(last *head.Document) error {
						return r.emergency(s, coordinator.EmergencySuspension{Province: code, Reason: *reason, LastHead: last})
					})
				})
			})
		}

		return r.edit(func(f *coordinator.Coordinator) error {
			if err := r.needNode(); err != nil {
				return err
			}

			return pin(f.LastPublished(), f.PublishedList, func(last *head.Document) error {
				return markCompromised(c, f, last, *reason)
			})
		})
	})
}

func markCompromised(c *cobra.Command, f *coordinator.Coordinator, last *head.Document, reason string) error {
	e, err := f.MarkCompromised(last, reason, cli.Now())
	if err != nil {
		return err
	}

	return cli.Emitf(
		c,
		compromisedOutput{e.Code, e.Status, e.Compromised},
		"%s is compromised in the draft: nothing counts after head %d, with trust list %d and %d leaves; sign and publish it\n",
		e.Code,
		last.Sequence,
		last.TrustList.Number,
		last.Log.Size,
	)
}

// pastHeads returns the heads that a node remembers of a province's epoch, oldest first. It omits
// heads that do not verify, because a thief's head may name any national list.
func pastHeads(
	ctx context.Context,
	newest *national.Document,
	lists coordinator.ListLookup,
	node string,
	code trust.Province,
) (heads []*head.Document, _ error) {
	for skip := 0; ; {
		path := fmt.Sprintf("/v1/trust-lists/%s/history?skip=%d", code, skip)
		raw, err := cli.CallNode(node, func(n *client.Client) ([]byte, error) { return n.Raw(ctx, path) })
		if err != nil {
			return nil, err
		}

		var page api.ListHistory
		if err := strictjson.UnmarshalResponse(raw, &page); err != nil {
			return nil, fmt.Errorf("reading the heads of %s: %w", node, err)
		}

		if len(page.Heads) == 0 {
			break
		}

		skip += len(page.Heads)
		for _, envelope := range page.Heads {
			h, err := head.Read(envelope)
			if err == nil && h.Province == code && coordinator.CheckPastHead(h, newest, lists) == nil {
				heads = append(heads, h)
			}
		}
	}

	if len(heads) == 0 {
		return nil, trust.Refuse(trust.UnknownProvince, "%s has no head of %s; ask a node that does", node, code)
	}

	return heads, nil
}

// showHistory prints each head, and before it the changes of its trust list.
func showHistory(c *cobra.Command, types national.Catalogue, node string, heads []*head.Document) error {
	var history []pastHead
	previous := &list.Document{}
	for _, h := range heads {
		row := pastHead{
			Sequence:  h.Sequence,
			Digest:    h.Digest,
			Issued:    h.Issued,
			Leaves:    h.Log.Size,
			TrustList: h.TrustList,
		}
		if h.TrustList.Digest != previous.Digest {
			d, err := cli.FetchTrustList(c.Context(), node, h.Province, h.TrustList.Digest)
			if err != nil {
				return err
			}

			row.Changes = review.LabelTypes(types, review.Compare(&previous.List, &d.List).Lines())
			previous = d
		}

		history = append(history, row)
	}

	return cli.Emit(c, history, func(w i18n.Printer) {
		for i, h := range history {
			if i == 0 || h.TrustList != history[i-1].TrustList {
				w.Printf("trust list %d, digest %s\n", h.TrustList.Number, h.TrustList.Digest)
			}

			for _, line := range h.Changes {
				cli.PrintHangingIndent(w, 4, "%s", line)
			}

			w.Printf("  head %d of %s with %d leaves, digest %s\n", h.Sequence, h.Issued, h.Leaves, h.Digest)
		}

		w.Printf(
			"Choose the last head that the province confirms as its own, and repeat the command with --head DIGEST.\n",
		)
	})
}
