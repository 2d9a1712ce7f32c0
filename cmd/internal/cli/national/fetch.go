package national

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func nationalFetch() *cobra.Command {
	c := cli.Command("fetch --dir DIR --node URL", cobra.NoArgs, "Bring the key directory up to date with the lists that were signed through nodes")
	node := cli.NodeFlag(c)
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, _ []string) error {
		n := source{c.Context(), *node}
		if err := fetch(c, f, n); err != nil {
			return err
		}
		if err := mergeWaiting(f, n); err != nil {
			return err
		}
		out := struct {
			Number uint64       `json:"number"`
			Digest trust.Digest `json:"digest"`
		}{f.Last().Sequence, f.Last().Digest}
		return cli.Emitf(c, out, "%s has national list %d\n", f.NewestFile(), out.Number)
	})
}

// mergeWaiting adds the node's signatures to the pending list, which others may sign as a file.
func mergeWaiting(f *coordinator.Coordinator, n source) error {
	pending, _ := f.Pending()
	if pending == nil {
		return nil
	}
	envelopes, err := n.Drafts()
	for _, d := range draft.Collect(f.Last(), envelopes) {
		if d.Digest == pending.Digest {
			_, err = f.Merge(d.Raw)
		}
	}
	return err
}

// fetch records the node's newer lists in f, and prints what that costs the draft.
func fetch(c *cobra.Command, f *coordinator.Coordinator, n source) error {
	if f.Last() == nil {
		return coordinator.ErrNoList
	}
	_, err := signer.Follow(n, f.Last(), func(d *national.Document) error {
		dropped, err := f.Follow(d)
		for _, line := range dropped {
			cli.Hanging(cli.PreviewWriter(c), 0, "! %s", line)
		}
		return err
	})
	return err
}

// A source is a node's lists. It implements signer.Node.
type source struct {
	ctx  context.Context
	node string
}

func (s source) List(number uint64) (*national.Document, error) {
	path := "/v1/national-list"
	if number > 0 {
		path += fmt.Sprint("?sequence=", number)
	}
	raw, err := cli.CallNode(s.node, func(n *client.Client) ([]byte, error) { return n.Raw(s.ctx, path) })
	if err != nil {
		return nil, err
	}
	return national.Read(raw)
}

// maxDrafts is the most that an honest node has: two for each of the nine keys of a list and the nine of its successor.
const maxDrafts = 36

func (s source) Drafts() ([][]byte, error) {
	return cli.CallNode(s.node, func(n *client.Client) (envelopes [][]byte, _ error) {
		all, err := n.NationalDrafts(s.ctx)
		if err != nil {
			return nil, err
		}
		for _, d := range all.Drafts[:min(len(all.Drafts), maxDrafts)] {
			raw, err := n.NationalDraft(s.ctx, d.Digest)
			if problem, ok := errors.AsType[*client.ProblemError](err); ok && problem.Status == http.StatusNotFound {
				continue // its signer has just replaced it
			} else if err != nil {
				return nil, err
			}
			envelopes = append(envelopes, raw)
		}
		return envelopes, nil
	})
}

// upTo returns the chain that ends with newest. Each list is verified by the digest in its successor.
func (s source) upTo(newest *national.Document) coordinator.Lists {
	chain, failure := []*national.Document{newest}, error(nil)
	return func(number uint64) (*national.Document, error) {
		for oldest := chain[len(chain)-1]; oldest.Sequence > max(number, 1); oldest = chain[len(chain)-1] {
			if failure != nil {
				return nil, failure
			}
			d, err := s.List(oldest.Sequence - 1)
			if err == nil && d.Digest != oldest.Previous {
				err = trust.Refuse(trust.DigestMismatch, "the node's national list %d is not on the chain of list %d with digest %s; ask another node", d.Sequence, newest.Sequence, newest.Digest)
			}
			if failure = err; err == nil {
				chain = append(chain, d)
			}
		}
		return chain[min(newest.Sequence-number, uint64(len(chain)-1))], nil
	}
}
