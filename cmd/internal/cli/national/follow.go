package national

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// withAddresses returns members with the HTTP interfaces of draft, because a province changes its
// own before a list says so.
func withAddresses(members, draft []national.Province) []national.Province {
	members = slices.Clone(members)
	for _, d := range draft {
		if i := slices.IndexFunc(members, func(m national.Province) bool { return m.Code == d.Code }); i >= 0 {
			members[i].API = d.API
		}
	}

	return members
}

// catchUp chooses the node and follows it. A newer list may suspend that node's province, so it
// then chooses again.
func (w *workspace) catchUp() error {
	for {
		last := w.f.LastPublished()
		asked := w.node
		members := w.f.Draft.Provinces
		if last != nil {
			members = withAddresses(last.Provinces, members)
		}

		if err := w.chooseNode(members); err != nil || (w.probed && w.node == asked) {
			return err
		}

		w.probed = false
		w.inForce = nil
		w.failure = nil
		w.follow()
		if w.f.LastPublished() == last {
			return nil
		}
	}
}

// follow records in the coordinator's directory what the node has seen: newer lists, and signatures
// on the next one. It notes a failure instead of returning it, because no node must be able to stop
// the coordinator's work.
func (w *workspace) follow() {
	if !w.probe() || w.inForce == nil || (w.f.LastPublished() != nil && w.inForce.Sequence < w.f.LastPublished().Sequence) {
		return
	}

	if w.failure = w.fetch(w.f, w.source()); w.failure == nil {
		w.failure = mergeWaiting(w.f, w.source())
	}
}

// fetch records the node's newer lists in f, and prints what that costs the draft.
func (w *workspace) fetch(f *coordinator.Coordinator, n source) error {
	step := func(d *national.Document) error {
		dropped, err := f.AdoptList(d)
		w.warn(dropped)
		return err
	}

	if f.LastPublished() == nil {
		first := w.inForce
		if first.Sequence > 1 {
			var err error
			if first, err = n.List(1); err != nil {
				return err
			}
		}

		if err := step(first); err != nil {
			return err
		}
	}

	_, err := signer.FollowChain(n, f.LastPublished(), step)
	return err
}

// mergeWaiting takes the node's signatures on the list that f has handed out, which others may sign
// as a file.
func mergeWaiting(f *coordinator.Coordinator, n source) error {
	if f.ExpectedList() == nil {
		return nil
	}

	envelopes, err := n.Drafts()
	for _, d := range draft.Collect(f.LastPublished(), envelopes) {
		if f.IsExpected(d.Digest) {
			_, err = f.ImportCopy(d.Document)
		}
	}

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

// maxDrafts is the most that an honest node has: two for each of the nine keys of a list and the
// nine of its successor.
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
func (s source) upTo(newest *national.Document) coordinator.ListLookup {
	chain := []*national.Document{newest}
	failure := error(nil)
	return func(number uint64) (*national.Document, error) {
		for oldest := chain[len(chain)-1]; oldest.Sequence > max(number, 1); oldest = chain[len(chain)-1] {
			if failure != nil {
				return nil, failure
			}

			d, err := s.List(oldest.Sequence - 1)
			if err == nil && d.Digest != oldest.Previous {
				err = trust.Refuse(
					trust.DigestMismatch,
					"the node's national list %d is not on the chain of list %d with digest %s; ask another node",
					d.Sequence, newest.Sequence, newest.Digest,
				)
			}

			failure = err
			if err == nil {
				chain = append(chain, d)
			}
		}

		return chain[min(newest.Sequence-number, uint64(len(chain)-1))], nil
	}
}

// warnIfBehind says why follow has failed, if it has.
func (w *workspace) warnIfBehind() {
	if w.failure != nil {
		cli.PrintHangingIndent(cli.Stderr(w.c), 0, "WARNING: this directory may lack a newer list, because %s failed: %s",
			w.first(), phrase.Message(cli.ErrorMessage(w.failure)))
	}
}
