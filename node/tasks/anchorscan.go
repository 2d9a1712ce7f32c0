package tasks

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Judging 10,000 anchors takes about a second, which is too long for a request. A background scan
// therefore parses each trust list once. When the status log has grown, it looks up each listed
// certificate, and judges only the anchors that depend on a key whose events have changed.

const (
	scanInterval = 20 * time.Second
	// maxScanWait is how long a request waits for the scan of a new list.
	maxScanWait = 3 * time.Second
)

// A listVersions identifies the national list and the local trust list.
type listVersions struct{ national, local trust.Digest }

// listVersionsOf returns the zero value if the province has no trust list.
func listVersionsOf(view *registry.View) listVersions {
	province := view.Provinces[view.LocalProvince]
	if province == nil || province.List == nil {
		return listVersions{}
	}

	return listVersions{view.National.Digest, province.List.Digest}
}

// A scanResult is read-only once it is shared.
type scanResult struct {
	lists    listVersions
	problems anchorProblems
	replaced chan struct{} // closed once there is a newer result
}

// runAnchorScans keeps s.latestScan current until ctx is done.
func (s *service) runAnchorScans(ctx context.Context) {
	ticker := time.NewTicker(scanInterval)
	defer ticker.Stop()

	var scanner anchorScanner
	for {
		close(s.latestScan.Swap(s.scanAnchors(ctx, &scanner)).replaced)
		select {
		case <-ticker.C:
		case <-s.scanRequests:
		case <-ctx.Done():
			return
		}
	}
}

func (s *service) scanAnchors(ctx context.Context, scanner *anchorScanner) *scanResult {
	tx := s.host.Registry.ReadTx()
	defer tx.Close()

	now := s.host.Now()
	result := &scanResult{lists: listVersionsOf(tx.View), replaced: make(chan struct{})}
	if result.lists == (listVersions{}) {
		return result
	}

	err := scanner.update(ctx, tx.View, tx.Uncached(), now)
	result.problems = scanner.collectProblems()
	result.problems.isIncomplete = err != nil || len(scanner.pendingIDs) > 0
	if len(result.problems.stopped) > 0 {
		trustList := tx.View.Provinces[tx.View.LocalProvince].List
		result.problems.omitRefused(trustList.AnchorsToCorrect(tx.View.National, now))
	}

	return result
}

// problemsOfProvince returns the result of the latest scan, which the caller must not modify. After a
// publication or a restart it briefly waits for a new scan, so that a finished task is gone at once.
func (s *service) problemsOfProvince(ctx context.Context) anchorProblems {
	ctx, cancel := context.WithTimeout(ctx, maxScanWait)
	defer cancel()

	for isFirstTry := true; ; isFirstTry = false {
		result := s.latestScan.Load()
		shouldRetry := result.problems.isIncomplete && isFirstTry
		if result.lists == listVersionsOf(s.host.Registry.View()) && !shouldRetry {
			return result.problems
		}

		select {
		case s.scanRequests <- struct{}{}:
		default: // a scan has already been requested
		}

		select {
		case <-result.replaced:
		case <-ctx.Done():
			outdated := result.problems
			outdated.isIncomplete = true
			return outdated
		}
	}
}

// A watchedCertificate is a certificate of the trust list.
type watchedCertificate struct {
	key             trust.KeyID
	revokedByRootAt trust.Time // according to the national list, or zero
	events          eventSummary
}

// An eventSummary changes whenever the state of a certificate may have changed under the same lists.
type eventSummary struct{ count, countInEffect int }

// An anchorScanner follows the problems of all local anchors. The zero value is ready to use.
type anchorScanner struct {
	lists          listVersions
	certificates   map[trust.Subject]*watchedCertificate
	anchorIDsByKey map[trust.KeyID][]string // the anchors that have the key in their path
	personalIDs    []string                 // see anchorProblems

	log         registry.LogInfo // as of the last complete lookup
	nextEventAt trust.Time       // when the next event takes effect

	pendingIDs   map[string]bool // the anchors to judge
	problemsByID map[string]anchorProblems
}

