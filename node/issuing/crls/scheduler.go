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
	checkInterval = 2 * time.Second // between checks for due addresses
	firstRetry    = 5 * time.Second
	maxRetry      = 5 * time.Minute
	meanRate      = 16 << 10 // bytes a second: a large CRL is fetched less often, to spare its server
	maxPerServer  = 2        // fetches at once
	maxFetches    = 16       // of all servers
)

// A target is one address of one CRL partition. Its SM3 stays the same across trust lists.
type target trust.Digest

func targetOf(p *registry.CRLPartition, address string) target {
	return target(sm3.Sum([]byte(p.CA), []byte(p.Point), []byte{0}, []byte(address)))
}

// A job is one download, which may serve several CRL partitions.
type job struct {
	address crladdress.Address
	uses    []use
}

type use struct {
	target    target
	partition *registry.CRLPartition
	address   string // as listed
}

// An attempt is the last fetch for a target.
type attempt struct {
	at, success     trust.Time
	fault           string
	complete, delta bool            // which kinds of CRL were accepted
	deltaAddresses  []string        // that the complete CRL names
	failures        int             // in a row
	pauses          backoff.BackOff // after those failures
	round           int             // of the scheduler, at the start
	next            time.Time       // by the system's clock, like all timers
}

// A scheduler decides when each CRL is fetched.
type scheduler struct {
	host      *feature.Host
	fetcher   *fetcher
	interval  time.Duration
	wake      chan struct{}
	slots     chan struct{}       // one for each fetch
	importing sync.Mutex          // two addresses of one CRL would append its events twice
	holds     crlimport.HoldCache // guarded by importing

	// Owned by run.
	list *list.Indexed
	jobs []*job // of list

	mu       sync.Mutex
	round    int             // counts the operators' requests to fetch now
	busy     map[string]bool // by server
	attempts map[target]attempt
}

func (s *scheduler) open(h *feature.Host, f *fetcher, interval time.Duration) {
	s.host = h
	s.fetcher = f
	s.interval = interval
	s.wake = make(chan struct{}, 1)
	s.slots = make(chan struct{}, maxFetches)
	s.busy = map[string]bool{}
	s.attempts = map[target]attempt{}
}

func (s *scheduler) leading() bool {
	_, _, self := s.host.Registry.Leader()
	return self
}

func (s *scheduler) now() trust.Time { return trust.TimeOf(s.host.Clock()) }

// run fetches from due addresses until ctx ends.
func (s *scheduler) run(ctx context.Context) error {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()

	var servers sync.WaitGroup
	defer servers.Wait()

	for {
		s.plan()
		for server, jobs := range s.claimDue() {
			servers.Go(func() { s.fetchFrom(ctx, server, jobs) })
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

// plan derives the jobs from the trust list, and forgets the attempts for other targets. A node
// that does not lead has no jobs.
func (s *scheduler) plan() {
	var held *list.Indexed
	view := s.host.Registry.View()
	own := view.Provinces[view.LocalProvince]
	if own != nil && s.leading() {
		held = own.List
	}

	if held == s.list {
		return
	}

	s.list = held
	s.jobs = nil
	if held != nil {
		s.jobs = jobsOf(own.CRLPartitions())
	}

	listed := map[target]bool{}
	for _, j := range s.jobs {
		for _, u := range j.uses {
			listed[u.target] = true
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	maps.DeleteFunc(s.attempts, func(t target, _ attempt) bool { return !listed[t] })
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

			byAddress[address].uses = append(byAddress[address].uses, use{targetOf(p, text), p, text})
		}
	}

	return jobs
}

// claimDue returns the due jobs of all idle servers, and marks those servers busy.
func (s *scheduler) claimDue() map[string][]*job {
	s.mu.Lock()
	defer s.mu.Unlock()

	due := map[string][]*job{}
	now := time.Now()
	for _, j := range s.jobs {
		server := j.address.Host
		claimedEarlier := s.busy[server] && due[server] == nil
		if claimedEarlier {
			continue
		}

		for _, u := range j.uses {
			last := s.attempts[u.target]
			operatorAsked := last.round < s.round
			if operatorAsked || !now.Before(last.next) {
				due[server] = append(due[server], j)
				s.busy[server] = true
				break
			}
		}
	}

	return due
}

// fetchFrom does the jobs of one server while this node leads, and then marks the server idle. A
// server that hangs occupies only maxPerServer slots, and waits its turn for the next.
func (s *scheduler) fetchFrom(ctx context.Context, server string, jobs []*job) {
	var group errgroup.Group
	group.SetLimit(maxPerServer)
	for _, j := range jobs {
		group.Go(func() error {
			s.slots <- struct{}{}
			defer func() { <-s.slots }()

			if ctx.Err() == nil && s.leading() {
				s.do(ctx, j)
			}

			return nil
		})
	}

	_ = group.Wait() // always nil
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.busy, server)
	s.wakeUp()
}

// do fetches from one address and imports the CRL for each partition that names it.
func (s *scheduler) do(ctx context.Context, j *job) {
	s.mu.Lock()
	round := s.round
	s.mu.Unlock()
	found, fetchErr := s.fetcher.fetch(ctx, j.address)
	for _, u := range j.uses {
		got := imported{}
		err := fetchErr
		if err == nil {
			got, err = s.importFor(ctx, u, found)
		}

		if ctx.Err() != nil || !s.leading() {
			return
		}

		s.record(u, round, got, err)
	}
}

// record stores the result of an attempt and schedules the next. It logs only the first of
// consecutive failures.
func (s *scheduler) record(u use, round int, got imported, err error) {
	s.mu.Lock()
	a := s.attempts[u.target]
	now := s.now()
	a.complete = got.complete != nil
	a.delta = got.delta != nil
	if a.complete {
		a.deltaAddresses = got.complete.DeltaAddresses
	}

	a.at = now
	a.round = round
	if err == nil {
		a.success = now
		a.fault = ""
		a.failures = 0
		a.next = time.Now().Add(refreshAfter(cmp.Or(got.delta, got.complete), now, s.interval))
	} else {
		a.fault = faultText(err)
		a.next = time.Now().Add(a.failed(s.interval))
	}

	s.attempts[u.target] = a
	s.mu.Unlock()
	if a.failures == 1 {
		s.host.Log.Warn("a CRL cannot be fetched", "address", u.address, "error", a.fault)
	}
}

// refreshAfter returns the wait after crl was fetched. It ends by the middle of the CRL's validity,
// and later by the middle of the rest.
func refreshAfter(crl *certs.CRL, now trust.Time, interval time.Duration) time.Duration {
	left := (crl.ThisUpdate+crl.NextUpdate)/2 - now
	if left <= 0 {
		left = (crl.NextUpdate - now) / 2
	}

	wait := max(interval, time.Duration(len(crl.Raw)/meanRate)*time.Second)
	return max(time.Second, min(wait, (now+left).Std().Sub(now.Std()))) // Sub does not overflow
}

// failed counts a failure, and returns the wait after it.
func (a *attempt) failed(interval time.Duration) time.Duration {
	a.failures++
	if a.failures == 1 {
		a.pauses = delay.NewBackoff(firstRetry, min(maxRetry, interval))
	}

	return a.pauses.NextBackOff()
}

// faultText makes an error fit for display. It may quote a name from a certificate.
func faultText(err error) string { return printable(fmt.Sprintf("%.200s", err)) }

func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if characters.IsPrintable(r) {
			return r
		}

		return ' '
	}, text)
}
