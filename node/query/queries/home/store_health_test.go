package home

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/trust/query"
)

func (f *fixture) assertStoreFault(when string, want StoreFault) {
	f.Helper()
	if got := f.home.stores[0].fault(f.now); got != want {
		f.Errorf("%s: the store's fault = %q, want %q", when, got, want)
	}
}

func failWith(err error) answerFunc {
	return func(query.Query) query.Answer {
		return query.Answer{Outcome: query.TryLater, Reason: "store-unavailable", StoreErr: err}
	}
}

func TestFailingStoreIsVisibleAndLocksNobodyOut(t *testing.T) {
	f := newFixture(t)
	check := f.newMatchingQuery(query.OpIdentity)
	for err, want := range map[error]StoreFault{
		adapter.ErrTokenRejected: FaultToken,
		adapter.ErrBadResponse:   FaultBadAnswer,
		context.DeadlineExceeded: FaultTimeout,
		new(net.OpError):         FaultUnreachable,
		errors.New("502"):        FaultError,
		adapter.ErrRefused:       "",
	} {
		f.store = failWith(err)
		for range faultThreshold {
			f.assertStoreFault("before the fifth failure", "")
			f.assertAnswerAndNoLeak(check, "store-unavailable")
		}

		f.assertStoreFault("after five failures", want)
		f.store = f.answerHonestly
		f.assertAnswerAndNoLeak(check, "same")
		f.assertStoreFault("after a success", "")
	}
}

func TestWorkingLookupsDoNotHideFailingFiles(t *testing.T) {
	f := newFixture(t)
	store := f.useStoreWithCardAndTitle()
	store.file = make([]byte, query.MaxFileBytes+1)
	for range faultThreshold {
		f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpCopy), "bad-store-answer")
	}

	f.assertStoreFault("after retries for one licence", "")
	for _, id := range []string{f.otherLicenceID, f.licenceID, f.otherLicenceID, f.licenceID} {
		store.licences[0].Identifier = id
		f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpCopy, id), "bad-store-answer")
	}

	f.assertStoreFault("after five unusable files", FaultBadAnswer)
	f.now += faultLifetimeSeconds
	f.assertStoreFault("without further calls", "")
}

func TestCallWithoutTimeLeftIsNotTheStoresFailure(t *testing.T) {
	f := newFixture(t)
	for range faultThreshold {
		ctx, runOutOfTime := context.WithCancel(t.Context())
		f.store = func(q query.Query) query.Answer {
			runOutOfTime()
			return failWith(context.DeadlineExceeded)(q)
		}

		f.home.Ask(ctx, f.newMatchingQuery(query.OpIdentity))
	}

	f.assertStoreFault("after five calls that were cut short", "")
}

func TestDisabledStoreKeepsItsLicences(t *testing.T) {
	f := newFixture(t)
	f.cfg.Stores = append(f.cfg.Stores, f.cfg.Stores[0])
	f.cfg.Stores[0].IsDisabled = true
	f.restartHome()
	f.assertStoreFault("at the start", FaultDisabled)
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpStatus), "store-unavailable")
}

func TestRejectedAnswersAreTheStoresFailures(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("info")}
	f.store = func(query.Query) query.Answer { return query.Answer{Outcome: query.Answered} }
	for range faultThreshold {
		f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpInfo), "bad-store-answer")
	}

	f.assertStoreFault("after five licences without fields", FaultBadAnswer)
	f.store = f.answerHonestly
	f.home.Ask(t.Context(), f.newMatchingQuery(query.OpInfo))
	f.assertStoreFault("after a usable answer", "")
}
