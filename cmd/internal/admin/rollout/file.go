package rollout

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// publishToFile signs the documents offline and writes them to --out.
func (r *run) publishToFile(p *province.Province) error {
	if _, err := os.Stat(filepath.Dir(r.OutFile)); err != nil { // fail before a document number is used up
		return err
	}

	if err := r.checkCanPublishOffline(p); err != nil {
		return err
	}

	hadPublished := p.TrustList.HasPublishedInEpoch() // before this run's list counts as published
	if err := r.planAndExecute(p); err != nil {
		return err
	}

	publication := &province.Publication{
		Province:     p.Code,
		NationalList: p.NationalList,
		TrustList:    r.Docs.List,
		Settings:     r.Docs.Settings,
	}
	pendingList, _ := p.TrustList.PendingList()
	if p.TrustList.MatchesDraft(pendingList) && !r.SettingsOnly {
		publication.PendingList = pendingList
		if err := p.TrustList.MarkPendingSent(); err != nil {
			return err
		}
	}

	if len(r.Problems) > 0 && len(r.Changes) == 0 { // a file of unchanged documents would be mistaken for the draft
		return nil
	}

	publication.ContinuesEpoch = hadPublished
	publication.SentListDigests = p.TrustList.SentListDigests()
	publication.IsPartial = len(r.Problems) > 0
	r.RecordBundles(r.Display, p, nil)
	r.Display.Printf("This machine cannot ask the nodes which bundles they run. If you have written new bundles, remember to install them.\n")
	return r.writePublication(publication)
}

// writePublication writes publication to --out, and reports the remaining steps.
func (r *run) writePublication(publication *province.Publication) error {
	if err := publication.Write(r.OutFile); err != nil {
		return fmt.Errorf("writing %s: %w; run the command again with another --out", r.OutFile, err)
	}

	r.File = r.OutFile
	r.Display.Printf("wrote %s\n", r.OutFile)
	if publication.PendingList != nil {
		r.reportMissingSignatures(publication, r.OutFile)
	} else {
		r.AddPending("on a machine that can reach the nodes, run `hutong province publish %s`", r.OutFile)
	}

	r.Docs = Docs{publication.TrustList, publication.Settings}
	return nil
}

func (r *run) reportMissingSignatures(f *province.Publication, path string) {
	r.AddPending(
		"trust list %d needs more signatures; the next officer must run `hutong province publish %s --key KEY --out %[2]s`, or sign in the key directory",
		f.PendingList.Number, path)
}

// A KeyDirUpdater calls change with the locked key directory. It does nothing if this machine has no
// key directory.
type KeyDirUpdater func(change func(*province.Province) error) error

// PublishFile adds the signature of opts.KeyFile to the documents in a file, and then sends them or
// writes them to opts.OutFile. It does not need a key directory. If this machine has the province's,
// the directory records any list that was completed elsewhere, and its draft is compared with the
// file. The results are those of Publish.
func PublishFile(ctx context.Context, path string, updateKeyDir KeyDirUpdater, opts Options) (*Report, error) {
	r := &run{Options: opts, ctx: ctx}
	return r.finish(r.publishFromFile(path, updateKeyDir))
}

func (r *run) publishFromFile(path string, updateKeyDir KeyDirUpdater) error {
	publication, err := province.ReadPublication(path)
	if err != nil {
		return err
	}

	if r.KeyFile != "" && publication.PendingList != nil {
		if err := r.signPendingList(publication); err != nil {
			return err
		}

		if err := publication.Write(cmp.Or(r.OutFile, path)); err != nil {
			return err
		}
	}

	var wasInForce bool
	err = updateKeyDir.ifMatching(publication, func(p *province.Province) error {
		wasInForce = p.TrustList.IsLastListConfirmed()
		return r.compareWithDraft(publication, p)
	})
	if err != nil {
		return err
	}

	if r.OutFile != "" {
		return r.writePublication(publication)
	}

	if isConnected, err := r.connect(publication.Province); !isConnected {
		return err
	}

	defer r.nodes.Close()

	if r.listInForce, err = r.fetchListInForce(publication); err != nil {
		return err
	}

	if publication, err = planFile(*publication, r.cluster, wasInForce); err != nil {
		return err
	}

	if publication.PendingList != nil {
		r.reportMissingSignatures(publication, path)
	}

	r.sendPublication(publication)
	r.AddError(updateKeyDir.ifMatching(publication, func(p *province.Province) error {
		r.RecordBundles(r.Display, p, r.nodes)
		return p.TrustList.RecordConfirmed(r.Docs.List)
	}))
	if publication.IsPartial {
		r.AddPending(
			"the file contains only part of the draft; run `hutong province publish --out FILE` in the key directory again")
	}

	r.awaitConfirmation()
	return nil
}

