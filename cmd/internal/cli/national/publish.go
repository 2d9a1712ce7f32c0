package national

import (
	"errors"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type signOutput struct {
	signing.Progress
	NextUpdate trust.Time          `json:"nextUpdate"`
	Changes    []phrase.Text       `json:"changes,omitzero"` // absent if no signature was added
	File       string              `json:"file"`
	Nodes      []nodePublishResult `json:"nodes,omitzero"`
}

type nodePublishResult struct {
	Node   string `json:"node"`
	Taken  bool   `json:"taken"`
	Before bool   `json:"before"` // the node had it already
	Error  string `json:"error,omitzero"`
}

// publishAndReport prints the state of doc, which is stored in file. If doc is complete, it is
// first sent to the nodes. One node is enough, because the others fetch the list from there. If the
// default node fails, one step remains: the file can still be delivered to the provinces.
func (w *workspace) publishAndReport(
	doc *national.Document,
	file string,
	progress *signing.Progress,
	changes []phrase.Text,
) error {
	out := signOutput{Progress: *progress, NextUpdate: doc.NextUpdate, Changes: changes, File: file}
	var sendErr error
	if progress.Complete && (w.isFlagSet("node") || w.probeNode()) {
		addresses := []string{w.firstNode()}
		if w.isFlagSet("node") {
			addresses = strings.Split(w.nodeAddresses, ",")
		}

		for _, address := range addresses {
			alreadyPresent, err := w.sendList(address, doc)
			result := nodePublishResult{Node: address, Taken: err == nil, Before: alreadyPresent}
			if err != nil {
				result.Error = cli.ErrorMessage(err)
				if sendErr == nil {
					sendErr = err
				}
			}

			out.Nodes = append(out.Nodes, result)
		}
	}

	if err := cli.Emit(w.cmd, out, out.print); err != nil {
		return err
	}

	if w.isFlagSet("node") {
		if sendErr != nil {
			return sendErr
		}

		return w.checkIncludesDraftChanges(doc)
	}

	if sendErr == nil {
		sendErr = w.nodeErr
	}

	isUnsent := sendErr != nil && doc.Sequence > 1 // no node runs before the first list
	if isUnsent {
		cli.PrintHangingIndent(cli.Stderr(w.cmd), 0, "WARNING: the list is only in the file, because %s failed: %s",
			w.firstNode(), phrase.Message(cli.ErrorMessage(sendErr)))
	}

	if err := w.checkIncludesDraftChanges(doc); err != nil {
		return err
	}

	if isUnsent && progress.Complete {
		return cli.ExitCodeError(cli.ExitIndeterminate)
	}

	return nil
}

func (o signOutput) print(w i18n.Printer) {
	cli.PrintSigningProgress(w, &o.Progress, phrase.New("give %s to the provinces", o.File))
	if !o.Complete {
		w.Printf("Pass %s to the next signer, who runs `hutong national sign FILE`.\n", o.File)
	}

	for _, n := range o.Nodes {
		if n.Before {
			w.Printf("%s already has %s %d\n", n.Node, phrase.Word("national list"), o.Number)
		} else if n.Taken {
			w.Printf("%s accepted %s %d\n", n.Node, phrase.Word("national list"), o.Number)
		}
	}
}

// checkIncludesDraftChanges refuses if the coordinator's draft has changes that are missing from d.
func (w *workspace) checkIncludesDraftChanges(d *national.Document) error {
	if w.coord == nil || !w.coord.HasDraftChanges() || w.coord.IsListInProgress(d.Digest) {
		return nil
	}

	return trust.Refuse(trust.Incomplete,
		"national list %d is missing some of the draft's changes; sign them with `hutong national sign`", d.Sequence)
}

// sendList sends the complete list d to a node, and reports whether the node already had it. The
// coordinator's directory then counts the list as published.
func (w *workspace) sendList(address string, d *national.Document) (alreadyPresent bool, err error) {
	cli.PrintTargetNode(w.cmd, address)
	alreadyPresent, err = cli.CallNode(address, func(n *client.Client) (bool, error) { return w.sendListChain(n, d) })
	if err != nil {
		return alreadyPresent, err
	}

	if w.coord != nil && w.coord.IsListInProgress(d.Digest) {
		if err := w.coord.MarkPublished(); err != nil {
			return alreadyPresent, err
		}
	}

	return alreadyPresent, nil
}

// sendListChain sends every list up to newestList, starting after the node's current list or with
// its pinned list. Only the coordinator has the earlier lists.
func (w *workspace) sendListChain(n *client.Client, newestList *national.Document) (alreadyPresent bool, err error) {
	state, err := n.Node(w.cmd.Context())
	if err != nil {
		return false, err
	}

	firstSequence := uint64(1)
	if nodeList := state.National; nodeList != nil {
		if nodeList.Digest == newestList.Digest {
			return true, nil
		}

		firstSequence = nodeList.Sequence + 1
	}

	if firstSequence > newestList.Sequence {
		return false, trust.Refuse(trust.Rollback,
			"%s already has national list %d, so list %d is outdated; run `hutong national show` to fetch the newest",
			n.BaseURL(), firstSequence-1, newestList.Sequence)
	}

	chain := [][]byte{newestList.Raw}
	if w.coord != nil {
		if chain, err = w.coord.ListChain(firstSequence, newestList); err != nil {
			return false, err
		}
	}

	nodeHasList := state.National != nil
	for i, raw := range chain {
		_, err := n.PublishNationalList(w.cmd.Context(), raw)
		var problem *client.ProblemError
		isPredecessorRefused := err != nil && !nodeHasList && i < len(chain)-1 && errors.As(err, &problem)
		if isPredecessorRefused &&
			(problem.Code == string(trust.NotPinned) || problem.Code == string(trust.Rollback)) {
			continue // the node is pinned to a later list, which a peer may have sent meanwhile
		}

		if err != nil {
			return false, err
		}

		nodeHasList = true
	}

	return false, nil
}
