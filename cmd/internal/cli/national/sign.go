package national

import (
	"bytes"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func nationalSign() *cobra.Command {
	c := cli.Command(
		"sign [FILE]",
		cobra.MaximumNArgs(1),
		"Show the changes and add one signature; the last signature publishes the list",
	)
	c.Long = `Shows the changes to the national list and signs it with the key in this directory.

The first signer names FILE, the coordinator's national.json, or works in the coordinator's directory. The list then
waits at a node, where the next signer finds it, and takes effect with its last signature.

All signers must use the same node, because no other node gets the list. If it is lost, agree on another. Whoever
has signed then signs again there, with only --node.

The first list, and any list while the node is unreachable or with --offline, is signed in FILE. Pass that on.

A FILE with all its signatures is only sent to the node. In the coordinator's directory, FILE is also taken back.
Without a key there, the command writes the next list to national.json, even if only its dates change.`
	r := relayFlags(c)
	digest := c.Flags().String(
		"digest",
		"",
		"sign the waiting list whose digest starts like this (default: the most urgent one)",
	)
	c.Flags().BoolVar(
		&r.abandon,
		"abandon",
		false,
		"give up the list that you signed before; the other signers must have given it up first",
	)
	c.Flags().StringArrayVar(
		&r.lost,
		"lost",
		nil,
		"with --abandon: id of a key that is destroyed and can never sign that list; may be repeated",
	)
	before := c.Flags().String(
		"before",
		"",
		"with FILE: the previous list, to show only the changes (default: the one that the key remembers)",
	)
	return cli.SetAction(c, func(args []string) (err error) {
		var file string
		if len(args) == 1 {
			if *digest != "" {
				return errors.New("--digest chooses a list at the node; leave out FILE or --digest")
			}

			file = args[0]
			if r.given, err = keydir.ParseFile(file, national.Read); err != nil {
				return err
			}
		}

		return r.open(func() error {
			switch {
			case r.f != nil && *digest == "":
				return r.signInDirectory(r.f, file)
			case file != "":
				return r.signFile(file, *before)
			}

			return r.signWaiting(*digest)
		})
	})
}

// throughNode reports whether the list with a number is signed through the node. A node on the
// command line is used if it can be at all.
func (r *relay) throughNode(number uint64) bool {
	if number == 1 || r.typed("node") {
		return number > 1
	}

	return r.probe() && r.inForce != nil && r.inForce.Sequence+1 >= number && draft.QuorumsOverlap(&r.inForce.List)
}

// signFile signs a copy of the list outside the coordinator's directory.
func (r *relay) signFile(file, beforeFile string) error {
	d := r.given
	before, err := r.predecessor(d, beforeFile)
	if err != nil {
		return err
	}

	p, err := coordinator.CountSignatures(d, before)
	if err != nil {
		return err
	}

	key, keyErr := r.keyFile()
	// Without its predecessor, a list may look complete and still need one of the previous keys.
	if p.Complete && (before != nil || d.Sequence == 1 || keyErr != nil) {
		return r.conclude(d, file, p, nil)
	}

	if keyErr != nil {
		return keyErr
	}

	if r.throughNode(d.Sequence) {
		return r.run(func(s *signer.Session) error {
			return r.start(s, d, &ownDraft{keep: func(signed []byte) error { return keydir.Write(file, signed) }})
		})
	}

	preview, err := coordinator.PreviewCopy(d, before)
	if err != nil {
		return err
	}

	protector, err := r.approve(preview)
	if err != nil {
		return err
	}

	signed, err := coordinator.SignCopy(d, before, key, protector, r.isDiscarded)
	if err == nil {
		err = keydir.Write(file, signed)
	}

	if err != nil {
		return err
	}

	again := bytes.Equal(signed, d.Raw)
	if d, err = national.ReadTrusted(signed); err != nil {
		return err
	}

	if p, err = coordinator.CountSignatures(d, before); err != nil {
		return err
	}

	p.Again = again
	return r.conclude(d, file, p, preview.Changes)
}

// predecessor returns the list that d follows, from a file, the key's memory or the node. It
// returns nil if none has it.
func (r *relay) predecessor(d *national.Document, file string) (*national.Document, error) {
	if file != "" {
		return keydir.ParseFile(file, national.Read)
	}

	known := r.remembered()
	if d.Sequence > 1 && r.probe() && r.inForce != nil {
		known = append(known, r.inForce)
	}

	if at := slices.IndexFunc(known, func(l *national.Document) bool { return l.Digest == d.Previous }); at >= 0 {
		return known[at], nil
	}

	return nil, nil
}

func (r *relay) approve(preview *signing.Preview) (keyfile.Protector, error) {
	if err := r.flags.ShowPreviews(r.c, preview); err != nil {
		return keyfile.Protector{}, err
	}

	return r.flags.Approve(r.c)
}

// signInDirectory takes the next step with the coordinator's list. file is empty, or has a copy to
// take back and to keep up to date.
func (r *relay) signInDirectory(f *coordinator.Coordinator, file string) error {
	cli.PrintDir(r.c, *r.dir)
	now := cli.Now()
	days := r.flags.ValidityDays
	if d := r.given; d != nil {
		dropped, err := f.ImportCopy(d)
		r.warn(dropped)
		if err != nil {
			return err
		}

		if last := f.LastPublished(); last != nil && d.Sequence <= last.Sequence {
			if d, err = f.PublishedList(d.Sequence); err != nil {
				return err
			}

			return r.concludeAt(d, file)
		}

		now = d.Issued
		days = coordinator.LifetimeDays(d)
	}

	if p, err := f.PendingProgress(); err == nil && p.Complete {
		d, err := f.ListToPublish()
		if err != nil {
			return err
		}

		if file != "" || coordinator.IsRecent(d, now) {
			return r.conclude(d, f.ExchangeFile(), p, nil)
		}

		if err := f.MarkPublished(); err != nil {
			return err
		}
	}

	key, err := r.keyFile()
	switch {
	case errors.Is(err, errNoKey), err != nil && file != "":
		return r.prepare(f, now, days)
	case err != nil:
		return err
	}

	d, err := f.NextList(now, days)
	if err != nil {
		return err
	}

	preview, err := f.Preview(now, days)
	if err != nil {
		return err
	}

	copyBack := func(err error) error {
		if err != nil || file == "" {
			return err
		}

		signed, err := f.NextList(now, days)
		if err != nil {
			return err
		}

		return keydir.Write(file, signed.Raw)
	}

	if err := r.catchUpNode(f); err != nil {
		return err
	}

	if r.throughNode(d.Sequence) {
		return r.run(func(s *signer.Session) error {
			return r.start(s, d, &ownDraft{preview, func(signed []byte) error {
				if _, err := f.Freeze(now, days); err != nil {
					return err
				}

				_, err := f.MergeSignatures(signed)
				return copyBack(err)
			}})
		})
	}

	protector, err := r.approve(preview)
	if err != nil {
		return err
	}

	f.AllDiscarded = r.discarded
	p, err := f.Sign(key, protector, now, days)
	if err := copyBack(err); err != nil {
		return err
	}

	if d, err = f.NextList(now, days); err != nil {
		return err
	}

	return r.conclude(d, f.ExchangeFile(), p, preview.Changes)
}

// catchUpNode gives the node the published lists that it lacks, because it takes signatures only
// for the list after its own.
func (r *relay) catchUpNode(f *coordinator.Coordinator) (err error) {
	if last := f.LastPublished(); last != nil && r.probe() && (r.inForce == nil || r.inForce.Sequence < last.Sequence) {
		if _, r.failure = r.send(r.first(), last); r.failure == nil {
			r.inForce = last
		}
	}

	if r.typed("node") && f.LastPublished() != nil {
		return r.failure
	}

	return nil
}

// prepare writes the next list for signers elsewhere. A recent list needs no successor that only
// changes its dates.
func (r *relay) prepare(f *coordinator.Coordinator, now trust.Time, days int) error {
	_, err := f.PendingProgress()
	if err != nil && r.given == nil && !f.HasDraftChanges() && coordinator.IsRecent(f.LastPublished(), now) && !r.typed("days") {
		return r.concludeAt(f.LastPublished(), f.PublishedFile(f.LastPublished().Sequence))
	}

	d, err := f.PrepareForSigning(now, days)
	if err != nil {
		return err
	}

	return r.concludeAt(d, f.ExchangeFile())
}

// concludeAt is conclude for a list of the coordinator's directory that got no signature.
func (r *relay) concludeAt(d *national.Document, file string) error {
	before, _ := r.f.PublishedList(d.Sequence - 1) // nil for the first
	p, err := coordinator.CountSignatures(d, before)
	if err != nil {
		return err
	}

	return r.conclude(d, file, p, nil)
}
