package national

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A relay signs national lists through a node.
type relay struct {
	c                         *cobra.Command
	flags                     *cli.SignFlags
	node                      string
	discarded, rival, abandon bool
	lost                      []string
	after                     string
}

// relayFlags adds the flags of a signer. The caller adds --node.
func relayFlags(c *cobra.Command) *relay {
	r := &relay{c: c, flags: cli.AddSignFlags(c, true)}
	c.Flags().BoolVar(&r.discarded, "discarded", false, "the coordinator has discarded the list that this key last signed as a file")
	c.Flags().BoolVar(&r.rival, "rival", false, "start this list although it voids another one that waits")
	return r
}

// emergencyFlags is relayFlags for a command that makes a list of its own.
func emergencyFlags(c *cobra.Command) *relay {
	r := relayFlags(c)
	c.Flags().StringVar(&r.after, "after", "", "also sign the waiting list whose digest starts like this, and build on it")
	c.MarkFlagsMutuallyExclusive("after", "rival")
	return r
}

func (r *relay) source() source { return source{r.c.Context(), r.node} }

// run calls action with the signer's session.
func (r *relay) run(action func(*signer.Session) error) error {
	guard, err := cli.ReadGuard(r.c)
	if err != nil {
		return err
	}
	s, err := signer.Open(r.flags.Key, guard, r.source(), cli.Now())
	if err != nil {
		return err
	}
	defer s.Close()
	if r.discarded {
		s.ForgetFiles(trust.Digest{})
	}
	s.Abandon, s.Lost = r.abandon, r.lost
	for _, d := range s.Voided {
		cli.Hanging(cli.PreviewWriter(r.c), 0, "! National list %d with digest %s, which you signed, did not take effect. Check whether its changes are still needed.", d.Sequence, d.Digest.Short())
	}
	return action(s)
}

func (r *relay) signWaiting(prefix string) error {
	return r.run(func(s *signer.Session) error {
		d, err := s.Choose(prefix)
		if errors.Is(err, signer.ErrNothingWaits) {
			return fmt.Errorf("%w, and list %d is in force; name the same node as the first signer; if that node is lost, whoever has signed must sign again at this one", err, s.InForce.Sequence)
		} else if err != nil {
			r.describe(s.Waiting)
			return err
		}
		return r.sign(s, d, nil)
	})
}

func (r *relay) signFile(file string) error {
	d, err := keydir.Parse(file, national.Read)
	if err != nil {
		return err
	}
	return r.run(func(s *signer.Session) error { return r.start(s, d, nil) })
}

// signDraft signs the next list of the coordinator's directory, once that has caught up with the node.
func (r *relay) signDraft(f *coordinator.Coordinator) error {
	if err := fetch(r.c, f, r.source()); err != nil {
		return err
	}
	return r.run(func(s *signer.Session) error {
		now := cli.Now()
		d, err := f.Next(now, r.flags.Days)
		if err != nil {
			return err
		}
		s.ForgetFiles(d.Digest)
		own, err := f.Preview(now, r.flags.Days)
		if err != nil {
			return err
		}
		return r.start(s, d, &ownDraft{own, func(signed []byte) error {
			if _, err := f.Freeze(now, r.flags.Days); err != nil {
				return err
			}
			_, err := f.Merge(signed)
			return err
		}})
	})
}

// An ownDraft is the directory's view of the list that is being signed.
type ownDraft struct {
	preview *signing.Preview
	keep    func(signed []byte) error // freezes it there
}

// start signs a list that the node may not have yet.
func (r *relay) start(s *signer.Session, d *national.Document, own *ownDraft) error {
	if others := s.Rivals(d); !r.rival && (len(others) > 0 && s.Find(d.Digest) == nil || slices.ContainsFunc(others, (*draft.Draft).Emergency)) {
		r.describe(others)
		return trust.Refuse(trust.Contradiction, "this list would void another one that waits; complete that first, with only --key and --node, or add --rival")
	}
	return r.sign(s, d, own)
}

