package home

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// An editedHome changes the answers of a home province.
type editedHome struct {
	Answerer
	edit func(*query.Answer)
}

func (h editedHome) Ask(ctx context.Context, q query.Query) query.Answer {
	a := h.Answerer.Ask(ctx, q)
	h.edit(&a)
	return a
}

// The store's record has an identifier and a local number. The file may carry either.
func TestFileIsDeliveredUnderEachName(t *testing.T) {
	f := newFixture(t)
	store := f.useStoreWithCardAndTitle()
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("copy", "original")}
	localName := identifier.LocalName(cardType, f.police.Code, localNumber)
	requester := f.newSenderInShanghai(f.home)
	for name, c := range map[string]struct {
		metadata []string
		want     string
	}{
		"the identifier":               {[]string{"ZZBS", f.licenceID}, "original ofd"},
		"the local number":             {[]string{"ZZBS", localNumber}, "original ofd"},
		"a different identifier":       {[]string{"ZZBS", f.otherLicenceID}, "wrong-file"},
		"a different local number":     {[]string{"ZZBS", localNumber + "1"}, "wrong-file"},
		"the number of another type":   {[]string{"ZZBS", localNumber, "ZZLXDM", titleType}, "wrong-file"},
		"the number of another holder": {[]string{"ZZBS", localNumber, "持证主体", "示例乙"}, "wrong-file"},
	} {
		store.file = f.sealOFD(f.policeSigner(), c.metadata...)
		for _, askedName := range []string{f.licenceID, localName} {
			answer := requester.Ask(t.Context(), f.newQueryAbout(query.OpCopy, askedName))
			if got := describeFile(answer); got != c.want {
				t.Errorf("a file with %s, asked as %s: answer = %s, want %s", name, askedName, got, c.want)
			}
		}
	}
}

func TestRequesterChecksTheLocalNameOfAFile(t *testing.T) {
	f := newFixture(t)
	store := f.useStoreWithCardAndTitle()
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("copy", "original")}
	store.file = f.sealOFD(f.policeSigner(), "ZZBS", localNumber)
	ownName := identifier.LocalName(cardType, f.police.Code, localNumber)
	nameOfOtherType := identifier.LocalName(titleType, f.police.Code, localNumber)
	nameOfOtherIssuer := identifier.LocalName(cardType, "1", localNumber)
	for name, c := range map[string]struct{ askedName, localName, want string }{
		"no local name":                    {f.licenceID, "", "wrong-file"},
		"another type's":                   {f.licenceID, nameOfOtherType, "wrong-file"},
		"another issuer's":                 {f.licenceID, nameOfOtherIssuer, "wrong-file"},
		"ignored in a query by local name": {ownName, "", "original ofd"},
	} {
		setLocalName := func(a *query.Answer) {
			for i := range a.Found {
				a.Found[i].LocalName = c.localName
			}
		}

		requester := f.newSenderInShanghai(editedHome{f.home, setLocalName})
		if got := describeFile(requester.Ask(t.Context(), f.newQueryAbout(query.OpCopy, c.askedName))); got != c.want {
			t.Errorf("%s: answer = %s, want %s", name, got, c.want)
		}
	}
}

// The check of an adapter must agree with the node.
func TestProbeAcceptsFileWithLocalNumber(t *testing.T) {
	f := newFixture(t)
	store := f.useStoreWithCardAndTitle()
	store.file = f.sealOFD(f.policeSigner(), "ZZBS", localNumber)
	sample, _ := identifier.ParseName(f.licenceID)

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(f.now.Std())) // the probe reads the clock

		findings := adapter.Probe{Adapter: store, WrongTokenAdapter: store, Sample: sample}.Run(t.Context())
		if last := findings[len(findings)-1]; last.Rule != "file" || last.Err != nil {
			t.Errorf("last finding = %s: %v, want that the rule file is met", last.Rule, last.Err)
		}
	})
}
