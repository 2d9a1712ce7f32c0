package route

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	province    = trust.Province("310000")
	licenceType = "11100000MB03271699001"
)

var (
	oldKey = must(statuslog.ReadSubjectKey(bytes.Repeat([]byte{1}, statuslog.SubjectKeySize)))
	newKey = must(statuslog.ReadSubjectKey(bytes.Repeat([]byte{2}, statuslog.SubjectKeySize)))

	police = trusttest.AuthorityCode(province, 1)
	court  = trusttest.AuthorityCode(province, 2)
)

type fakeKeys []*statuslog.SubjectKey

func (f fakeKeys) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	for _, key := range f {
		if key.Digest() == digest {
			return key
		}
	}

	return nil
}

// fakeEvents is a status log of the police, in log order.
type fakeEvents []statuslog.Event

func (f fakeEvents) Events(
	_ trust.Province,
	_ string,
	kind statuslog.Kind,
	subject trust.Subject,
) (entries []statuslog.Entry, _ error) {
	for i, event := range f {
		if event.Kind == kind && event.Subject == subject {
			entries = append(entries, statuslog.Entry{Ref: statuslog.EventRef{Position: uint64(i)}, Event: event})
		}
	}

	return entries, nil
}

// newView returns the view of a province that lists the police and a court. change edits its trust
// list.
func newView(t *testing.T, change func(*list.List)) *registry.View {
	world := trusttest.NewWorld(trusttest.Config{Time: consensustest.StartTime})
	p := world.Admit(province)
	p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{licenceType}})
	p.AddAuthority(trusttest.AuthorityConfig{ID: "court", Types: []string{licenceType}})
	world.Admit("330000") // publishes nothing

	mirror := must(standalone.Open(standalone.Config{
		Dir:   "mirror",
		FS:    consensustest.NewMemFS(),
		Pin:   world.NextNational(nil).Digest,
		Clock: func() time.Time { return world.Now().Std() },
	}))
	t.Cleanup(func() { _ = mirror.Close() })

	trustList := p.NextList(change)
	update := registry.Update{Province: province, List: trustList.Compressed(), Head: p.NextHead(world.Now(), nil).Raw}
	must(0, mirror.AcceptNationalLists(t.Context(), world.RawNationalLists()))
	must(0, mirror.AcceptUpdate(t.Context(), update))
	return mirror.View()
}

func rotateSubjectKey(l *list.List) {
	l.SubjectKeyDigest = newKey.Digest()
	l.EarlierSubjectKeys = []trust.Digest{oldKey.Digest()}
}

func newPoliceResolver(view *registry.View, keys registry.SubjectKeys, events fakeEvents) *AuthorityResolver {
	log := must(view.OpenLog(events, province, consensustest.StartTime, nil))
	return SubjectKeyring{keys}.NewResolver(&LocalLog{Log: log, View: view}, police)
}

func identifierOf(authority string) string {
	return must(identifier.NewLicence(licenceType, authority, "1", 1)).Text()
}

// Without one of the keys, a lookup would miss the revocations under that key.
func TestAllSubjectKeysAreNeeded(t *testing.T) {
	id := identifierOf(police)
	rotated := newView(t, rotateSubjectKey)
	for _, test := range []struct {
		name     string
		view     *registry.View
		province trust.Province
		keys     registry.SubjectKeys
		want     error
	}{
		{"both keys", rotated, province, fakeKeys{oldKey, newKey}, nil},
		{"the old key is missing", rotated, province, fakeKeys{newKey}, ErrSubjectKeyMissing},
		{"a mirror without subject keys", rotated, province, nil, ErrSubjectKeyMissing},
		{"the list names no key", newView(t, nil), province, fakeKeys{newKey}, ErrNoSubjectKey},
		{"a province without a list", rotated, "330000", fakeKeys{newKey}, ErrNoSubjectKey},
		{"an unknown province", rotated, "440000", fakeKeys{newKey}, ErrNoSubjectKey},
	} {
		keyring := SubjectKeyring{test.keys}
		if _, err := keyring.ForProvince(test.view, test.province); !errors.Is(err, test.want) {
			t.Errorf("%s: ForProvince() = %v, want %v", test.name, err, test.want)
		}

		if _, err := keyring.IdentifierSubjects(test.view, test.province, id); !errors.Is(err, test.want) {
			t.Errorf("%s: IdentifierSubjects() = %v, want %v", test.name, err, test.want)
		}

		if _, err := keyring.FileSubjects(test.view, test.province, trust.Digest{1}); !errors.Is(err, test.want) {
			t.Errorf("%s: FileSubjects() = %v, want %v", test.name, err, test.want)
		}
	}
}

func TestDroppedSubjectKeyCountsAsMissing(t *testing.T) {
	view := newView(t, rotateSubjectKey)
	view.Provinces[province].SubjectKeyDropped = true
	_, err := SubjectKeyring{fakeKeys{oldKey, newKey}}.IdentifierSubjects(view, province, identifierOf(police))
	if !errors.Is(err, ErrSubjectKeyMissing) {
		t.Errorf("IdentifierSubjects() = %v, want %v", err, ErrSubjectKeyMissing)
	}
}

