package leader

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// describeAwaitedProvinces describes the provinces whose response is missing, or returns "".
// highestHeads holds the heads that the peers presented.
//
// A batch counts as published as soon as one other province has confirmed it. The provinces that
// confirm must overlap with those that a recovery hears from, so the recovery needs a response from
// every province that may have confirmed, that is, every province that was admitted at any time
// since the last stored local head. Majorities on both sides would overlap too, but would slow down
// every publication in order to speed up a rare event at which an operator is present.
func (r *Recoverer) describeAwaitedProvinces(
	view *registry.View,
	hasResponded map[trust.Province]bool,
	highestHeads map[trust.Province]*head.Document,
) string {
	lastHeadTime := ""
	nationalListAtLastHead := (*national.Document)(nil)
	if local := view.Provinces[view.LocalProvince]; local != nil && local.Head != nil {
		lastHeadTime = local.Head.Issued.String()
		nationalListAtLastHead = r.nationalList(view, local.Head.NationalList.Sequence)
	}

	var awaitedProvinces []string
	for _, code := range view.ProvinceCodes() {
		p := view.Provinces[code]
		if p.IsLocal || p.Entry == nil || !wasAdmittedSince(p.Entry, nationalListAtLastHead) ||
			slices.Contains(view.Recovery.SkippedProvinces, code) {
			continue
		}

		// A newer national list may admit an additional province, so a response counts only once
		// this cluster has that list.
		h := cmp.Or(highestHeads[code], p.Head)
		if !hasResponded[code] || (h != nil && h.NationalList.Sequence > view.National.Sequence) {
			awaitedProvinces = append(awaitedProvinces, string(code))
		}
	}

	switch {
	case awaitedProvinces != nil && lastHeadTime == "":
		return fmt.Sprintf(
			"waiting for %s: any published change may exist only there. If a province cannot respond, "+
				"run `hutong cluster give-up CODE` to accept the loss",
			strings.Join(awaitedProvinces, ", "),
		)
	case awaitedProvinces != nil:
		return fmt.Sprintf(
			"waiting for %s: changes that were published since %s may exist only there. If a province cannot respond, "+
				"run `hutong cluster give-up CODE` to accept their loss",
			strings.Join(awaitedProvinces, ", "),
			lastHeadTime,
		)
	case view.OtherProvinceCount() == 0 &&
		!slices.ContainsFunc(view.Recovery.SkippedProvinces, func(code trust.Province) bool {
			return code != view.LocalProvince
		}):
		return "the national list contains no other admitted province; restore with --no-other-province to confirm that there is none"
	}

	return ""
}

// mirrorTimeout is how long a recovery that makes no progress waits for mirrors. They report every
// ten seconds by default. The wait needs no operator to end it: no write was acknowledged because a
// mirror had it, and a mirror behind a one-way gate never reports.
const mirrorTimeout = 30 * time.Second

// recoveryProgress is how far a recovery has come.
type recoveryProgress struct {
	startedAt                             trust.Time
	nationalSequence, logSize, stagedSize uint64
	headDigest                            trust.Digest
}

// awaitedMirrors returns the mirrors that may have more data than the cluster, and a description if
// the recovery must still wait for them.
func (r *Recoverer) awaitedMirrors(view *registry.View) (names []string, waitReason string) {
	local := view.Provinces[view.LocalProvince]
	if r.cfg.AwaitedMirrors == nil || local == nil {
		return nil, ""
	}

	progress := recoveryProgress{
		startedAt:        view.Recovery.StartedAt,
		nationalSequence: view.National.Sequence,
		logSize:          local.Log.Size,
		stagedSize:       local.StagedLog.Size,
	}
	if local.Head != nil {
		progress.headDigest = local.Head.Digest
	}

	if progress != r.lastProgress {
		r.lastProgress = progress
		r.lastProgressAt = time.Now()
	}

	if names = r.cfg.AwaitedMirrors(view); len(names) > 0 && time.Since(r.lastProgressAt) < mirrorTimeout {
		waitReason = fmt.Sprintf("waiting up to %s for the mirrors %s, which may have the latest changes",
			mirrorTimeout, strings.Join(names, ", "))
	}

	return names, waitReason
}

// nationalList returns the national list with the given sequence number, or nil if it cannot be
// read.
func (r *Recoverer) nationalList(view *registry.View, sequence uint64) *national.Document {
	if sequence == view.National.Sequence {
		return view.National
	}

	chain, err := r.stateSource.NationalChain(sequence, 1)
	if err != nil || len(chain) == 0 {
		return nil
	}

	doc, err := national.ReadTrusted(chain[0])
	if err != nil || doc.Sequence != sequence {
		return nil
	}

	return doc
}

// wasAdmittedSince reports whether oldList, or any later national list, admitted the province. A
// nil oldList stands for the first list.
func wasAdmittedSince(entry *national.Province, oldList *national.Document) bool {
	periods := entry.History
	if oldList != nil {
		if oldEntry, isListed := oldList.Province(entry.Code); isListed {
			periods = periods[min(len(oldEntry.History), len(periods)):]
		}
	}

	return entry.Status == national.Admitted ||
		slices.ContainsFunc(periods, func(p national.Period) bool { return p.Status == national.Admitted })
}
