package coordinator_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newFormatOneCoordinator has published a list in format 1, and has not been loaded since.
func newFormatOneCoordinator(t *testing.T) (*coordinator.Coordinator, string) {
	c, dir := newCoordinator(t)
	c.Draft.Policy.FormatVersion = 1
	trusttest.Must(0, keydir.WriteJSON(filepath.Join(dir, "draft.json"), c.Draft))
	signWithKeys(t, c, twoOfThreeKeys, now)
	trusttest.Must(0, c.MarkPublished())
	trusttest.Must(c.UpdateExchangeFile(now))
	return c, dir
}

func assertPublishesFormat(t *testing.T, dir string, want int) {
	t.Helper()
	c := trusttest.Must(coordinator.Load(dir))
	if notes := trusttest.Must(c.ImportExchangeFile()); len(notes) > 0 {
		t.Errorf("ImportExchangeFile() = %v, want no notes", notes)
	}

	signWithKeys(t, c, twoOfThreeKeys, now+10)
	trusttest.Must(0, c.MarkPublished())
	trusttest.Must(c.UpdateExchangeFile(now + 10))
	if got := c.LastPublished().Policy.FormatVersion; got != want {
		t.Errorf("list %d has format %d, want %d", c.LastPublished().Sequence, got, want)
	}
}

// The migration writes nothing, so a process can be killed at any point of it.
func TestNextListHasFormatTwo(t *testing.T) {
	_, dir := newFormatOneCoordinator(t)
	draftBefore := trusttest.Must(os.ReadFile(filepath.Join(dir, "draft.json")))
	c := trusttest.Must(coordinator.Load(dir))
	if doc := trusttest.Must(c.UpdateExchangeFile(now)); doc.Digest != c.LastPublished().Digest {
		t.Errorf("the file for the provinces has list %d, want the published one", doc.Sequence)
	}

	if !bytes.Equal(trusttest.Must(os.ReadFile(filepath.Join(dir, "draft.json"))), draftBefore) {
		t.Error("loading has changed draft.json")
	}

	assertPublishesFormat(t, dir, 2)
	assertPublishesFormat(t, dir, 2)
}

func TestDiscardedDraftKeepsFormatTwo(t *testing.T) {
	_, dir := newFormatOneCoordinator(t)
	c := trusttest.Must(coordinator.Load(dir))
	trusttest.Must(0, c.DiscardDraft(now))
	if got := trusttest.Must(c.DraftList(now)).Policy.FormatVersion; got != 2 {
		t.Errorf("the draft has format %d, want 2", got)
	}
}

func TestListOutForSigningKeepsItsFormat(t *testing.T) {
	for name, startSigning := range map[string]func(*testing.T, *coordinator.Coordinator){
		"signed here": func(t *testing.T, c *coordinator.Coordinator) { signWithKeys(t, c, 1, now+1) },
		"signed elsewhere": func(_ *testing.T, c *coordinator.Coordinator) {
			doc := trusttest.Must(c.PrepareForSigning(now+1, signing.DefaultLifetimeDays))
			prev := c.LastPublished()
			signed := trusttest.Must(coordinator.SignListCopy(doc, prev, c.KeyFile(0), protector, c.IsDiscarded))
			trusttest.Must(0, keydir.WriteFile(c.ExchangeFile(), signed))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, dir := newFormatOneCoordinator(t)
			startSigning(t, c)
			assertPublishesFormat(t, dir, 1)
			assertPublishesFormat(t, dir, 2)
		})
	}
}
