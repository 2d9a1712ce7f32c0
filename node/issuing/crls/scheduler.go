package crls

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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

	"github.com/cenkalti/backoff/v5"
)

const (
	checkInterval       = 2 * time.Second // between checks for due addresses
	initialRetryDelay   = 5 * time.Second
	maxRetryDelay       = 5 * time.Minute
	meanBytesPerSecond  = 16 << 10 // a large CRL is fetched less often, to spare its server
	maxFetchesPerServer = 2        // concurrent fetches
	maxFetches          = 16       // concurrent fetches across all servers
)

// A targetID identifies one address of one CRL partition. It is an SM3 digest that stays the same
// across trust lists.
type targetID trust.Digest

func targetIDOf(p *registry.CRLPartition, address string) targetID {
	return targetID(sm3.Sum([]byte(p.CA), []byte(p.Point), []byte{0}, []byte(address)))
}

// A job is one download, which may serve several CRL partitions.
type job struct {
	address crladdress.Address
	uses    []addressUse
}

type addressUse struct {
	target    targetID
	partition *registry.CRLPartition
	address   string // as listed
}

// An attempt is the last fetch for a target.
type attempt struct {
	attemptedAt, succeededAt trust.Time
	errorText                string
	gotComplete, gotDelta    bool     // which kinds of CRL were accepted
	deltaAddresses           []string // that the complete CRL names
	consecutiveFailures      int
	retryBackoff             backoff.BackOff
	round                    int       // the scheduler's round when the fetch started
	nextFetchAt              time.Time // by the system's clock, like all timers
}

// A scheduler decides when each CRL is fetched.
type scheduler struct {
	host       *feature.Host
	fetcher    *fetcher
	interval   time.Duration
	wake       chan struct{}
	fetchSlots chan struct{}       // holds a token for each running fetch
	importMu   sync.Mutex          // Without this lock, two addresses of one CRL would append its events twice.
	holds      crlimport.HoldCache // guarded by importMu

	// Owned by run.
	trustList *list.Indexed
	jobs      []*job // derived from trustList

	mu          sync.Mutex
	round       int // counts the operators' requests to fetch now
	busyServers map[string]bool
	attempts    map[targetID]attempt
}

func (s *scheduler) open(h *feature.Host, f *fetcher, interval time.Duration) {
	s.host = h
	s.fetcher = f
	s.interval = interval
	s.wake = make(chan struct{}, 1)
	s.fetchSlots = make(chan struct{}, maxFetches)
	s.busyServers = map[string]bool{}
	s.attempts = map[targetID]attempt{}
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

	for {
		s.planJobs()
		for server, jobs := range s.claimDueJobs() {
			wg.Go(func() { s.fetchFrom(ctx, server, jobs) })
		}

		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-s.wake:
		}
	}
}

func (s *scheduler) wakeUp() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// planJobs derives the jobs from the trust list, and forgets the attempts for other targets. A node
// that does not lead has no jobs.
func (s *scheduler) planJobs() {
	var trustList *list.Indexed
	view := s.host.Registry.View()
	localProvince := view.Provinces[view.LocalProvince]
	if localProvince != nil && s.isLeader() {
		trustList = localProvince.List
	}

	if trustList == s.trustList {
		return
	}

	s.trustList = trustList
	s.jobs = nil
	if trustList != nil {
		s.jobs = jobsOf(localProvince.CRLPartitions())
	}

	listedTargets := map[targetID]bool{}
	for _, j := range s.jobs {
		for _, u := range j.uses {
			listedTargets[u.target] = true
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	maps.DeleteFunc(s.attempts, func(t targetID, _ attempt) bool { return !listedTargets[t] })
}

func jobsOf(partitions []*registry.CRLPartition) (jobs []*job) {
	byAddress := map[crladdress.Address]*job{}
	for _, p := range partitions {
		for _, text := range p.Addresses {
			address, _ := crladdress.Parse(text) // reading the list has validated it
			if byAddress[address] == nil {
				byAddress[address] = &job{address: address}
				jobs = append(jobs, byAddress[address])
			}

			byAddress[address].uses = append(byAddress[address].uses, addressUse{targetIDOf(p, text), p, text})
		}
	}

	return jobs
}

// claimDueJobs returns the due jobs of all idle servers, and marks those servers busy.
func (s *scheduler) claimDueJobs() map[string][]*job {
	s.mu.Lock()
	defer s.mu.Unlock()

	jobsByServer := map[string][]*job{}
	now := time.Now()
	for _, j := range s.jobs {
		server := j.address.HostPort
		claimedEarlier := s.busyServers[server] && jobsByServer[server] == nil
		if claimedEarlier {
			continue
		}

		for _, u := range j.uses {
			lastAttempt := s.attempts[u.target]
			operatorAsked := lastAttempt.round < s.round
			if operatorAsked || !now.Before(lastAttempt.nextFetchAt) {
				jobsByServer[server] = append(jobsByServer[server], j)
				s.busyServers[server] = true
				break
			}
		}
	}

	return jobsByServer
}

// fetchFrom runs the jobs of one server while this node leads, and then marks the server idle. A
// server that hangs occupies only maxFetchesPerServer slots, and waits its turn for the next.
func (s *scheduler) fetchFrom(ctx context.Context, server string, jobs []*job) {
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
func (s *scheduler) runJob(ctx context.Context, j *job) {
	s.mu.Lock()
	round := s.round
	s.mu.Unlock()
	crls, fetchErr := s.fetcher.fetch(ctx, j.address)
	for _, use := range j.uses {
		result := importedCRLs{}
		err := fetchErr
		if err == nil {
			result, err = s.importForPartition(ctx, use, crls)
		}

		if ctx.Err() != nil || !s.isLeader() {
			return
		}

		s.recordAttempt(use, round, result, err)
	}
}

// recordAttempt stores the result of an attempt and schedules the next. It logs only the first of
// consecutive failures.
func (s *scheduler) recordAttempt(use addressUse, round int, result importedCRLs, err error) {
	s.mu.Lock()
	attempt := s.attempts[use.target]
	now := s.now()
	attempt.gotComplete = result.complete != nil
	attempt.gotDelta = result.delta != nil
	if attempt.gotComplete {
		attempt.deltaAddresses = result.complete.DeltaAddresses
	}

	attempt.attemptedAt = now
	attempt.round = round
	if err == nil {
		attempt.succeededAt = now
		attempt.errorText = ""
		attempt.consecutiveFailures = 0
		attempt.nextFetchAt = time.Now().Add(refreshDelay(cmp.Or(result.delta, result.complete), now, s.interval))
	} else {
		attempt.errorText = formatError(err)
		attempt.nextFetchAt = time.Now().Add(attempt.recordFailure(s.interval))
	}

	s.attempts[use.target] = attempt
	s.mu.Unlock()
	if attempt.consecutiveFailures == 1 {
		s.host.Log.Warn("cannot fetch a CRL", "address", use.address, "error", attempt.errorText)
	}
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
func (a *attempt) recordFailure(interval time.Duration) time.Duration {
	a.consecutiveFailures++
	if a.consecutiveFailures == 1 {
		a.retryBackoff = delay.NewBackoff(initialRetryDelay, min(maxRetryDelay, interval))
	}

	return a.retryBackoff.NextBackOff()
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
