package crls

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/issuing/crlimport"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"

	"github.com/cenkalti/backoff/v7"
)

const (
	checkInterval       = 2 * time.Second // between checks for due addresses
	initialRetryDelay   = 5 * time.Second
	maxRetryDelay       = 5 * time.Minute
	meanBytesPerSecond  = 16 << 10 // a large CRL is fetched less often, to spare its server
	maxFetchesPerServer = 2        // concurrent fetches
	maxFetches          = 16       // concurrent fetches across all servers
	maxDeltaAddresses   = 8        // of one partition, in addition to its listed addresses
)

// A targetID identifies one address of one CRL partition. It is an SM3 digest that stays the same
// across trust lists.
type targetID trust.Digest

func targetIDOf(p *registry.CRLPartition, address string) targetID {
	return targetID(sm3.Sum([]byte(p.CA), []byte(p.Point), []byte{0}, []byte(address)))
}

// A fetchJob is one download, which may serve several CRL partitions.
type fetchJob struct {
	address crladdress.Address
	targets []fetchTarget
}

type fetchTarget struct {
	id        targetID
	partition *registry.CRLPartition
	address   string // as listed, or as the complete CRL names it
	isDelta   bool   // the address is not listed, so only a delta CRL is accepted from it
}

// A fetchState holds the outcome of a target's last fetch and the time of its next.
type fetchState struct {
	attemptedAt, succeededAt trust.Time
	errorText                string
	gotComplete, gotDelta    bool     // which kinds of CRL were accepted
	deltaAddresses           []string // the addresses of delta CRLs that the complete CRL names
	consecutiveFailures      int
	retryBackoff             backoff.BackOff
	fetchNowCount            int       // the scheduler's fetchNowCount when the fetch started
	nextFetchAt              time.Time // by the system's clock, like all timers
}

// A scheduler decides when each CRL is fetched.
type scheduler struct {
	host            *feature.Host
	fetcher         *fetcher
	refreshInterval time.Duration
	wakeCh          chan struct{}
	fetchSlots      chan struct{}       // holds a token for each running fetch
	importMu        sync.Mutex          // Without this lock, two addresses of one CRL would append its events twice.
	holdCache       crlimport.HoldCache // guarded by importMu

	// Owned by run.
	trustList *list.Indexed
	jobs      []*fetchJob // derived from trustList and from the fetched CRLs

	mu            sync.Mutex
	fetchNowCount int // counts the operators' requests to fetch now
	busyServers   map[string]bool
	fetchStates   map[targetID]fetchState
	needsPlanning bool // a CRL names different delta CRLs than before
}

func (s *scheduler) open(h *feature.Host, f *fetcher, refreshInterval time.Duration) {
	s.host = h
	s.fetcher = f
	s.refreshInterval = refreshInterval
	s.wakeCh = make(chan struct{}, 1)
	s.fetchSlots = make(chan struct{}, maxFetches)
	s.busyServers = map[string]bool{}
	s.fetchStates = map[targetID]fetchState{}
}

func (s *scheduler) isLeader() bool {
	_, _, isLeader := s.host.Registry.Leader()
	return isLeader
}

func (s *scheduler) now() trust.Time { return trust.TimeOf(s.host.Clock()) }

// run fetches from due addresses until ctx is done.
func (s *scheduler) run(ctx context.Context) error {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()

	var wg sync.WaitGroup
	defer wg.Wait()

	wg.Go(func() { s.wakeOnNewTrustList(ctx) })
	for {
		s.planJobs()
		for server, jobs := range s.claimDueJobs() {
			wg.Go(func() { s.runServerJobs(ctx, server, jobs) })
		}

		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-s.wakeCh:
		}
	}
}

// wakeOnNewTrustList has the CRLs of new anchors fetched at once, because their licences are
// indeterminate until then. It returns when ctx is done.
func (s *scheduler) wakeOnNewTrustList(ctx context.Context) {
	var lastList *list.Indexed
	hasNewList := func(view *registry.View) bool {
		localProvince := view.Provinces[view.LocalProvince]
		if localProvince == nil || localProvince.List == lastList {
			return false
		}

		lastList = localProvince.List
		return true
	}

	for s.host.RegistryReader.WaitUntil(ctx, hasNewList) == nil {
		s.wakeUp()
	}
}