// emergency signs a list with the change m. It signs or voids the list of another signer only if told to.
func (r *relay) emergency(s *signer.Session, m coordinator.Emergency) (err error) {
	base, now := s.Base(), cli.Now()
	if r.after != "" {
		if base, err = s.Choose(r.after); err != nil {
			return err
		}
	}
	for _, w := range s.Waiting {
		if _, err := s.Plan(w.Document); w.Previous == base.Digest && m.Is(w) && err == nil && !r.rival { // another signer was first
			return r.sign(s, w.Document, nil)
		}
		if w.Issued == now { // only a later list can defeat it
			now++
		}
	}
	d, err := m.After(base, now, r.flags.Days)
	switch {
	case err != nil:
		return err
	case d == nil && base == s.InForce:
		return fmt.Errorf("national list %d has this change of %s already", base.Sequence, m.Province)
	case d == nil:
		return r.sign(s, base, nil)
	}
	if others := s.Rivals(d); len(others) > 0 && !r.rival {
		r.describe(others)
		return trust.Refuse(trust.Contradiction, "another list waits. With --after DIGEST you sign it too, and any signer can complete both. "+
			"With --rival you void it, and need signers who have not signed it")
	}
	return r.sign(s, d, nil)
}

// describe prints waiting lists in brief.
func (r *relay) describe(waiting []*draft.Draft) {
	for _, d := range waiting {
		cli.Hanging(cli.PreviewWriter(r.c), 0, "%s", brief(d))
	}
}

func brief(d *draft.Draft) phrase.Text {
	if stopped := d.Stops(); stopped != nil {
		return phrase.New("national list %d, digest %s: an emergency about %s, signed by %s", d.Sequence, d.Digest.Short(), joinCodes(stopped), joinKeys(d.Signed))
	}
	return phrase.New("national list %d, digest %s: a routine list, signed by %s", d.Sequence, d.Digest.Short(), joinKeys(d.Signed))
}

func joinKeys(ids []trust.KeyID) string {
	var short []string
	for _, id := range ids {
		short = append(short, id.Short())
	}
	return strings.Join(short, " ")
}

type relayedList struct {
	Number  uint64        `json:"number"`
	Digest  trust.Digest  `json:"digest"`
	Changes []phrase.Text `json:"changes"`
	Missing int           `json:"missing"`         // signatures
	InForce bool          `json:"inForce"`         // by the node's word
	Spread  spread        `json:"spread,omitzero"` // of the last list in force
}

// sign shows d, asks, signs it and posts it. own may be nil.
func (r *relay) sign(s *signer.Session, d *national.Document, own *ownDraft) error {
	plan, err := s.Plan(d)
	if err != nil {
		return err
	}
	previews, err := r.previews(s, plan, own)
	if err != nil {
		return err
	}
	if err := r.flags.Show(r.c, previews...); err != nil {
		return err
	}
	if err := r.flags.Confirm(r.c); err != nil {
		return err
	}
	signed, err := s.Sign(plan)
	if err == nil && own != nil {
		err = own.keep(signed[len(signed)-1].Raw)
	}
	if err != nil {
		return err
	}
	var out []relayedList
	for i, d := range signed {
		state, err := cli.CallNode(r.node, func(n *client.Client) (api.NationalDrafts, error) { return n.PostNationalDraft(r.c.Context(), d.Raw) })
		if err != nil {
			return fmt.Errorf("sending national list %d: %w; the signature is kept, so run `hutong national sign --key FILE --node URL` with this node, or with another that all signers then name", d.Sequence, err)
		}
		inForce := false
		if state.InForce >= d.Sequence {
			held, err := r.source().List(d.Sequence)
			if inForce = err == nil && held.Digest == d.Digest; !inForce {
				return errors.Join(err, fmt.Errorf("another national list %d took effect first; repeat the change", d.Sequence))
			}
			if err := held.CheckFollows(d.Before); err != nil {
				return fmt.Errorf("the node calls national list %d in force, but: %w; use another node", d.Sequence, err)
			}
		}
		out = append(out, relayedList{Number: d.Sequence, Digest: d.Digest, Changes: previews[i].Changes, Missing: d.Missing(), InForce: inForce})
	}
	for i, l := range slices.Backward(out) {
		if l.InForce {
			out[i].Spread = awaitSpread(r.c.Context(), r.country, l.Number)
			break
		}
	}
	return cli.Emit(r.c, out, func(w words.Printer) { printRelayed(w, out, r.node) })
}

