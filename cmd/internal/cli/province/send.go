package province

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// sendSettings sends the settings to every node that lacks them, directly, so that they also reach
// a cluster without a quorum. It fails only if all refuse them with api.LocksOut, and the
// publication then goes on without settings. Other failures are reported for each node.
func (b *publication) sendSettings() error {
	if b.nodes == nil {
		return nil
	}

	for _, t := range b.nodes.reached() {
		b.hadOtherWork = b.hadOtherWork || !b.docs.hasSettings(t.settings().InForce)
	}

	b.nodes.each(func(t *target) {
		if !b.docs.hasSettings(t.settings().InForce) || !t.settings().Replicated {
			_, t.refusal = client.WhileBusy(b.c.Context(), func() (api.SettingsState, error) {
				return t.PublishSettings(b.c.Context(), b.docs.settings.Raw)
			})
		}
	})

	var refusal error
	for _, t := range b.nodes.reached() {
		problem, answered := errors.AsType[*client.ProblemError](t.refusal)
		if !answered || problem.Code != string(api.LocksOut) {
			return nil // this node may have accepted them, and then passes them to the others
		}

		refusal = t.refusal
	}

	b.docs.settings = nil
	return refusal
}

// sendNational gives the cluster a national list that is newer than its own, since the trust list
// may be signed by keys that only it names.
func (b *publication) sendNational(d *national.Document) error {
	// a new cluster accepts that of its bundle
	if has := b.nodes.newest().state.National; has == nil || has.Sequence >= d.Sequence {
		return nil
	}

	err := b.nodes.submit(func(n *client.Client) (api.ListAccepted, error) {
		return n.PublishNational(b.c.Context(), d.Raw)
	})
	if err != nil {
		return fmt.Errorf("sending national list %d: %w; run `hutong doctor`", d.Sequence, err)
	}

	return nil
}

// sendList sends d unless it is in force.
func (b *publication) sendList(d *list.Document) error {
	if b.nodes.newestList() != d.Digest {
		b.hadOtherWork = true
		err := b.nodes.submit(func(n *client.Client) (api.ListAccepted, error) {
			return b.sendUntilCounted(n, d)
		})
		if err != nil {
			return err
		}

		cli.PreviewWriter(b.c).Printf("the cluster accepted trust list %d\n", d.Number)
	}

	b.docs.list = d
	return nil
}

// countingNotice is the time between two messages about a long count.
const countingNotice = 10 * time.Second

// sendUntilCounted sends d until the cluster has counted its status log under it. --wait does not
// apply, because each request advances the count.
func (b *publication) sendUntilCounted(n *client.Client, d *list.Document) (api.ListAccepted, error) {
	var announced time.Time
	return n.PublishListUntilCounted(b.c.Context(), d.Raw, func() {
		if time.Since(announced) >= countingNotice {
			cli.Stderr(b.c).Printf("waiting for the cluster to count the status log under trust list %d\n", d.Number)
			announced = time.Now()
		}
	})
}

// toFile signs without a network, and writes the documents to --out.
func (b *publication) toFile() error {
	if _, err := os.Stat(filepath.Dir(b.out)); err != nil { // before a number is used
		return err
	}

	continues := b.p.TrustList.HasPublished() // before this run's list counts as published
	for _, run := range []func() error{b.publishSettings, b.publishList} {
		if err := b.step(run); err != nil {
			return err
		}
	}

	f := &province.Publication{Province: b.p.Code, NationalList: b.p.NationalList, TrustList: b.docs.list, Settings: b.docs.settings}
	if d, _ := b.p.TrustList.PendingList(); b.p.TrustList.MatchesDraft(d) && !b.settingsOnly {
		f.PendingList = d
		if err := b.p.TrustList.MarkPendingSent(); err != nil {
			return err
		}
	}

	if len(b.Problems) > 0 && len(b.Changes) == 0 { // a file of unchanged documents would pass for the draft
		return b.finish(b.c, b.docs)
	}

	f.ContinuesEpoch = continues
	f.SentDigests = b.p.TrustList.SentDigests()
	f.IsPartial = len(b.Problems) > 0
	b.checkBundles(b.p)
	return b.write(f)
}

// write writes f to --out, and says what is left to do with it.
func (b *publication) write(f *province.Publication) error {
	if err := f.Write(b.out); err != nil {
		return fmt.Errorf("writing %s: %w; run the command again with another --out", b.out, err)
	}

	b.File = b.out
	cli.PreviewWriter(b.c).Printf("wrote %s\n", b.out)
	if f.PendingList != nil {
		b.lacksSignatures(f, b.out)
	} else {
		b.lacks(exitNotYet, "on a machine that reaches the nodes, run `hutong province publish %s`", b.out)
	}

	return b.finish(b.c, documents{f.TrustList, f.Settings})
}

func (b *publication) lacksSignatures(f *province.Publication, file string) {
	b.lacks(
		exitNotYet,
		"trust list %d lacks signatures; the next officer runs `hutong province publish %s --key KEY --out %[2]s`, or signs in the key directory",
		f.PendingList.Number,
		file,
	)
}

