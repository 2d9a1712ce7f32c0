package issuing_test

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A draftFixture is a log in which licence R is revoked, version 2 of licence V has replaced version 1,
// and the issuance of version 2 of licence I is recorded.
type draftFixture struct {
	authority string
	states    issuing.AuthorityLog
}

// The node drafts the events for an officer's request, drafts nothing if the log already says the
// same, and refuses a request that contradicts the log. In the log, licence R is revoked, version 2
// of V has replaced version 1, and the issuance of version 2 of I is recorded. Licence N has no
// events. A range is one signed revision of a file, counted from 1. want lists each drafted event
// by its status, its kind and how it names its target.
func TestDrafts(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	w.publishSubjectKeys(w.key1)
	server := w.newServerWithKeys(w.key1)
	d := draftFixture{authority: w.OperatedIssuer.Code}

	issuance := statement.NewIssuance(d.newLicence("I", 2))
	request := w.eventRequest("", "")
	request.Body = string(trusttest.Must(strictjson.Marshal(api.Events{
		Authority: d.authority,
		Events: []api.Event{
			{Identifier: d.newLicence("R", 1).Identifier, Status: "revoked"},
			{Identifier: d.newLicence("V", 2).Identifier, Status: "valid"},
			api.EventFromLog(&issuance.Event),
		},
	})))
	apitest.ReadJSON(t, server.Send(request), new(api.Receipt))

	log := trusttest.Must(server.IssuingHandler.Registry.OpenLocalLog(t.Context(), "", 0, server.IssuingHandler.Now()))
	defer log.Close()

	d.states = issuing.NewAuthorityLog(server.IssuingHandler, log, d.authority)

	t.Run("an affirmation covers new revisions and new expiry dates, but no suspended file", func(t *testing.T) {
		const noNewExpiry = 0
		affirmed := statement.Range{AffirmedTerms: &statement.Terms{Expires: statuslog.NoExpiry}}
		end := trusttest.Must(statement.ParseExpiry("2090-01-01", trust.ChinaZone))
		for name, c := range map[string]struct {
			ranges []statement.Range
			end    trust.Time
			want   string
		}{
			"new revision": {[]statement.Range{affirmed, {}}, noNewExpiry, "valid affirmation of range 2"},
			"repeated":     {[]statement.Range{affirmed}, noNewExpiry, ""},
			"new end":      {[]statement.Range{affirmed}, end, "valid affirmation of range 1"},
			"suspended":    {[]statement.Range{rangeWith(statuslog.StatusSuspended), {}}, noNewExpiry, "refused"},
			"an end for two revisions": {
				[]statement.Range{affirmed, affirmed},
				end,
				"valid affirmation of range 2, valid affirmation of range 1",
			},
		} {
			terms := statement.Affirmation{ExpiresAt: c.end}
			events, _, err := issuing.DraftAffirmation(d.states, issuing.PresentFile(c.ranges), terms)
			got := describeDraft(events, err)
			if got != c.want {
				t.Errorf("%s: draftAffirmation() = %q, want %q", name, got, c.want)
			}
		}
	})

	t.Run("an issuance is recorded once, and its licence is listed unless a lower version is revoked", func(t *testing.T) {
		const implied = "valid by subject, superseded by subject"
		for name, c := range map[string]struct {
			licence *credential.Credential
			want    string
		}{
			"first version":  {d.newLicence("N", 1), "valid issuance by subject, valid by subject"},
			"second version": {d.newLicence("N", 2), "valid issuance by subject, " + implied},
			"lower revoked":  {d.newLicence("R", 2), "valid issuance by subject"},
			"recorded":       {d.newLicence("I", 2), implied},
		} {
			p := issuing.PresentLicence(c.licence, d.subjectOf(t, c.licence))
			var draft api.StatusDraft
			err := issuing.DraftListing(d.states, p, statement.Affirmation{ExpiresAt: statuslog.NoExpiry}, &draft)
			got := describeDraft(draft.Events, err)
			if got != c.want {
				t.Errorf("%s: draftListing() = %q, want %q", name, got, c.want)
			}
		}
	})

	t.Run("a suspension covers each signed revision, unless the file is revoked or replaced", func(t *testing.T) {
		suspension := statuslog.Event{Status: statuslog.StatusSuspended}
		replaced := d.subjectOf(t, d.newLicence("V", 1))
		for name, c := range map[string]struct {
			ranges []statement.Range
			want   string
		}{
			"every range": {[]statement.Range{{}, {}}, "suspended file of range 1, suspended file of range 2"},
			"one has it":  {[]statement.Range{rangeWith(statuslog.StatusSuspended), {}}, "suspended file of range 2"},
			"final":       {[]statement.Range{rangeWith(statuslog.StatusRevoked)}, "refused"},
			"replaced":    {[]statement.Range{{AffirmedTerms: &statement.Terms{Licence: &replaced}}}, "refused"},
		} {
			got := describeDraft(issuing.DraftForFile(d.states, issuing.PresentFile(c.ranges), suspension))
			if got != c.want {
				t.Errorf("%s: draftFileStatusChange() = %q, want %q", name, got, c.want)
			}
		}
	})

	t.Run("only a licence's current version can be revoked, and a final status stays", func(t *testing.T) {
		revocation := statuslog.Event{Status: statuslog.StatusRevoked}
		correction := statuslog.Event{Status: statuslog.StatusValid, Corrects: new(statuslog.EventRef)}
		for name, c := range map[string]struct {
			licence *credential.Credential
			event   statuslog.Event
			want    string
		}{
			"current":     {d.newLicence("V", 2), revocation, "revoked by identifier"},
			"handle":      {new(credential.Credential), revocation, "revoked by subject"},
			"repeated":    {d.newLicence("R", 1), revocation, ""},
			"replaced":    {d.newLicence("V", 1), revocation, "refused"},
			"correction":  {d.newLicence("N", 1), correction, "refused"},
			"lifts final": {d.newLicence("R", 1), statuslog.Event{Status: statuslog.StatusValid}, "refused"},
			"also final":  {d.newLicence("R", 1), statuslog.Event{Status: statuslog.StatusRescinded}, "refused"},
		} {
			p := issuing.PresentLicence(c.licence, d.subjectOf(t, c.licence))
			got := describeDraft(issuing.DraftForLicence(d.states, p, c.event))
			if got != c.want {
				t.Errorf("%s: draftLicenceStatusChange() = %q, want %q", name, got, c.want)
			}
		}
	})
}