// fetchListInForce returns the nodes' trust list, or nil if they have none or publication has none for them.
func (r *run) fetchListInForce(publication *province.Publication) (*list.Document, error) {
	digest := r.nodes.TrustListDigestInForce()
	switch {
	case publication.PendingList != nil && publication.PendingList.Digest == digest:
		return r.nodes.FetchTrustList(r.ctx, digest, publication.PendingList)
	case publication.TrustList != nil:
		return r.nodes.FetchTrustList(r.ctx, digest, publication.TrustList)
	}

	return nil, nil
}

// sendPublication sends the documents in publication. If a document cannot be sent, it records the
// error and continues with the next.
func (r *run) sendPublication(publication *province.Publication) {
	r.Docs.Settings = publication.Settings
	if publication.Settings != nil {
		r.AddError(r.sendSettings())
	}

	r.AddError(r.sendNationalList(publication.NationalList))
	if publication.TrustList != nil {
		if err := r.checkKeysInstalled(publication.TrustList); err != nil {
			r.AddError(err)
		} else if err := r.sendTrustList(publication.TrustList); err != nil {
			r.AddError(fmt.Errorf("sending trust list %d: %w; run `hutong doctor`", publication.TrustList.Number, err))
		}
	}
}

// ifMatching calls change if the key directory belongs to the province of publication.
func (update KeyDirUpdater) ifMatching(publication *province.Publication, change func(*province.Province) error) error {
	return update(func(p *province.Province) error {
		if p.Code != publication.Province {
			return nil
		}

		return change(p)
	})
}

// compareWithDraft records a problem if the draft of p has changed since publication was written.
func (r *run) compareWithDraft(publication *province.Publication, p *province.Province) error {
	draft, err := p.DraftSettings()
	r.AddError(err)
	if err == nil && !publication.IsPartial {
		settingsChanged := len(province.SettingsChanges(publication.Settings, draft, false)) > 0
		if settingsChanged || !p.TrustList.MatchesDraft(cmp.Or(publication.PendingList, publication.TrustList)) {
			r.AddPending("the draft has changes that are not in the file; run `hutong province publish`")
		}
	}

	return p.TrustList.RecordFullySigned(publication.TrustList)
}

// signPendingList shows the list in publication that still needs signatures, and signs it with
// --key. This machine cannot tell whether the lists that publication provides for comparison are
// genuine, so the signer is told to check them, unless the same key has signed the earlier list.
func (r *run) signPendingList(publication *province.Publication) error {
	protector, err := r.Signer.Protector()
	if err != nil {
		return err
	}

	key, err := publication.Quorum().OpenKey(r.KeyFile, protector)
	if err != nil {
		return err
	}

	preview := PreviewList(r.Display, nil, publication.TrustList, publication.PendingList, publication.NationalList)
	if publication.TrustList != nil {
		r.Signer.ShowComparedList(publication.TrustList)

		// Signing again changes nothing if the list has this key's signature.
		signedList, _ := province.AddSignatures(publication.TrustList.Raw, []*sm2sig.PrivateKey{key})
		if !bytes.Equal(signedList, publication.TrustList.Raw) {
			preview.Warnings = append(preview.Warnings,
				phrase.New("this key did not sign trust list %d; check its digest %s with `hutong province show`",
					publication.TrustList.Number, publication.TrustList.Digest))
		}
	}

	if err := r.askForApproval(preview, true); err != nil {
		return err
	}

	progress, err := publication.Sign(key)
	if err != nil {
		return err
	}

	r.recordSigningProgress(progress)
	return nil
}
