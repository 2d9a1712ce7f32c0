package national

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator/signer"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// withDraftAddresses returns members with their HTTP addresses taken from draftMembers, because a
// province changes its addresses before a list records the change.
func withDraftAddresses(members, draftMembers []national.Province) []national.Province {
	members = slices.Clone(members)
	for _, d := range draftMembers {
		if i := slices.IndexFunc(members, func(m national.Province) bool { return m.Code == d.Code }); i >= 0 {
			members[i].API = d.API
		}
	}

	return members
}

// chooseNodeAndSync chooses a node and syncs from it. A newer list may suspend that node's
// province, so chooseNodeAndSync chooses again after it receives a newer list.
func (w *workspace) chooseNodeAndSync() error {
	for {
		lastList := w.coord.LastPublished()
		previousNode := w.nodeAddresses
		members := w.coord.Draft.Provinces
		if lastList != nil {
			members = withDraftAddresses(lastList.Provinces, members)
		}

		if err := w.chooseNode(members); err != nil {
			return err
		}

		if w.hasProbedNode && w.nodeAddresses == previousNode {
			return nil
		}

		w.hasProbedNode = false
		w.listInForce = nil
		w.nodeErr = nil
		w.syncFromNode()
		if w.coord.LastPublished() == lastList {
			return nil
		}
	}
}

// syncFromNode records in the coordinator's directory what the node has seen: newer lists, and
// signatures on the next list. It stores any error in nodeErr instead of returning it, because a
// node must not be able to block the coordinator's work.
func (w *workspace) syncFromNode() {
	nodeHasList := w.probeNode() && w.listInForce != nil
	if !nodeHasList || (w.coord.LastPublished() != nil && w.listInForce.Sequence < w.coord.LastPublished().Sequence) {
		return
	}

	if w.nodeErr = w.fetchNewerLists(w.coord, w.listSource()); w.nodeErr == nil {
		w.nodeErr = mergeNodeSignatures(w.coord, w.listSource())
	}
}

// fetchNewerLists records the node's newer lists in coord, and prints the changes that the draft
// loses as a result.
func (w *workspace) fetchNewerLists(coord *coordinator.Coordinator, src listSource) error {
	recordList := func(d *national.Document) error {
		droppedChanges, err := coord.AdoptList(d)
		w.printWarnings(droppedChanges)
		return err
	}

	if coord.LastPublished() == nil {
		firstList := w.listInForce
		if firstList.Sequence > 1 {
			var err error
			if firstList, err = src.FetchList(1); err != nil {
				return err
			}
		}

		if err := recordList(firstList); err != nil {
			return err
		}
	}

	_, err := signer.FollowChain(src, coord.LastPublished(), recordList)
	return err
}

// mergeNodeSignatures merges the node's signatures into the list that coord has handed out, which
// other signers may be signing as a file.
func mergeNodeSignatures(coord *coordinator.Coordinator, src listSource) error {
	if coord.ListInProgress() == nil {
		return nil
	}

	envelopes, err := src.FetchDrafts()
	for _, d := range draft.Collect(coord.LastPublished(), envelopes) {
		if coord.IsListInProgress(d.Digest) {
			_, err = coord.ImportListCopy(d.Document)
		}
	}

	return err
}

// A listSource fetches national lists and drafts from a node. It implements signer.Node.
type listSource struct {
	ctx           context.Context
	nodeAddresses string
}

func (s listSource) FetchList(number uint64) (*national.Document, error) {
	path := "/v1/national-list"
	if number > 0 {
		path += fmt.Sprint("?sequence=", number)
	}

	raw, err := cli.CallNode(s.nodeAddresses, func(n *client.Client) ([]byte, error) { return n.FetchRaw(s.ctx, path) })
	if err != nil {
		return nil, err
	}

	return national.Read(raw)
}

// maxDrafts is the largest number of drafts that an honest node can have: two for each of the nine
// keys of a list and the nine of its successor.
const maxDrafts = 36

func (s listSource) FetchDrafts() ([][]byte, error) {
	return cli.CallNode(s.nodeAddresses, func(n *client.Client) (envelopes [][]byte, _ error) {
		response, err := n.NationalDrafts(s.ctx)
		if err != nil {
			return nil, err
		}

		for _, d := range response.Drafts[:min(len(response.Drafts), maxDrafts)] {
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

// chainUpTo returns the chain that ends with newestList. Each list is verified by the digest in its
// successor.
func (s listSource) chainUpTo(newestList *national.Document) coordinator.ListLookup {
	chain := []*national.Document{newestList}
	fetchErr := error(nil)
	return func(number uint64) (*national.Document, error) {
		for oldest := chain[len(chain)-1]; oldest.Sequence > max(number, 1); oldest = chain[len(chain)-1] {
			if fetchErr != nil {
				return nil, fetchErr
			}

			predecessor, err := s.FetchList(oldest.Sequence - 1)
			if err == nil && predecessor.Digest != oldest.Previous {
				err = trust.Refuse(trust.DigestMismatch,
					"the node's national list %d is not on the chain of list %d with digest %s; ask another node",
					predecessor.Sequence, newestList.Sequence, newestList.Digest)
			}

			fetchErr = err
			if err == nil {
				chain = append(chain, predecessor)
			}
		}

		return chain[min(newestList.Sequence-number, uint64(len(chain)-1))], nil
	}
}

// warnIfSyncFailed prints a warning if syncFromNode has failed.
func (w *workspace) warnIfSyncFailed() {
	if w.nodeErr != nil {
		cli.PrintHangingIndent(cli.Stderr(w.cmd), 0,
			"WARNING: this directory may be missing a newer list, because %s failed: %s",
			w.firstNode(), phrase.Message(cli.ErrorMessage(w.nodeErr)))
	}
}