func (r *relay) country() (api.Country, error) {
	return cli.CallNode(r.node, func(n *client.Client) (api.Country, error) { return n.Country(r.c.Context()) })
}

func (r *relay) previews(s *signer.Session, plan []signer.Step, own *ownDraft) (previews []*signing.Preview, _ error) {
	for i, step := range plan {
		p, err := coordinator.PreviewCopy(step.List, step.Before)
		if err != nil {
			return nil, err
		}
		if own != nil && i == len(plan)-1 {
			p = own.preview
		}
		if s.OnlyAsFile(step.List) {
			p.Warnings = append(p.Warnings, phrase.New("You signed this list as a file. If the coordinator has discarded it, stop and add --discarded."))
		}
		for _, rival := range s.Rivals(step.List) {
			p.Warnings = append(p.Warnings, phrase.New("This voids %s.", brief(rival)))
		}
		if d := s.Find(step.List.Digest); d != nil && s.HasSigned(d) {
			p.Warnings = append(p.Warnings, phrase.New("You have signed this list already, and your key counts once."))
		}
		p.Warnings = append(p.Warnings, r.doubtPins(step)...)
		previews = append(previews, p)
	}
	return previews, nil
}

// doubtPins asks the node whether a newly pinned head comes after a change that looks wrong. That is only advice, so an error is ignored.
func (r *relay) doubtPins(step signer.Step) (doubts []phrase.Text) {
	for _, p := range step.List.Provinces {
		if was, listed := step.Before.Province(p.Code); !listed || p.Compromised == nil || reflect.DeepEqual(p.Compromised, was.Compromised) {
			continue
		}
		if state, _ := cli.NodeState(r.c.Context(), r.node); state.Province == p.Code {
			doubts = append(doubts, phrase.New("This node belongs to %s itself. Use a node of another province.", p.Code))
		}
		all, _ := cli.CallNode(r.node, func(n *client.Client) (api.CountryChanges, error) { return n.CountryChanges(r.c.Context(), p.Code) })
		for _, w := range all.Warnings {
			if pin := p.Compromised.Head; w.Recent && w.Before != nil && w.Before.Session == pin.Session && w.Before.Sequence < pin.Sequence {
				doubts = append(doubts, phrase.New("The pinned head keeps trust list %d, in which %s", w.List, say(cli.PreviewWriter(r.c), w.Text)))
			}
		}
	}
	return doubts
}

func printRelayed(w words.Printer, out []relayedList, node string) {
	for _, l := range out {
		w.Printf("digest %s\n", l.Digest)
		switch {
		case l.InForce:
			w.Printf("national list %d is in force at the node, which passes it on\n", l.Number)
			l.Spread.print(w)
		case l.Missing > 0:
			w.Printf("national list %d waits at the node; missing signatures: %d\n", l.Number, l.Missing)
		default:
			w.Printf("national list %d has all signatures, but is not in force at the node yet\n", l.Number)
		}
	}
	if out[len(out)-1].Missing > 0 {
		w.Printf("The next signer must name the same node: `hutong national sign --key FILE --node %s`.\n", node)
		w.Printf("Tell all signers: a list that they complete at another node voids this one.\n")
	}
}
