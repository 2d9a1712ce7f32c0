package statement

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// IsCopyOfTable accepts the ordinary statuses that a connector copies from a table, but no event
// that would undo or evade a revocation in the log. Each case has the earlier log and one new
// event. A link ties a file to the licence, and relink moves the file to a different licence.
// overflow stands for a history that is too long to read. An event is void if a trust list or a new
// epoch has retracted it, as after the theft of a status key.
func TestIsCopyOfTable(t *testing.T) {
	const areVersionsChecked = true
	licence := trust.Subject{1}
	otherLicence := trust.Subject{2}
	newEntry := func(status statuslog.Status, effectiveAt trust.Time) statuslog.Entry {
		return statuslog.Entry{Event: statuslog.Event{
			Kind:             statuslog.KindCredential,
			Subject:          licence,
			Status:           status,
			Effective:        statuslog.MinEffectiveTime + effectiveAt,
			SourceStatusCode: ConnectorCodePrefix,
		}}
	}
	voided := func(e statuslog.Entry) statuslog.Entry {
		e.Void = true
		return e
	}

	superseded := newEntry(statuslog.StatusSuperseded, 1)
	revoked := newEntry(statuslog.StatusRevoked, 2)
	other := newEntry(statuslog.StatusOther, 3)
	valid := newEntry(statuslog.StatusValid, 4)
	correction := other
	correction.Corrects = &statuslog.EventRef{}
	seal := revoked
	seal.Kind = statuslog.KindSeal
	link := valid
	link.Kind = statuslog.KindAffirmation
	link.Licence = &licence
	noLink := link
	noLink.Licence = nil
	relink := link
	relink.Licence = &otherLicence
	overflow := statuslog.OverflowEntries("", statuslog.KindCredential, licence, statuslog.EventRef{}, nil)[0]

	type log = []statuslog.Entry
	for name, test := range map[string]struct {
		log   log
		entry statuslog.Entry
		want  bool
	}{
		"a revocation":                 {nil, revoked, true},
		"a reinstatement":              {log{other}, valid, true},
		"a seal":                       {nil, seal, false},
		"a second final status":        {log{revoked}, superseded, false},
		"correcting a revocation":      {log{revoked}, correction, false},
		"correcting an adverse status": {log{other}, correction, false},
		"correcting a valid status":    {log{valid}, correction, true},
		"repeating a void revocation":  {log{voided(revoked)}, revoked, true},
		"settling a void revocation":   {log{voided(revoked), other}, valid, false},
		"after a settled revocation":   {log{voided(revoked), valid, other}, valid, true},
		"keeping a link":               {log{link, revoked}, link, true},
		"leaving a superseded licence": {log{link, superseded}, relink, true},
		"leaving a revoked licence":    {log{link, revoked}, relink, false},
		"leaving an older link":        {log{link, noLink, revoked}, relink, false},
		"leaving a hidden revocation":  {log{link, superseded, revoked}, relink, false},
		"leaving a void revocation":    {log{link, voided(revoked), other}, relink, false},
		"leaving an unread history":    {log{link, overflow}, relink, false},
		"unread, and then superseded":  {log{link, overflow, superseded}, relink, false},
		"settling a void link":         {log{relink, voided(link), revoked}, relink, false},
	} {
		t.Run(name, func(t *testing.T) {
			historyOf := func(kind statuslog.Kind, subject trust.Subject) (history log, _ error) {
				for i, e := range test.log {
					e.Ref.Position = uint64(i)
					if e.Kind == kind && e.Subject == subject {
						history = append(history, e)
					}
				}

				return history, nil
			}

			got, err := IsCopyOfTable([]statuslog.Event{test.entry.Event}, historyOf, areVersionsChecked)
			if err != nil {
				t.Fatal(err)
			}

			if got != test.want {
				t.Errorf("IsCopyOfTable() = %t, want %t", got, test.want)
			}
		})
	}
}

// A file moves from version 1 to version 3 of its licence, and one version has a status.
func TestRelinkDoesNotEscapeStatus(t *testing.T) {
	key := trusttest.Must(statuslog.ReadSubjectKey(bytes.Repeat([]byte{1}, statuslog.SubjectKeySize)))
	versionID := func(version int) string {
		return trusttest.Must(identifier.NewLicence("11100000000013338W011", "11430000006122244L", "1", version)).Text()
	}

	relink := Relink{From: key.Subject(versionID(1)), To: key.Subject(versionID(3)), Identifier: versionID(3)}
	for _, test := range []struct {
		version int
		status  statuslog.Status
		want    bool
	}{
		{1, statuslog.StatusSuperseded, true},
		{1, statuslog.StatusRevoked, false},
		{2, statuslog.StatusRevoked, false},
		{3, statuslog.StatusRevoked, false},
		{3, statuslog.StatusSuspended, true},
	} {
		historyOf := func(kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
			if subject != key.Subject(versionID(test.version)) {
				return nil, nil
			}

			return []statuslog.Entry{{Event: statuslog.Event{Kind: kind, Subject: subject, Status: test.status}}}, nil
		}

		got, err := relink.FollowsVersion([]*statuslog.SubjectKey{key}, historyOf)
		if err != nil || got != test.want {
			t.Errorf("version %d %s: FollowsVersion() = %t, %v, want %t",
				test.version, test.status, got, err, test.want)
		}
	}
}