// The page sends the drafts of a folder as one batch, in the order of the files' names. Whatever that
// order is, only the highest version of a licence ends up valid.
func TestDraftsOfVersionsInAnyOrder(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	w.publishSubjectKeys(w.key1)
	server := w.newServerWithKeys(w.key1)
	handler := server.IssuingHandler
	d := draftFixture{authority: w.OperatedIssuer.Code}

	withLog := func(f func()) {
		log := trusttest.Must(handler.Registry.OpenLocalLog(t.Context(), "", 0, handler.Now()))
		defer log.Close()

		d.states = issuing.NewAuthorityLog(handler, log, d.authority)
		f()
	}

	for i, versions := range [][]int{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		serial := strconv.Itoa(i + 1)
		batch := api.Events{Authority: d.authority}
		withLog(func() {
			affirmation := statement.Affirmation{ExpiresAt: statuslog.NoExpiry, InBulk: true}
			for _, version := range versions {
				licence := d.newLicence(serial, version)
				var draft api.StatusDraft
				presented := issuing.PresentLicence(licence, d.subjectOf(t, licence))
				if err := issuing.DraftListing(d.states, presented, affirmation, &draft); err != nil {
					t.Fatalf("versions %v: draftListing(version %d) = %v", versions, version, err)
				}

				for _, e := range draft.Events {
					isCopy := func(old api.Event) bool { return reflect.DeepEqual(old, e) }
					if !slices.ContainsFunc(batch.Events, isCopy) {
						batch.Events = append(batch.Events, e)
					}
				}
			}
		})

		request := w.eventRequest("", "")
		request.Body = string(trusttest.Must(strictjson.Marshal(batch)))
		apitest.ReadJSON(t, server.Send(request), new(api.Receipt))

		withLog(func() {
			for version, want := range map[int]statuslog.Status{
				1: statuslog.StatusSuperseded,
				2: statuslog.StatusSuperseded,
				3: statuslog.StatusValid,
			} {
				got := trusttest.Must(d.states.State(d.subjectOf(t, d.newLicence(serial, version)))).Status
				if got != want {
					t.Errorf("versions %v: status of version %d = %s, want %s", versions, version, got, want)
				}
			}
		})
	}
}

func (d draftFixture) newLicence(serial string, version int) *credential.Credential {
	id := trusttest.Must(identifier.NewLicence("11100000000013338W011", d.authority, serial, version)).Text()
	return &credential.Credential{Identifier: id, Message: []byte(id)}
}

func (d draftFixture) subjectOf(t *testing.T, c *credential.Credential) trust.Subject {
	t.Helper()
	if c.Identifier == "" {
		return trust.Subject{9}
	}

	subject, _, err := d.states.Lookup(c.Identifier)
	if err != nil {
		t.Fatal(err)
	}

	return subject
}

// describeDraft returns the kind, the status and the form of the name of each event, or "refused".
func describeDraft(events []api.Event, err error) string {
	if _, refused := trust.AsRefusal(err); refused {
		return "refused"
	}

	if err != nil {
		return err.Error()
	}

	var all []string
	for _, e := range events {
		text := e.Status
		if e.Kind != "" && e.Kind != "credential" {
			text += " " + e.Kind
		}

		switch {
		case e.Subject != nil:
			text += " by subject"
		case e.Identifier != "":
			text += " by identifier"
		default:
			text += fmt.Sprintf(" of range %d", e.File[0])
		}

		all = append(all, text)
	}

	return strings.Join(all, ", ")
}

func rangeWith(status statuslog.Status) statement.Range {
	return statement.Range{
		FileState: statuslog.State{Status: status, IsFinal: status.IsFinal(), Entry: new(statuslog.Entry)},
	}
}