// update catches up with view, in which the local province must have a trust list. After an error,
// the next call continues.
func (s *anchorScanner) update(
	ctx context.Context,
	view *registry.View,
	reader registry.StatusReader,
	now trust.Time,
) error {
	province := view.Provinces[view.LocalProvince]
	if s.lists != listVersionsOf(view) {
		s.indexList(view, province.List)
	}

	log, err := view.OpenLog(reader, province.Code, now, nil)
	if err != nil {
		return err
	}

	if province.Log != s.log || log.Now >= s.nextEventAt {
		if err := s.findChangedCertificates(ctx, &log); err != nil {
			return err
		}
	}

	for id := range s.pendingIDs {
		if err := ctx.Err(); err != nil {
			return err
		}

		var problems anchorProblems
		if anchor := province.Anchor(id); anchor != nil {
			problems.judgeAnchor(view, reader, anchor, now)
		}

		if problems.isIncomplete {
			continue
		}

		delete(s.pendingIDs, id)
		delete(s.problemsByID, id)
		if len(problems.stopped) > 0 || len(problems.suspendedIDs) > 0 {
			s.problemsByID[id] = problems
		}
	}

	return province.List.CorruptionErr()
}

// indexList starts again with a new list, and marks the anchors that the list itself stops.
func (s *anchorScanner) indexList(view *registry.View, trustList *list.Indexed) {
	*s = anchorScanner{
		lists:          listVersionsOf(view),
		certificates:   map[trust.Subject]*watchedCertificate{},
		anchorIDsByKey: map[trust.KeyID][]string{},
		pendingIDs:     map[string]bool{},
		problemsByID:   map[string]anchorProblems{},
	}
	compromisedKeys := map[trust.KeyID]bool{}
	trustList.EachCertificate(func(entry *list.Anchor, path []*certs.Certificate) {
		cert := path[0]
		watched := &watchedCertificate{key: cert.CanonicalKeyID()}
		if revocation, isRevoked := view.National.Revocation(cert); isRevoked {
			watched.revokedByRootAt = revocation.Since
		}

		s.certificates[statuslog.CertificateSubject(cert.Issuer(), cert.SerialDER)] = watched
		if !entry.CompromisedSince.IsZero() {
			compromisedKeys[watched.key] = true
		}

		id := strings.Clone(entry.ID)
		if entry.Status == list.Suspended {
			s.pendingIDs[id] = true
		}

		if entry.Status != list.Withdrawn && review.CheckNoIdentityNumber(cert) != nil {
			s.personalIDs = append(s.personalIDs, id)
		}

		for _, c := range path {
			key := c.CanonicalKeyID()
			s.anchorIDsByKey[key] = append(s.anchorIDsByKey[key], id)
		}
	})

	for key := range compromisedKeys {
		s.markPending(key)
	}
}

func (s *anchorScanner) markPending(key trust.KeyID) {
	for _, id := range s.anchorIDsByKey[key] {
		s.pendingIDs[id] = true
	}
}

// findChangedCertificates marks the anchors that depend on a certificate whose events have changed.
func (s *anchorScanner) findChangedCertificates(ctx context.Context, log *registry.Log) error {
	nextEventAt := trust.Time(math.MaxInt64)
	for subject, cert := range s.certificates {
		if err := ctx.Err(); err != nil {
			return err
		}

		entries, err := log.Events("", statuslog.KindCertificate, subject)
		if err != nil {
			// One certificate may have too many events to read together. A verdict reads fewer.
			s.markPending(cert.key)
			continue
		}

		var summary eventSummary
		addEvent := func(effectiveAt trust.Time) {
			summary.count++
			if effectiveAt <= log.Now {
				summary.countInEffect++
			} else {
				nextEventAt = min(nextEventAt, effectiveAt)
			}
		}

		for i := range entries {
			addEvent(entries[i].Effective)
		}

		if !cert.revokedByRootAt.IsZero() {
			addEvent(cert.revokedByRootAt)
		}

		// The store returns only part of a long history, so the counts may not show a new event.
		if summary != cert.events || len(entries) >= statuslog.MaxHistory {
			cert.events = summary
			s.markPending(cert.key)
		}
	}

	s.log = log.Province.Log
	s.nextEventAt = nextEventAt
	return nil
}

// collectProblems returns the known problems in new slices, in the order of the anchors' IDs.
func (s *anchorScanner) collectProblems() (all anchorProblems) {
	all.personalIDs = slices.Sorted(slices.Values(s.personalIDs))
	for _, id := range slices.Sorted(maps.Keys(s.problemsByID)) {
		all.stopped = append(all.stopped, s.problemsByID[id].stopped...)
		all.suspendedIDs = append(all.suspendedIDs, s.problemsByID[id].suspendedIDs...)
	}

	return all
}
