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
	var tickets ticketStore
	secret := tickets.Issue(now, func() error { return nil })
	got := [...]bool{
		tickets.Redeem("", now),
		tickets.Redeem(secret, now.Add(ticketLifetime)),
		tickets.Redeem(secret, now),
		tickets.Redeem(secret, now),
	}
	if want := [...]bool{false, false, true, false}; got != want {
		t.Errorf("Redeem of empty, expired, valid, used = %v, want %v", got, want)
	}

	if tickets.Redeem(tickets.Issue(now, func() error { return access.ErrUnknownToken }), now) {
		t.Error("Redeem accepts the ticket of a removed operator")
	}
}

func TestJournalKeepsOnlyCompleteBackups(t *testing.T) {
	for failure, want := range map[error]BackupState{nil: {Last: now, Bytes: 3}, io.ErrClosedPipe: {}} {
		path := filepath.Join(t.TempDir(), "journal")
		writer := newBackupWriter(path, func(w io.Writer) (backup.Label, error) {
			_, _ = io.WriteString(w, "abc")
			return backup.Label{}, failure
		}, func() trust.Time { return now }, slog.Default())

		_, err := writer.WriteBackup(io.Discard)
		if err != failure {
			t.Errorf("WriteBackup() = %v, want %v", err, failure)
		}

		if got := writer.State(); got != want {
			t.Errorf("with the error %v, State() = %+v, want %+v", failure, got, want)
		}

		if got := newBackupWriter(path, nil, nil, nil).State(); got != want {
			t.Errorf("with the error %v, State() after a restart = %+v, want %+v", failure, got, want)
		}
	}
}
