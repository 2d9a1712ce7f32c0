//go:build integration

package operate

import (
	"io"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
)

const now trust.Time = 1_800_000_000

func TestTickets(t *testing.T) {
	var all ticketStore
	secret := all.Issue(now, func() error { return nil })
	got := [...]bool{
		all.Redeem("", now),
		all.Redeem(secret, now.Add(ticketLifetime)),
		all.Redeem(secret, now),
		all.Redeem(secret, now),
	}
	if want := [...]bool{false, false, true, false}; got != want {
		t.Errorf("Redeem of empty, expired, valid, used = %v, want %v", got, want)
	}

	if all.Redeem(all.Issue(now, func() error { return access.ErrUnknownToken }), now) {
		t.Error("Redeem accepts the ticket of a removed operator")
	}
}

func TestJournalKeepsOnlyCompleteBackups(t *testing.T) {
	for failure, want := range map[error]BackupState{nil: {Last: now, Bytes: 3}, io.ErrClosedPipe: {}} {
		path := filepath.Join(t.TempDir(), "journal")
		j := newBackupWriter(path, func(w io.Writer) (backup.Label, error) {
			_, _ = io.WriteString(w, "abc")
			return backup.Label{}, failure
		}, func() trust.Time { return now }, slog.Default())

		_, err := j.WriteBackup(io.Discard)
		if got := newBackupWriter(path, nil, nil, nil).State(); err != failure || got != want || j.State() != want {
			t.Errorf("got %+v, %v, want %+v, %v", got, err, want, failure)
		}
	}
}