// fromFile adds the signature of --key to the documents in a file, and then sends them or writes
// them to --out. It needs no key directory. If dir is the province's, it learns of a list that was
// completed elsewhere, and its draft is compared with the file.
func (b *publication) fromFile(path, dir string, flags *nodeFlags) error {
	f, err := province.ReadPublication(path)
	if err != nil {
		return err
	}

	if b.sign.KeyFile != "" && f.PendingList != nil {
		if err := b.signFile(f); err != nil {
			return err
		}

		if err := f.Write(cmp.Or(b.out, path)); err != nil {
			return err
		}
	}

	var wasInForce bool
	err = inKeyDirectory(dir, f, func(p *province.Province) error {
		wasInForce = p.TrustList.WasInForce()
		return b.compareWithDraft(f, p)
	})
	if err != nil {
		return err
	}

	if b.out != "" {
		return b.write(f)
	}

	if err := b.connect(flags, f.Province); err != nil {
		return err
	}

	defer b.nodes.close()

	if err := b.nodes.checkNotEmptied(f.ContinuesEpoch || wasInForce, wasInForce); err != nil {
		return err
	}

	if f.PendingList != nil && b.nodes.newestList() == f.PendingList.Digest { // another copy of the file got the signatures
		f.TrustList = f.PendingList
		f.PendingList = nil
	}

	if f.PendingList != nil {
		b.lacksSignatures(f, path)
	}

	if f.TrustList != nil {
		if b.inForce, err = b.nodes.trustList(b.nodes.newestList(), f.TrustList); err != nil {
			return err
		}

		// The key directory is not old if it only missed that its own list was completed elsewhere.
		isOwn := b.inForce != nil && slices.Contains(f.SentDigests, b.inForce.Digest)
		if isOwn && b.inForce.CheckFollows(f.TrustList) == nil {
			f.TrustList = b.inForce
		}

		if err := checkNotOld(f.TrustList, b.inForce); err != nil {
			return err
		}
	}

	b.sendFile(f)
	b.failed(inKeyDirectory(dir, f, func(p *province.Province) error { return p.TrustList.RecordConfirmed(b.docs.list) }))
	if f.IsPartial {
		b.lacks(
			exitNotYet,
			"the file has only a part of the draft; run `hutong province publish --out FILE` in the key directory again",
		)
	}

	return b.confirm()
}

// sendFile sends the documents in f. It records the failure of one, and goes on with the next.
func (b *publication) sendFile(f *province.Publication) {
	b.docs.settings = f.Settings
	if f.Settings != nil {
		b.failed(b.sendSettings())
	}

	b.failed(b.sendNational(f.NationalList))
	if f.TrustList != nil {
		if err := b.checkInstalled(f.TrustList); err != nil {
			b.failed(err)
		} else if err := b.sendList(f.TrustList); err != nil {
			b.failed(fmt.Errorf("sending trust list %d: %w; run `hutong doctor`", f.TrustList.Number, err))
		}
	}
}

// inKeyDirectory calls change if dir is the key directory of the province of f.
func inKeyDirectory(dir string, f *province.Publication, change func(*province.Province) error) error {
	if !province.IsKeyDir(dir) {
		return nil
	}

	return cli.ProvinceDir.RunLocked(dir, func(p *province.Province) error {
		if p.Code != f.Province {
			return nil
		}

		return change(p)
	})
}

// compareWithDraft records a problem if the draft of p has changed since f was written.
func (b *publication) compareWithDraft(f *province.Publication, p *province.Province) error {
	draft, err := p.DraftSettings()
	b.failed(err)
	if err == nil && !f.IsPartial {
		settingsChanged := len(province.SettingsChanges(f.Settings, draft)) > 0
		if settingsChanged || !p.TrustList.MatchesDraft(cmp.Or(f.PendingList, f.TrustList)) {
			b.lacks(exitNotYet, "the draft has changes that the file lacks; run `hutong province publish`")
		}
	}

	return p.TrustList.RecordCompleted(f.TrustList)
}

// signFile shows the list in f that lacks signatures, and adds that of --key. This machine cannot
// tell whether the lists that f compares it with are genuine, so the signer is told to check them,
// unless the same key has signed the earlier list.
func (b *publication) signFile(f *province.Publication) error {
	protector, err := b.protector()
	if err != nil {
		return err
	}

	key, err := f.Quorum().OpenKey(b.sign.KeyFile, protector)
	if err != nil {
		return err
	}

	preview := province.PreviewList(f.TrustList, f.PendingList, f.NationalList, cli.Now())
	if f.TrustList != nil {
		cli.PrintIndented(cli.PreviewWriter(b.c), 0, "Compared with trust list %d of %s (%s):",
			f.TrustList.Number, f.TrustList.Issued, f.TrustList.Digest.Short())

		// Signing again changes nothing if the list has this key's signature.
		signed, _ := province.AddSignatures(f.TrustList.Raw, []*sm2sig.PrivateKey{key})
		if !bytes.Equal(signed, f.TrustList.Raw) {
			preview.Warnings = append(preview.Warnings,
				phrase.New("this key did not sign trust list %d; check its digest %s with `hutong province show`",
					f.TrustList.Number, f.TrustList.Digest))
		}
	}

	if err := b.approve(preview); err != nil {
		return err
	}

	progress, err := f.Sign(key)
	if err != nil {
		return err
	}

	b.signed(progress)
	return nil
}
