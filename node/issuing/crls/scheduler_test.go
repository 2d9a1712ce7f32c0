package crls

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A CRL is fetched again after the interval, later if it is large, and sooner as its next update
// approaches. After failures the delay doubles up to a limit, with jitter.
func TestRefreshAndRetryDelays(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		size           int
		now            trust.Time // the CRL is valid from 1000 to 3000
		interval, want time.Duration
	}{
		{size: 1000, now: 1000, interval: time.Minute, want: time.Minute},
		{size: 10 << 20, now: 1000, interval: time.Minute, want: 640 * time.Second},
		{size: 1000, now: 1200, interval: day, want: 800 * time.Second},
		{size: 1000, now: 2600, interval: day, want: 200 * time.Second},
		{size: 1000, now: 2999, interval: day, want: time.Second},
	} {
		crl := &certs.CRL{Raw: make([]byte, c.size), ThisUpdate: 1000, NextUpdate: 3000}
		if got := refreshDelay(crl, c.now, c.interval); got != c.want {
			t.Errorf("refreshDelay(%d bytes, %d, %s) = %s, want %s", c.size, c.now, c.interval, got, c.want)
		}
	}

	for failures, upperBound := range map[int]time.Duration{
		1:    initialRetryDelay,
		2:    2 * initialRetryDelay,
		1000: maxRetryDelay,
	} {
		var a fetchState
		for range failures - 1 {
			a.recordFailure(day)
		}

		if got := a.recordFailure(day); got > upperBound || got <= upperBound*3/4 {
			t.Errorf("the wait after %d failures = %s, want the last quarter of %s", failures, got, upperBound)
		}
	}
}

// Two CRL partitions share the address /a, and the same server also has /b.
func TestClaimDueJobs(t *testing.T) {
	const (
		server = "ca.example:80"
		a      = "http://ca.example/a"
		b      = "http://ca.example/b"
	)

	partitions := []*registry.CRLPartition{
		{Point: "1", Addresses: []string{a}},
		{Point: "2", Addresses: []string{a, b}},
	}
	for _, test := range []struct {
		name   string
		change func(*scheduler)
		want   []string
	}{
		{"everything was just fetched", func(*scheduler) {}, nil},
		{"the node has become the leader", func(s *scheduler) { clear(s.fetchStates) }, []string{a, b}},
		{
			"one partition is due",
			func(s *scheduler) { delete(s.fetchStates, targetIDOf(partitions[1], a)) },
			[]string{a},
		},
		{"an operator asks", func(s *scheduler) { s.fetchNowCount++ }, []string{a, b}},
		{
			"the server has not answered the last request yet",
			func(s *scheduler) {
				s.fetchNowCount++
				s.busyServers[server] = true
			},
			nil,
		},
	} {
		s := new(scheduler)
		s.open(nil, nil, time.Hour)
		s.jobs = jobsOf(partitions, noNamedDeltas)
		for _, partition := range partitions {
			for _, address := range partition.Addresses {
				s.fetchStates[targetIDOf(partition, address)] = fetchState{nextFetchAt: time.Now().Add(24 * time.Hour)}
			}
		}

		test.change(s)
		var got []string
		for _, job := range s.claimDueJobs()[server] {
			got = append(got, job.address.URL)
		}

		if !slices.Equal(got, test.want) {
			t.Errorf("%s: claimDueJobs() = %q, want %q", test.name, got, test.want)
		}

		if again := s.claimDueJobs(); len(again) > 0 {
			t.Errorf("%s: claimDueJobs() claims %q again", test.name, slices.Collect(maps.Keys(again)))
		}
	}
}

