package queries

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Both the home node and the requesting node accept only a copy of the requested licence that its
// issuer sealed for this query. They detect the format themselves, whatever the store claims.
func TestBothNodesCheckCopies(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{
		{Province: string(shanghai), Authority: "*", Operations: []string{"copy"}},
	}
	f.restartHome()
	police := ofdtest.Identity{Certificate: f.police.Certificate, Key: f.police.Key}
	forger := ofdtest.NewAuthority(t, f.police.Code).Signer
	sealOriginal := func(by ofdtest.Identity, id string) []byte {
		seal := ofdtest.Seal{
			Version:   4,
			Maker:     police,
			Signers:   [][]byte{by.Certificate.Raw},
			CreatedAt: f.now,
			NotBefore: f.now,
			NotAfter:  f.now + 1,
		}
		return trusttest.Must(
			trusttest.Must(ofdbuild.Document("ZZBS", id).Seal(seal.Make(t), by.Key, by.Certificate.Raw, f.now)).Zip(),
		)
	}

	copySealedBy := func(by ofdtest.Identity, id string) func(query.Query) []byte {
		return func(q query.Query) []byte {
			return trusttest.Must(copies.Make(
				sealOriginal(by, id),
				copies.Options{Cause: copies.CauseOf(&q), Now: f.now},
				copies.Sealer{Key: by.Key},
			))
		}
	}

	senderCfg := f.cfg
	senderCfg.LocalProvince = shanghai
	for name, file := range map[string]func(query.Query) []byte{
		"good":            copySealedBy(police, f.licenceID),
		"forged":          copySealedBy(forger, f.licenceID),
		"another licence": copySealedBy(police, f.otherLicenceID),
		"another query": func(query.Query) []byte {
			return copySealedBy(police, f.licenceID)(f.newMatchingQuery(query.OpCopy))
		},
		"the original": func(query.Query) []byte { return sealOriginal(police, f.licenceID) },
		"nothing":      func(query.Query) []byte { return nil },
	} {
		f.store = func(q query.Query) query.Answer {
			return query.Answer{Outcome: query.Answered, Format: "pdf", File: file(q)}
		}

		want := "bad-copy"
		format := ""
		if name == "good" {
			want = "answered"
			format = "ofd"
		}

		sender := NewSender(senderCfg, noLocalHome, f.store)
		for side, node := range map[string]Answerer{"home": f.home, "sender": sender} {
			a := node.Ask(t.Context(), f.newMatchingQuery(query.OpCopy))
			if got := summarize(a); got != want {
				t.Errorf("%s, %s: answer = %v, want %v", name, side, got, want)
			}

			if a.Format != format {
				t.Errorf("%s, %s: Format = %v, want %v", name, side, a.Format, format)
			}

			if wantFile := name == "good"; (a.File != nil) != wantFile {
				t.Errorf("%s, %s: got %d bytes, want a file: %t", name, side, len(a.File), wantFile)
			}
		}
	}
}

// While no copy can be checked, the home node fetches only maxConcurrentCopies files from the
// store, although twice as many are requested. It fetches the rest once checking resumes.
func TestFilesInMemoryAreBounded(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{
		{Province: string(shanghai), Authority: "*", Operations: []string{"copy"}},
	}
	synctest.Test(t, func(t *testing.T) {
		f.restartHome()
		var fetched atomic.Int32
		f.store = func(query.Query) query.Answer {
			fetched.Add(1)
			return query.Answer{Outcome: query.Answered, File: []byte("a file")}
		}

		slots := f.home.copyChecker.semaphore
		for range cap(slots) { // the checks are busy
			slots <- struct{}{}
		}

		var requesters sync.WaitGroup
		for range 2 * maxConcurrentCopies {
			requesters.Go(func() { f.home.Ask(t.Context(), f.newMatchingQuery(query.OpCopy)) })
		}

		synctest.Wait()
		if fetched.Load() != maxConcurrentCopies {
			t.Errorf("%d files wait for their check, want %d", fetched.Load(), maxConcurrentCopies)
		}

		<-slots
		requesters.Wait()
		if fetched.Load() != 2*maxConcurrentCopies {
			t.Errorf("%d files were fetched in the end, want %d", fetched.Load(), 2*maxConcurrentCopies)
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
		NewSender(cfg, f.store, noRemoteHome).Ask(t.Context(), q)
		if got != want {
			t.Errorf("the name of %s = %q, want %q", code, got, want)
		}
	}
}
