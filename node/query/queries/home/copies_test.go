package home

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// While no file has been dealt with, the home node fetches only one office's share of files from the
// store, although twice as many are requested. It fetches the rest afterwards.
func TestFilesInMemoryAreBounded(t *testing.T) {
	const officeShare = 35

	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{
		{Province: string(shanghai), Authority: "*", Operations: []string{"copy"}},
	}
	synctest.Test(t, func(t *testing.T) {
		f.restartHome()
		var fetched atomic.Int32
		resumeCh := make(chan struct{})
		f.store = func(query.Query) query.Answer {
			fetched.Add(1)
			<-resumeCh
			return query.Answer{Outcome: query.Answered, File: []byte("a file")}
		}

		var requesters sync.WaitGroup
		for range 2 * officeShare {
			requesters.Go(func() { f.home.Ask(t.Context(), f.newMatchingQuery(query.OpCopy)) })
		}

		synctest.Wait()
		if fetched.Load() != officeShare {
			t.Errorf("%d files are being fetched, want %d", fetched.Load(), officeShare)
		}

		close(resumeCh)
		requesters.Wait()
		if fetched.Load() != 2*officeShare {
			t.Errorf("%d files were fetched in the end, want %d", fetched.Load(), 2*officeShare)
		}
	})
}

// TestTheNodeNamesTheReceiver checks that the office name for a copy comes from the node's settings
// or trust list, never from the request.
func TestTheNodeNamesTheReceiver(t *testing.T) {
	f := newFixture(t)
	const (
		hall    = "12310000000000091A"
		unknown = "12310000000000092B"
	)
	cfg := f.cfg
	cfg.Settings().Offices = map[string]string{hall: "示例区政务服务中心"}
	listed := cfg.Registry.View().Provinces[cfg.LocalProvince].List.LoadAll().Anchors[0]
	for code, want := range map[string]string{hall: "示例区政务服务中心", listed.Authority: listed.Name, unknown: ""} {
		got := "not asked"
		f.store = func(q query.Query) query.Answer {
			got = q.AuthorityName
			return query.Answer{Outcome: query.NotFound}
		}

		q := f.newMatchingQuery(query.OpCopy)
		q.Authority = identifier.USCC(code)
		q.AuthorityName = "chosen by the requester"
		newSender(cfg, f.store, noRemoteHome).Ask(t.Context(), q)
		if got != want {
			t.Errorf("the name of %s = %q, want %q", code, got, want)
		}
	}
}
