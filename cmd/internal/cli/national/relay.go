package national

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/signer"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/keys/keydir"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A relay signs national lists through a node.
type relay struct {
	c         *cobra.Command
	flags     *cli.SignFlags
	node      string
	discarded bool
}

// relayFlags adds the flags of a signer. The caller adds --node.
func relayFlags(c *cobra.Command) *relay {
	r := &relay{c: c, flags: cli.AddSignFlags(c, true)}
	c.Flags().BoolVar(&r.discarded, "discarded", false, "the coordinator has discarded the list that this key last signed as a file")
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
	return action(s)
}

func (r *relay) signWaiting(prefix string) error {
	return r.run(func(s *signer.Session) error {
		d, err := s.Choose(prefix)
		if err != nil {
			return fmt.Errorf("%w; national list %d is in force", err, s.InForce.Sequence)
		}
		return r.sign(s, d, nil)
	})
}

func (r *relay) signFile(file string, rival bool) error {
	d, err := keydir.Parse(file, national.Read)
	if err != nil {
		return err
	}
	return r.run(func(s *signer.Session) error { return r.start(s, d, rival, nil) })
}

// signDraft signs the next list of the coordinator's directory, once that has caught up with the node.
func (r *relay) signDraft(f *coordinator.Coordinator, rival bool) error {
	pending, _ := f.Pending()
	if err := fetch(r.c, f, r.source()); err != nil {
		return err
	}
	if pending != nil && f.CheckEditable() == nil && !f.Changed() { // nobody wants a further list without changes
		return fmt.Errorf("%w; national list %d is in force", signer.ErrNothingWaits, f.Last().Sequence)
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
		return r.start(s, d, rival, &ownDraft{own, func(signed []byte) error {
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
func (r *relay) start(s *signer.Session, d *national.Document, rival bool, own *ownDraft) error {
	others, known := s.Rivals(d), s.Find(d.Digest)
	switch {
	case len(others) == 0 || rival:
	case others[0].Emergency() && (known == nil || !known.Emergency()):
		return trust.Refuse(trust.Contradiction, "an emergency waits for signatures, and this list would void it; sign it first, with only --key and --node, or add --rival")
	case known == nil:
		return trust.Refuse(trust.Contradiction, "another national list %d waits for signatures, with digest %s; sign it first, with only --key and --node, or add --rival",
			d.Sequence, others[0].Digest.Short())
	}
	return r.sign(s, d, own)
}

func (r *relay) emergency(s *signer.Session, m coordinator.Emergency) error {
	base, now := s.Base(), cli.Now()
	for _, w := range s.Waiting { // it must be later than its rivals
		now = max(now, w.Issued+1)
	}
	d, err := m.After(base, now, r.flags.Days)
	switch {
	case err != nil:
		return err
	case d == nil && base == s.InForce:
		return fmt.Errorf("national list %d has this change of %s already", base.Sequence, m.Province)
	case d == nil:
		d = base
	}
	for _, w := range s.Waiting { // another signer may have started the same emergency
		if again, err := m.After(w.Document, now, r.flags.Days); d != base && w.Previous == base.Digest && w.Emergency() && again == nil && err == nil {
			d = w.Document
		}
	}
	return r.sign(s, d, nil)
}

type relayedList struct {
	Number  uint64        `json:"number"`
	Digest  trust.Digest  `json:"digest"`
	Changes []phrase.Text `json:"changes"`
	Missing int           `json:"missing"` // signatures
	InForce bool          `json:"inForce"` // by the node's word
}

// sign shows d, asks, signs it and posts it. own may be nil.
func (r *relay) sign(s *signer.Session, d *national.Document, own *ownDraft) error {
	plan, err := s.Plan(d)
	if err != nil {
		return err
	}
	previews, err := previewsOf(s, plan, own)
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
			return fmt.Errorf("sending national list %d: %w; the signature is kept, so run `hutong national sign --key FILE --node URL` with any node", d.Sequence, err)
		}
		inForce := false
		if state.InForce >= d.Sequence {
			held, err := r.source().List(d.Sequence)
			if inForce = err == nil && held.Digest == d.Digest; !inForce {
				return errors.Join(err, fmt.Errorf("another national list %d took effect first; repeat the change", d.Sequence))
			}
		}
		out = append(out, relayedList{d.Sequence, d.Digest, previews[i].Changes, d.Missing(), inForce})
	}
	return cli.Emit(r.c, out, func(w words.Printer) { printRelayed(w, out) })
}

func previewsOf(s *signer.Session, plan []signer.Step, own *ownDraft) (previews []*signing.Preview, _ error) {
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
			p.Warnings = append(p.Warnings, phrase.New("Another list %d waits, with digest %s. Its signers may be unable to sign this one, and you cannot sign it afterwards.",
				rival.Sequence, rival.Digest.Short()))
		}
		previews = append(previews, p)
	}
	return previews, nil
}

func printRelayed(w words.Printer, out []relayedList) {
	for _, l := range out {
		w.Printf("digest %s\n", l.Digest)
		switch {
		case l.InForce:
			w.Printf("national list %d is in force at the node, which passes it on\n", l.Number)
		case l.Missing > 0:
			w.Printf("national list %d waits at the node; missing signatures: %d\n", l.Number, l.Missing)
		default:
			w.Printf("national list %d has all signatures, but is not in force at the node yet\n", l.Number)
		}
	}
	if out[len(out)-1].Missing > 0 {
		w.Printf("The next signer runs `hutong national sign --key FILE --node URL`.\n")
	}
}

func nationalFetch() *cobra.Command {
	c := cli.Command("fetch --dir DIR --node URL", cobra.NoArgs, "Bring the key directory up to date with the lists that were signed through nodes")
	node := cli.NodeFlag(c)
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, _ []string) error {
		if err := fetch(c, f, source{c.Context(), *node}); err != nil {
			return err
		}
		out := struct {
			Number uint64       `json:"number"`
			Digest trust.Digest `json:"digest"`
		}{f.Last().Sequence, f.Last().Digest}
		return cli.Emitf(c, out, "%s has national list %d\n", f.NewestFile(), out.Number)
	})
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
			if err != nil {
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
