package national

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A relay signs national lists through a node.
type relay struct {
	*workspace
	flags                     *cli.SignFlags
	discarded, rival, abandon bool
	lost                      []string
	after                     string
}

// relayFlags adds the flags of a signer.
func relayFlags(c *cobra.Command) *relay {
	r := &relay{workspace: workspaceFlags(c), flags: cli.AddSignFlags(c, true)}
	r.key = &r.flags.KeyFile
	c.Flag("key").Usage = "file with the signing key (default: the only one in the directory)"
	c.Flags().BoolVar(
		&r.discarded,
		"discarded",
		false,
		"the coordinator has discarded the list that this key last signed as a file",
	)
	c.Flags().BoolVar(&r.rival, "rival", false, "start this list although it voids another one that waits")
	return r
}

// emergencyFlags is relayFlags for a command that makes a list of its own.
func emergencyFlags(c *cobra.Command) *relay {
	r := relayFlags(c)
	c.Flags().StringVar(
		&r.after,
		"after",
		"",
		"also sign the waiting list whose digest starts like this, and build on it",
	)
	c.MarkFlagsMutuallyExclusive("after", "rival")
	return r
}

// signsAtOnce reports whether an emergency is signed now. Otherwise it goes into the coordinator's
// draft.
func (r *relay) signsAtOnce() bool { return r.flags.KeyFile != "" || !coordinator.IsKeyDir(*r.dir) }

// isDiscarded implements signer.Discarded.
func (r *relay) isDiscarded(digest trust.Digest) bool {
	return r.discarded || (r.f != nil && r.f.IsDiscarded(digest))
}

// run calls action with the signer's session.
func (r *relay) run(action func(*signer.Session) error) error {
	key, err := r.keyFile()
	if err != nil {
		return err
	}

	if err := r.needNode(); err != nil {
		return err
	}

	protector, err := cli.ReadProtector(r.c)
	if err != nil {
		return err
	}

	s, err := signer.Open(key, protector, r.source(), cli.Now())
	if err != nil {
		return err
	}
	defer s.Close()

	s.ForgetDiscardedFiles(r.isDiscarded)
	s.AllowAbandon = r.abandon
	s.LostKeyPrefixes = r.lost
	for _, d := range s.VoidedLists {
		cli.PrintHangingIndent(
			cli.PreviewWriter(r.c),
			0,
			"! National list %d with digest %s, which you signed, did not take effect. Check whether its changes are still needed.",
			d.Sequence,
			d.Digest.Short(),
		)
	}

	return action(s)
}

func (r *relay) signWaiting(prefix string) error {
	return r.run(func(s *signer.Session) error {
		d, err := s.ChooseList(prefix)
		if errors.Is(err, signer.ErrNoListWaiting) {
			return fmt.Errorf(
				"%w, and list %d is in force; name the same node as the first signer; if that node is lost, whoever has signed must sign again at this one",
				err,
				s.ListInForce.Sequence,
			)
		} else if err != nil {
			r.describe(s.WaitingLists)
			return err
		}

		return r.sign(s, d, nil)
	})
}

// An ownDraft is the list that is being signed, as the coordinator's directory or a file has it.
type ownDraft struct {
	preview *signing.Preview          // may be nil
	keep    func(signed []byte) error // stores the signature
}

// start signs a list that the node may not have yet.
func (r *relay) start(s *signer.Session, d *national.Document, own *ownDraft) error {
	others := s.Rivals(d)
	if !r.rival &&
		((len(others) > 0 && s.FindWaiting(d.Digest) == nil) || slices.ContainsFunc(others, (*draft.Draft).IsEmergency)) {
		r.describe(others)
		return trust.Refuse(
			trust.Contradiction,
			"this list would void another one that waits; complete that first, with --digest and no FILE, or add --rival",
		)
	}

	s.IncludeCopy(d)
	return r.sign(s, d, own)
}