// A node that has lost the leadership starts no fetch and records none. It can still report.
func TestSchedulerWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const address = "127.0.0.1:7101"

		log := slog.New(slog.DiscardHandler)
		follower := trusttest.Must(consensus.Open(consensus.Config{
			Dir:           filepath.Join(t.TempDir(), "data"),
			NodeID:        "n1",
			BindAddr:      address,
			Members:       []consensus.Member{{ID: "n1", Address: address}},
			LocalProvince: "310000",
			Pin:           trust.Digest{1},
			Logger:        log,
			Network:       memnet.New(),
		}))
		defer follower.Close()

		dialCount := 0
		f := newFetcher(restrictedDialer{}, fetchTimeout)
		f.dial = func(context.Context, string, string) (net.Conn, error) {
			dialCount++
			return nil, errNotPublic
		}

		s := new(scheduler)
		s.open(&feature.Host{Registry: follower, Clock: time.Now, Log: log}, f, time.Hour)
		jobs := jobsOf([]*registry.CRLPartition{{Addresses: []string{"ldap://ca.example/cn=crl1"}}}, noNamedDeltas)

		s.runServerJobs(t.Context(), "ca.example:389", jobs)
		if dialCount > 0 {
			t.Errorf("runServerJobs() dialled %d times, want none", dialCount)
		}

		s.runJob(t.Context(), jobs[0])
		if len(s.fetchStates) > 0 {
			t.Errorf("runJob() recorded %v, want nothing", s.fetchStates)
		}

		if _, err := s.serveFetchResults(t.Context(), false); !errors.Is(err, consensus.ErrNoLeader) {
			t.Errorf("serveFetchResults() = %v, want ErrNoLeader", err)
		}

		if got, err := s.report(t.Context(), false); err != nil || got.Leader != "" {
			t.Errorf("report() = %+v, %v, want a report without a leader", got, err)
		}

		if _, err := s.report(t.Context(), true); !errors.Is(err, consensus.ErrNoLeader) {
			t.Errorf("report(fetch now) = %v, want ErrNoLeader", err)
		}
	})
}

func TestAddressIsPendingOnlyIfThereIsALeader(t *testing.T) {
	partition := &registry.CRLPartition{
		Anchors:   []*list.AcceptedAnchor{{Certificate: new(certs.Certificate)}},
		Addresses: []string{"http://ca.example/a"},
	}
	if !describePartition(partition, map[targetID]fetchResult{}).Addresses[0].Pending {
		t.Error("Pending with empty results = false, want true")
	}

	if describePartition(partition, nil).Addresses[0].Pending {
		t.Error("Pending with nil results = true, want false")
	}
}

// The health of a CRL partition depends on the last fetch from each of its addresses. The values
// are described at api.CRLHealth.
func TestHealthOfAddresses(t *testing.T) {
	const now trust.Time = 2000

	type addresses = []api.CRLAddress

	var (
		unknown  = api.CRLAddress{} // there is no leader to ask
		untried  = api.CRLAddress{Pending: true}
		complete = api.CRLAddress{LastAttempt: now, Complete: true}
		delta    = api.CRLAddress{LastAttempt: now, Delta: true}
		failed   = api.CRLAddress{LastAttempt: now, Error: "404"}
		retried  = api.CRLAddress{LastAttempt: now, Error: "404", Pending: true}
	)

	for _, test := range []struct {
		name             string
		hasCRL, hasDelta bool // in the log
		addresses        addresses
		want             api.CRLHealth
	}{
		{"a new anchor", false, false, addresses{untried}, api.CRLWaiting},
		{"a new anchor without a leader", false, false, addresses{unknown}, api.CRLNotLoaded},
		{"a failed first fetch is retried", false, false, addresses{retried}, api.CRLNotLoaded},
		{"a new leader", true, false, addresses{untried}, api.CRLFresh},
		{"the only address fails", true, false, addresses{failed}, api.CRLFailing},
		{"one of two copies fails", true, false, addresses{failed, complete}, api.CRLFresh},
		{"one of two copies of the delta fails", true, true, addresses{complete, failed, delta}, api.CRLFresh},
		{"the delta's only address fails", true, true, addresses{complete, failed}, api.CRLFailing},
		{"only the delta is served", true, true, addresses{failed, delta}, api.CRLFailing},
		{"the CA has withdrawn its delta", true, true, addresses{complete}, api.CRLFresh},
	} {
		anchor := &list.AcceptedAnchor{Certificate: &certs.Certificate{NotAfter: 9000}}
		report := api.CRLPartition{Addresses: test.addresses}
		if test.hasCRL {
			report.ThisUpdate = 1000
			report.NextUpdate = 3000
			report.GraceEnds = 4000
		}

		if test.hasDelta {
			report.DeltaNextUpdate = 2500
		}

		partition := &registry.CRLPartition{Anchors: []*list.AcceptedAnchor{anchor}}
		if got := partitionHealth(partition, &report, false, now); got != test.want {
			t.Errorf("%s: partitionHealth() = %s, want %s", test.name, got, test.want)
		}
	}
}

// Anybody can read the error, and a certificate's author chooses parts of it.
func TestErrorsArePrintable(t *testing.T) {
	if got, want := replaceUnprintable("CN=上海\x1b[2J\n"), "CN=上海 [2J "; got != want {
		t.Errorf("replaceUnprintable() = %q, want %q", got, want)
	}
}

func noNamedDeltas(targetID) []string { return nil }