func (s *scheduler) wakeUp() {
	select {
	case s.wakeCh <- struct{}{}:
	default:
	}
}

// planJobs derives the jobs from the trust list and from the delta CRLs that fetched CRLs name, and
// forgets the state of other targets. A node that does not lead has no jobs.
func (s *scheduler) planJobs() {
	var trustList *list.Indexed
	view := s.host.Registry.View()
	localProvince := view.Provinces[view.LocalProvince]
	if localProvince != nil && s.isLeader() {
		trustList = localProvince.List
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if trustList == s.trustList && !s.needsPlanning {
		return
	}

	s.needsPlanning = false
	s.trustList = trustList
	s.jobs = nil
	if trustList != nil {
		deltasNamedAt := func(id targetID) []string { return s.fetchStates[id].deltaAddresses }
		s.jobs = jobsOf(localProvince.CRLPartitions(), deltasNamedAt)
	}

	plannedTargets := map[targetID]bool{}
	for _, j := range s.jobs {
		for _, target := range j.targets {
			plannedTargets[target.id] = true
		}
	}

	maps.DeleteFunc(s.fetchStates, func(t targetID, _ fetchState) bool { return !plannedTargets[t] })
}

func jobsOf(partitions []*registry.CRLPartition, deltasNamedAt func(targetID) []string) (jobs []*fetchJob) {
	byAddress := map[crladdress.Address]*fetchJob{}
	for _, p := range partitions {
		for _, target := range targetsOf(p, deltasNamedAt) {
			address, _ := crladdress.Parse(target.address) // targetsOf returns only valid addresses
			if byAddress[address] == nil {
				byAddress[address] = &fetchJob{address: address}
				jobs = append(jobs, byAddress[address])
			}

			byAddress[address].targets = append(byAddress[address].targets, target)
		}
	}

	return jobs
}

// targetsOf returns the listed addresses of a partition, followed by the other valid addresses at which
// the verified CRLs from those say that their delta CRL is (RFC 5280, 5.2.6).
func targetsOf(p *registry.CRLPartition, deltasNamedAt func(targetID) []string) (targets []fetchTarget) {
	var deltaAddresses []string
	isTarget := map[crladdress.Address]bool{}
	for _, text := range p.Addresses {
		address, _ := crladdress.Parse(text) // reading the list has validated it
		isTarget[address] = true
		id := targetIDOf(p, text)
		targets = append(targets, fetchTarget{id: id, partition: p, address: text})
		deltaAddresses = append(deltaAddresses, deltasNamedAt(id)...)
	}

	for _, text := range deltaAddresses {
		address, err := crladdress.Parse(text)
		if err == nil && !isTarget[address] && len(targets) < len(p.Addresses)+maxDeltaAddresses {
			isTarget[address] = true
			targets = append(targets, fetchTarget{id: targetIDOf(p, text), partition: p, address: text, isDelta: true})
		}
	}

	return targets
}

// claimDueJobs returns the due jobs of all idle servers, and marks those servers busy.
func (s *scheduler) claimDueJobs() map[string][]*fetchJob {
	s.mu.Lock()
	defer s.mu.Unlock()

	jobsByServer := map[string][]*fetchJob{}
	now := time.Now()
	for _, j := range s.jobs {
		server := j.address.HostPort
		claimedEarlier := s.busyServers[server] && jobsByServer[server] == nil
		if claimedEarlier {
			continue
		}

		for _, target := range j.targets {
			state := s.fetchStates[target.id]
			operatorAsked := state.fetchNowCount < s.fetchNowCount
			if operatorAsked || !now.Before(state.nextFetchAt) {
				jobsByServer[server] = append(jobsByServer[server], j)
				s.busyServers[server] = true
				break
			}
		}
	}

	return jobsByServer
}

// runServerJobs runs the jobs of one server while this node leads, and then marks the server idle.
// A server that hangs occupies only maxFetchesPerServer slots, and waits its turn for the next.
func (s *scheduler) runServerJobs(ctx context.Context, server string, jobs []*fetchJob) {
	var group errgroup.Group
	group.SetLimit(maxFetchesPerServer)
	for _, j := range jobs {
		group.Go(func() error {
			s.fetchSlots <- struct{}{}
			defer func() { <-s.fetchSlots }()

			if ctx.Err() == nil && s.isLeader() {
				s.runJob(ctx, j)
			}

			return nil
		})
	}

	_ = group.Wait() // always nil
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.busyServers, server)
	s.wakeUp()
}