// emergency signs a list with the change m. It signs or voids the list of another signer only if
// told to.
func (r *relay) emergency(s *signer.Session, m coordinator.EmergencySuspension) (err error) {
	base := s.EmergencyBase()
	now := cli.Now()
	if r.after != "" {
		if base, err = s.ChooseList(r.after); err != nil {
			return err
		}
	}

	for _, w := range s.WaitingLists {
		// another signer was first
		if _, err := s.Plan(w.Document); w.Previous == base.Digest && m.Matches(w) && err == nil && !r.rival {
			return r.sign(s, w.Document, nil)
		}

		if w.Issued == now { // only a later list can defeat it
			now++
		}
	}

	d, err := m.NextList(base, now, r.flags.ValidityDays)
	switch {
	case err != nil:
		return err
	case d == nil && base == s.ListInForce:
		return fmt.Errorf("national list %d has this change of %s already", base.Sequence, m.Province)
	case d == nil:
		return r.sign(s, base, nil)
	}

	if others := s.Rivals(d); len(others) > 0 && !r.rival {
		r.describe(others)
		return trust.Refuse(
			trust.Contradiction,
			"another list waits. With --after DIGEST you sign it too, and any signer can complete both. "+
				"With --rival you void it, and need signers who have not signed it",
		)
	}

	return r.sign(s, d, nil)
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

	if err := r.flags.ShowPreviews(r.c, previews...); err != nil {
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

	cli.PrintNode(r.c, r.first())
	var out []relayedList
	var file string
	for i, d := range signed {
		state, err := cli.CallNode(r.first(), func(n *client.Client) (api.NationalDrafts, error) {
			return n.PostNationalDraft(r.c.Context(), d.Raw)
		})
		if err != nil {
			return fmt.Errorf(
				"sending national list %d: %w; the signature is kept, so run `hutong national sign --node URL` with this node, or with another that all signers then name",
				d.Sequence,
				err,
			)
		}

		inForce := false
		if state.InForce >= d.Sequence {
			held, err := r.source().List(d.Sequence)
			if inForce = err == nil && held.Digest == d.Digest; !inForce {
				return errors.Join(
					err,
					fmt.Errorf("another national list %d took effect first; repeat the change", d.Sequence),
				)
			}

			if err := held.CheckFollows(d.Predecessor); err != nil {
				return fmt.Errorf("the node calls national list %d in force, but: %w; use another node",
					d.Sequence, err)
			}

			if file, err = r.keepInForce(held); err != nil {
				return err
			}
		}

		out = append(out, relayedList{
			Number:  d.Sequence,
			Digest:  d.Digest,
			Changes: previews[i].Changes,
			Missing: d.SignaturesNeeded(),
			InForce: inForce,
		})
	}

	for i, l := range slices.Backward(out) {
		if l.InForce {
			out[i].Spread = awaitSpread(r.c.Context(), r.country, l.Number)
			break
		}
	}

	err = cli.Emit(r.c, out, func(w i18n.Printer) {
		printRelayed(w, out, r.first())
		if file != "" {
			w.Printf("%s has it, for a province that is new or has new keys\n", file)
		}
	})
	if err != nil || r.c.Name() != "sign" { // an emergency is meant to leave the draft out
		return err
	}

	return r.checkHasDraft(d)
}

// keepInForce stores a list that has taken effect in the coordinator's or the signer's directory,
// and returns its file or "".
func (r *relay) keepInForce(d *national.Document) (string, error) {
	if r.f != nil {
		r.inForce = d
		return r.f.PublishedFile(d.Sequence), r.fetch(r.f, r.source())
	}

	if file := coordinator.SignerListFile(*r.dir); file != "" {
		return file, keydir.Write(file, d.Raw)
	}

	return "", nil
}

func (r *relay) country() (api.Country, error) {
	return cli.CallNode(r.first(), func(n *client.Client) (api.Country, error) { return n.Country(r.c.Context()) })
}
