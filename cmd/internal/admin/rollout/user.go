package rollout

import (
	"context"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Display tells the user what is happening. The formats are English keys of the catalogue.
type Display interface {
	// Printf reports a step that has been taken.
	Printf(format string, args ...any)
	// Warnf reports a delay, or a fault that does not stop the work.
	Warnf(format string, args ...any)
	// ShowWait shows that a slow step is running, until stop is called.
	ShowWait(name phrase.Text) (stop func())
	// ShowTransfer shows the progress of the calls that are made with the returned context.
	ShowTransfer(ctx context.Context, t Transfer) (_ context.Context, stop func())
}

// A Transfer describes the upload or download of a call to a node.
type Transfer struct {
	Name       phrase.Text
	TotalBytes int         // 0 if unknown
	Afterwards phrase.Text // what is awaited once TotalBytes have been sent
}

// A Signer is the officer who reviews documents and unlocks the keys. A document is shown first, then
// Protector is called, and then Confirm.
type Signer interface {
	ShowSettings(*SettingsPreview)
	// ShowComparedList names the list from a file with which the next preview is compared.
	ShowComparedList(*list.Document)
	// ShowList returns an error if the signer stops reading.
	ShowList(*signing.Preview) error
	// Protector may be called repeatedly, and should ask for a passphrase only once.
	Protector() (keyfile.Protector, error)
	// Confirm returns an error unless the signer agrees to sign what was shown last.
	Confirm() error
	ShowSignatures(*signing.Progress)
}

func now() trust.Time { return trust.TimeOf(time.Now()) }
