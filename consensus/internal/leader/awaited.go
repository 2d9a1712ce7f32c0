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

// awaited describes the provinces whose response is missing, or returns "". highest has the heads
// that the peers presented.
//
// A batch counts as published as soon as one other province has confirmed it. The provinces that
// confirm and those that a recovery hears must overlap, so the recovery needs a response from every
// province that may have confirmed: each that was admitted at any time since the last stored own
// head. Majorities on both sides would overlap too, but would slow down every publication to speed
// up a rare event at which an operator is present.
func (s *Recoverer) awaited(
	v *registry.View,
	responded map[trust.Province]bool,
	highest map[trust.Province]*head.Document,
) string {
	since := ""
	then := (*national.Document)(nil)
	if own := v.Provinces[v.LocalProvince]; own != nil && own.Head != nil {
		since = own.Head.Issued.String()
		then = s.nationalList(v, own.Head.NationalList.Sequence)
	}

	var missing []string
	for _, code := range v.ProvinceCodes() {
		p := v.Provinces[code]
		if p.IsLocal || p.Entry == nil || !admittedSince(p.Entry, then) || slices.Contains(v.Recovery.SkippedProvinces, code) {
			continue
		}

		// A newer national list may admit a further province, so an answer counts only once this
		// cluster has that list.
		h := cmp.Or(highest[code], p.Head)
		if !responded[code] || (h != nil && h.NationalList.Sequence > v.National.Sequence) {
			missing = append(missing, string(code))
		}
	}

	switch {
	case missing != nil && since == "":
		return fmt.Sprintf(
			"waiting for %s: any published change may exist only there. If a province cannot answer, "+
				"`hutong cluster give-up CODE` accepts the loss",
			strings.Join(missing, ", "),
		)
	case missing != nil:
		return fmt.Sprintf(
			"waiting for %s: changes that were published since %s may exist only there. If a province cannot answer, "+
				"`hutong cluster give-up CODE` accepts their loss",
			strings.Join(missing, ", "),
			since,
		)
	case v.OtherProvinceCount() == 0 &&
		!slices.ContainsFunc(v.Recovery.SkippedProvinces, func(code trust.Province) bool { return code != v.LocalProvince }):
		return "the national list names no other admitted province; restore with --no-other-province to state that there is none"
	}

	return ""
}

// mirrorTimeout is how long a recovery that makes no progress waits for mirrors. They report every
// ten seconds by default. The wait needs no operator to end it: no write was acknowledged because a
// mirror had it, and one behind a one-way gate never reports.
const mirrorTimeout = 30 * time.Second

// progress is how far a recovery has come.
type progress struct {
	since                    trust.Time
	national, leaves, staged uint64
	head                     trust.Digest
}

// awaitedMirrors returns the mirrors that may have more than the cluster, and a description if the
// recovery must still wait for them.
func (s *Recoverer) awaitedMirrors(v *registry.View) (names []string, waiting string) {
	own := v.Provinces[v.LocalProvince]
	if s.cfg.Mirrors == nil || own == nil {
		return nil, ""
	}

	now := progress{
		since:    v.Recovery.StartedAt,
		national: v.National.Sequence,
		leaves:   own.Log.Size,
		staged:   own.StagedLog.Size,
	}
	if own.Head != nil {
		now.head = own.Head.Digest
	}

	if now != s.progress {
		s.progress = now
		s.progressAt = time.Now()
	}

	if names = s.cfg.Mirrors(v); len(names) > 0 && time.Since(s.progressAt) < mirrorTimeout {
		waiting = fmt.Sprintf("waiting up to %s for the mirrors %s, which may have the last changes",
			mirrorTimeout, strings.Join(names, ", "))
	}

	return names, waiting
}

// nationalList returns the list with a number, or nil if it cannot be read.
func (s *Recoverer) nationalList(v *registry.View, sequence uint64) *national.Document {
	if sequence == v.National.Sequence {
		return v.National
	}

	chain, err := s.source.NationalChain(sequence, 1)
	if err != nil || len(chain) == 0 {
		return nil
	}

	d, err := national.ReadTrusted(chain[0])
	if err != nil || d.Sequence != sequence {
		return nil
	}

	return d
}

// admittedSince reports whether the list then, or a later one, admitted the province. A nil list
// stands for the first one.
func admittedSince(entry *national.Province, then *national.Document) bool {
	periods := entry.History
	if then != nil {
		if old, listed := then.Province(entry.Code); listed {
			periods = periods[min(len(old.History), len(periods)):]
		}
	}

	return entry.Status == national.Admitted ||
		slices.ContainsFunc(periods, func(p national.Period) bool { return p.Status == national.Admitted })
}