// runJob fetches from one address and imports the CRL for each partition that names it.
func (s *scheduler) runJob(ctx context.Context, j *fetchJob) {
	s.mu.Lock()
	fetchNowCount := s.fetchNowCount
	s.mu.Unlock()
	crls, fetchErr := s.fetcher.fetch(ctx, j.address)
	for _, target := range j.targets {
		imported := importedCRLs{}
		err := fetchErr
		if err == nil {
			imported, err = s.importForPartition(ctx, target, crls)
		}

		if ctx.Err() != nil || !s.isLeader() {
			return
		}

		s.recordAttempt(target, fetchNowCount, imported, err)
	}
}

// recordAttempt stores the result of an attempt and schedules the next. It logs only the first of
// consecutive failures.
func (s *scheduler) recordAttempt(target fetchTarget, fetchNowCount int, imported importedCRLs, err error) {
	s.mu.Lock()
	state := s.fetchStates[target.id]
	now := s.now()
	state.gotComplete = imported.complete != nil
	state.gotDelta = imported.delta != nil
	hasNewDeltas := state.gotComplete && !slices.Equal(state.deltaAddresses, imported.complete.DeltaAddresses)
	if hasNewDeltas {
		state.deltaAddresses = imported.complete.DeltaAddresses
	}

	state.attemptedAt = now
	state.fetchNowCount = fetchNowCount
	if err == nil {
		state.succeededAt = now
		state.errorText = ""
		state.consecutiveFailures = 0
		state.nextFetchAt = time.Now().
			Add(refreshDelay(cmp.Or(imported.delta, imported.complete), now, s.refreshInterval))
	} else {
		state.errorText = formatError(err)
		state.nextFetchAt = time.Now().Add(state.recordFailure(s.refreshInterval))
	}

	s.fetchStates[target.id] = state
	if hasNewDeltas {
		s.addDeltaTargets(target.partition)
	}

	s.mu.Unlock()
	if state.consecutiveFailures == 1 {
		s.host.Log.Warn("cannot fetch a CRL", "address", target.address, "error", state.errorText)
	}
}

// addDeltaTargets has the delta CRLs of a partition fetched at once. Reports show them as pending
// meanwhile. The caller must hold mu.
func (s *scheduler) addDeltaTargets(p *registry.CRLPartition) {
	for _, target := range targetsOf(p, func(id targetID) []string { return s.fetchStates[id].deltaAddresses }) {
		if _, isKnown := s.fetchStates[target.id]; target.isDelta && !isKnown {
			s.fetchStates[target.id] = fetchState{}
		}
	}

	s.needsPlanning = true
	s.wakeUp()
}

// refreshDelay returns how long to wait after crl was fetched. The wait ends no later than the
// middle of the CRL's validity period or, once that has passed, the middle of the remaining time.
func refreshDelay(crl *certs.CRL, now trust.Time, interval time.Duration) time.Duration {
	secondsLeft := (crl.ThisUpdate+crl.NextUpdate)/2 - now
	if secondsLeft <= 0 {
		secondsLeft = (crl.NextUpdate - now) / 2
	}

	wait := max(interval, time.Duration(len(crl.Raw)/meanBytesPerSecond)*time.Second)
	return max(time.Second, min(wait, (now+secondsLeft).Std().Sub(now.Std()))) // Sub does not overflow
}

// recordFailure counts a failure, and returns the delay before the next attempt.
func (s *fetchState) recordFailure(interval time.Duration) time.Duration {
	s.consecutiveFailures++
	if s.consecutiveFailures == 1 {
		s.retryBackoff = delay.NewBackoff(initialRetryDelay, min(maxRetryDelay, interval))
	}

	return s.retryBackoff.NextBackOff()
}

// formatError makes an error safe to display, since it may quote a name from a certificate.
func formatError(err error) string { return replaceUnprintable(fmt.Sprintf("%.200s", err)) }

func replaceUnprintable(text string) string {
	return strings.Map(func(r rune) rune {
		if characters.IsPrintable(r) {
			return r
		}

		return ' '
	}, text)
}
