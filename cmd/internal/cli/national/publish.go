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
	NextUpdate trust.Time      `json:"nextUpdate"`
	Changes    []phrase.Text   `json:"changes,omitzero"` // absent if no signature was added
	File       string          `json:"file"`
	Nodes      []publishedNode `json:"nodes,omitzero"`
}

type publishedNode struct {
	Node   string `json:"node"`
	Taken  bool   `json:"taken"`
	Before bool   `json:"before"` // the node had it already
	Error  string `json:"error,omitzero"`
}

// conclude prints the state of the list d in file, and first sends it to the nodes if it is
// complete. One node is enough, because the others fetch it from there. If the remembered node
// fails, a step remains: the file can still reach the provinces.
func (w *workspace) conclude(d *national.Document, file string, p *signing.Progress, changes []phrase.Text) error {
	out := signOutput{Progress: *p, NextUpdate: d.NextUpdate, Changes: changes, File: file}
	var failed error
	if p.Complete && (w.typed("node") || w.probe()) {
		addresses := []string{w.first()}
		if w.typed("node") {
			addresses = strings.Split(w.node, ",")
		}

		for _, address := range addresses {
			before, err := w.send(address, d)
			result := publishedNode{Node: address, Taken: err == nil, Before: before}
			if err != nil {
				result.Error = cli.ErrorMessage(err)
				if failed == nil {
					failed = err
				}
			}

			out.Nodes = append(out.Nodes, result)
		}
	}

	if err := cli.Emit(w.c, out, out.print); err != nil {
		return err
	}

	if w.typed("node") {
		if failed != nil {
			return failed
		}

		return w.checkHasDraft(d)
	}

	if failed == nil {
		failed = w.failure
	}

	isUnsent := failed != nil && d.Sequence > 1 // no node runs before the first list
	if isUnsent {
		cli.PrintHangingIndent(cli.Stderr(w.c), 0, "WARNING: the list is only in the file, because %s failed: %s",
			w.first(), phrase.Message(cli.ErrorMessage(failed)))
	}

	if err := w.checkHasDraft(d); err != nil {
		return err
	}

	if isUnsent && p.Complete {
		return cli.ResultError(cli.ExitIndeterminate)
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

// checkHasDraft refuses if the coordinator's draft has changes that d lacks.
func (w *workspace) checkHasDraft(d *national.Document) error {
	if w.f == nil || !w.f.HasDraftChanges() || w.f.IsExpected(d.Digest) {
		return nil
	}

	return trust.Refuse(
		trust.Incomplete,
		"national list %d lacks changes of the draft; sign those with `hutong national sign`",
		d.Sequence,
	)
}

// send gives a node the complete list d, and reports whether the node had it before. The
// coordinator's directory then counts it as published.
func (w *workspace) send(address string, d *national.Document) (before bool, err error) {
	cli.PrintNode(w.c, address)
	before, err = cli.CallNode(address, func(n *client.Client) (bool, error) { return w.sendChain(n, d) })
	if err == nil && w.f != nil && w.f.IsExpected(d.Digest) {
		err = w.f.MarkPublished()
	}

	return before, err
}

// sendChain sends each list after the node's current one, or from its pinned one, up to newest.
// Only the coordinator has the earlier ones.
func (w *workspace) sendChain(n *client.Client, newest *national.Document) (before bool, err error) {
	state, err := n.Node(w.c.Context())
	if err != nil {
		return false, err
	}

	from := uint64(1)
	if held := state.National; held != nil {
		if held.Digest == newest.Digest {
			return true, nil
		}

		from = held.Sequence + 1
	}

	if from > newest.Sequence {
		return false, trust.Refuse(
			trust.Rollback,
			"%s already has national list %d, so list %d is old; `hutong national show` fetches the newest",
			n.BaseURL(), from-1, newest.Sequence,
		)
	}

	chain := [][]byte{newest.Raw}
	if w.f != nil {
		if chain, err = w.f.Chain(from, newest); err != nil {
			return false, err
		}
	}

	taken := state.National != nil
	for i, raw := range chain {
		_, err := n.PublishNational(w.c.Context(), raw)
		var problem *client.ProblemError
		if err != nil && !taken && i < len(chain)-1 && errors.As(err, &problem) &&
			(problem.Code == string(trust.NotPinned) || problem.Code == string(trust.Rollback)) {
			continue // the node is pinned to a later list, which a peer may have sent meanwhile
		}

		if err != nil {
			return false, err
		}

		taken = true
	}

	return false, nil
}
