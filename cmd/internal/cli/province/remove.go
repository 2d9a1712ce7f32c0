package province

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A removal is one run of access remove.
type removal struct {
	Removed int          `json:"removed"` // entries, in the draft or at the nodes
	Nodes   []nodeReport `json:"nodes,omitzero"`

	c       *cobra.Command
	what    string              // a name or a digest
	stamps  []api.SettingsStamp // of the nodes that have removed something
	lockout bool                // the caller has lost their own access
	report  report
}

func provinceAccessRemove() *cobra.Command {
	c := cli.Command(
		"remove NAME|DIGEST",
		cobra.ExactArgs(1),
		"Take away all tokens and certificates of a name, or one by its digest, at once at all nodes; needs no key and no key directory",
	)
	withDirOrProfile(c, func(p *province.Province, flags *nodeFlags, args []string) error {
		r := &removal{c: c, what: args[0]}
		if p == nil {
			if err := r.atNodes(nil, flags); err != nil {
				return err
			}
		} else {
			// The nodes come first: neither a locked nor a faulty draft may keep a stolen token in
			// force.
			last, err := p.LastSettings()
			mayBeInForce := last != nil || err != nil
			if mayBeInForce {
				if err := r.atNodes(p, flags); err != nil {
					r.report.lacks(
						cli.ExitCode(err),
						"%s; `hutong province publish` also takes it away, and needs no token",
						explain(err),
					)
				}
			}

			cli.PrintDir(c, p.Dir())
			r.report.failed(cli.ProvinceDir.RunLocked(p.Dir(), r.inDraft))
		}

		if r.Removed == 0 && len(r.report.Problems) == 0 {
			return errors.New("no entry has this name or digest; `hutong province access list` shows them")
		}

		return r.finish()
	}).addWait(c)

	return c
}

func (r *removal) matches(e access.Principal) bool { return e.Name == r.what || e.Digest == r.what }

// inDraft removes the entries from access.yaml.
func (r *removal) inDraft(p *province.Province) error {
	all, err := access.List(p.TokensFile())
	if err != nil || !slices.ContainsFunc(all, r.matches) {
		return err
	}

	n, err := access.Remove(p.TokensFile(), r.what)
	if err != nil {
		return err
	}

	r.Removed = max(r.Removed, n)
	operatorRemains := slices.ContainsFunc(all, func(e access.Principal) bool { return e.IsOperator() && !r.matches(e) })
	r.lockout = r.lockout || !operatorRemains
	cli.PreviewWriter(r.c).Printf("entries removed from the draft: %d\n", n)

	last, err := p.LastSettings()
	if err != nil {
		return err
	}

	unknownAtNodes := len(r.stamps) == 0 && len(r.report.Problems) == 0
	if unknownAtNodes && last != nil && slices.ContainsFunc(last.Access, r.matches) {
		r.report.lacks(
			exitNotYet,
			"province settings %d list it, and are signed but not yet at the nodes; replace them with `hutong province publish`",
			last.Number,
		)
	}

	return nil
}

// atNodes sends the removal to all nodes at once, so that a dead machine delays no other, and waits
// until each has confirmed it.
func (r *removal) atNodes(p *province.Province, flags *nodeFlags) error {
	nodes, err := flags.open(r.c, p)
	if err != nil {
		return err
	}
	defer nodes.close()

	token, err := nodes.token()
	if err != nil {
		return err
	}

	cli.PrintNode(r.c, flags.addresses)
	answers := make([]api.Removed, len(nodes.all))
	nodes.each(func(t *target) {
		nodes.ask(t)
		if t.err == nil {
			ctx, cancel := context.WithTimeout(r.c.Context(), max(flags.wait, defaultWait))
			defer cancel()
			answers[slices.Index(nodes.all, t)], t.refusal = client.WhileBusy(ctx, func() (api.Removed, error) {
				return t.RemoveAccess(ctx, token, r.what)
			})
		}
	})

	ownDigest := sm3.Sum([]byte(token)).String()
	removesCaller := func(x api.Removal) bool { return x.Entry == ownDigest }
	for _, a := range answers {
		if len(a.Removals) > 0 {
			r.Removed = max(r.Removed, len(a.Removals))
			r.stamps = append(r.stamps, a.State.InForce)
			r.lockout = r.lockout || slices.ContainsFunc(a.Removals, removesCaller)
		}
	}

	// A node may reject the request because the removal of the caller's own token has reached it
	// first. Its state then confirms it.
	if len(r.stamps) > 0 {
		nodes.await(r.confirmedBy, r.has)
	}

	r.compare(nodes, p != nil)
	return nil
}

func (r *removal) has(stamp api.SettingsStamp) bool {
	return slices.ContainsFunc(r.stamps, stamp.Matches)
}

// confirmedBy reports whether t refuses the entries. That includes a node that never had them.
func (r *removal) confirmedBy(t *target) bool {
	if t.err != nil {
		return false
	}

	problem, answered := errors.AsType[*client.ProblemError](t.refusal)
	neverHadThem := answered && problem.Status == http.StatusNotFound
	return t.refusal == nil || neverHadThem || r.has(t.settings().InForce)
}

func (r *removal) compare(nodes *targets, inDir bool) {
	again := phrase.New("repeat this command")
	if inDir {
		again = phrase.New("repeat this command, or run `hutong province publish`, which needs no token")
	}

	refuses := phrase.New("refuses %q", r.what)
	unconfirmed := phrase.New("did not confirm")
	for _, t := range nodes.all {
		n := nodeReport{Node: t.address, Taken: r.confirmedBy(t), text: refuses}
		if !n.Taken {
			err := t.failure()
			n.Error = err.Error()
			n.text = unconfirmed
			r.report.lacks(cli.ExitCode(err), "%s: %s; %s", t.address, explain(err), again)
		}

		r.report.Nodes = append(r.report.Nodes, n)
	}

	if len(r.stamps) == 0 {
		return // no node has a removal to pass on
	}

	for _, p := range nodes.peers() {
		n := nodeReport{Node: p.Name, Mirror: p.Mirror, Taken: r.has(p.Has), text: refuses}
		switch {
		case n.Taken:
		case p.Mirror:
			n.text = phrase.New("is a mirror, and learns of it with its next report")
		default:
			n.text = unconfirmed
			r.report.lacks(cli.ExitCouldNotRun, "%s: %s; %s", p.Name, unconfirmed, again)
		}

		r.report.Nodes = append(r.report.Nodes, n)
	}
}

func (r *removal) finish() error {
	r.Nodes = r.report.Nodes
	err := cli.Emit(r.c, r, func(w i18n.Printer) {
		r.report.printNodes(w)
		if r.lockout {
			cli.PrintIndented(
				w,
				0,
				"That was an operator's access that you need. In the key directory, run `hutong province access add NAME --operator --out hutong.profile` and `hutong province publish`; neither needs a token.",
			)
		}
	})

	result := r.report.result(r.c) // prints the problems even if standard output has failed
	if err != nil {
		return err
	}

	return result
}