// An event under a different subject would not change the status that the earlier events have set.
func TestSubjectSurvivesAKeyRotation(t *testing.T) {
	const (
		licence     = statuslog.KindCredential
		file        = statuslog.KindFile
		affirmation = statuslog.KindAffirmation
	)

	view := newView(t, rotateSubjectKey)
	keys := fakeKeys{oldKey, newKey}
	id := identifierOf(police)
	digest := trust.Digest{1}
	ofLicence := must(SubjectKeyring{keys}.IdentifierSubjects(view, province, id))
	ofFile := must(SubjectKeyring{keys}.FileSubjects(view, province, digest))

	for _, test := range []struct {
		name   string
		kind   statuslog.Kind
		events fakeEvents
		want   trust.Subject
	}{
		{"a licence's first event", licence, nil, ofLicence[0]},
		{"a licence with an earlier event", licence, fakeEvents{{Kind: licence, Subject: ofLicence[1]}}, ofLicence[1]},
		{
			"a licence with events under both keys", licence,
			fakeEvents{{Kind: licence, Subject: ofLicence[1]}, {Kind: licence, Subject: ofLicence[0]}}, ofLicence[1],
		},
		{"a new file", affirmation, nil, ofFile[0]},
		{"a file with an earlier status", file, fakeEvents{{Kind: file, Subject: ofFile[1]}}, ofFile[1]},
		{"the first status of an affirmed file", file, fakeEvents{{Kind: affirmation, Subject: ofFile[1]}}, ofFile[1]},
	} {
		event := api.Event{File: digest}
		if test.kind == licence {
			event = api.Event{Identifier: id}
		}

		got, err := EventSubject(&event, test.kind, newPoliceResolver(view, keys, test.events))
		if err != nil || got != test.want {
			t.Errorf("%s: EventSubject() = %x, %v, want %x", test.name, got, err, test.want)
		}
	}
}

// Such an event would get a receipt and change nothing.
func TestResolveIdentifierRefuses(t *testing.T) {
	resolver := newPoliceResolver(newView(t, rotateSubjectKey), fakeKeys{oldKey, newKey}, nil)
	for id, want := range map[string]error{
		identifierOf(court):                             ErrForeignIdentifier,
		identifier.LocalName(licenceType, police, "L1"): statement.ErrLocalNumber,
	} {
		if _, err := resolver.ResolveIdentifier(id); !errors.Is(err, want) {
			t.Errorf("ResolveIdentifier(%s) = %v, want %v", id, err, want)
		}
	}
}

type fakeResolver struct{}

func (fakeResolver) ResolveIdentifier(string) (trust.Subject, error) { return trust.Subject{1}, nil }

func (fakeResolver) ResolveFile(statuslog.Kind, trust.Digest) (trust.Subject, error) {
	return trust.Subject{2}, nil
}

// An event has exactly one name, which must suit its kind. The test tries every combination.
func TestEventHasExactlyOneName(t *testing.T) {
	names := []struct {
		member string
		set    func(*api.Event)
	}{
		{"handle", func(e *api.Event) { e.Handle = strings.Repeat("ab", 16) }},
		{"identifier", func(e *api.Event) { e.Identifier = "ID" }},
		{"file", func(e *api.Event) { e.File = trust.Digest{1} }},
		{"seal", func(e *api.Event) { e.Seal = &api.SealName{ID: "31010000000001", Name: "示例印章"} }},
		{"subject", func(e *api.Event) { e.Subject = &trust.Subject{3} }},
	}

	for kind, allowed := range map[statuslog.Kind]map[string]bool{
		statuslog.KindCredential:  {"handle": true, "identifier": true, "subject": true},
		statuslog.KindIssuance:    {"handle": true, "subject": true},
		statuslog.KindFile:        {"file": true, "subject": true},
		statuslog.KindAffirmation: {"file": true, "subject": true},
		statuslog.KindSeal:        {"seal": true, "subject": true},
	} {
		for combination := range 1 << len(names) {
			var event api.Event
			var members []string
			for i, name := range names {
				if combination&(1<<i) != 0 {
					name.set(&event)
					members = append(members, name.member)
				}
			}

			want := len(members) == 1 && allowed[members[0]]
			if _, err := EventSubject(&event, kind, fakeResolver{}); (err == nil) != want {
				t.Errorf("EventSubject(kind %v with %q) = %v, want success: %t", kind, members, err, want)
			}
		}
	}
}

func TestSubjectFromHandleRefuses(t *testing.T) {
	for _, handle := range []string{strings.Repeat("ab", 15), strings.Repeat("ab", 16) + "x"} {
		if _, err := SubjectFromHandle(handle); problemCode(err) != "malformed" {
			t.Errorf("SubjectFromHandle(%s) = %v, want malformed", handle, err)
		}
	}
}
