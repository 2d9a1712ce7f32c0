package coordinator_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A pending.json that was already published is not pending.
func TestLoadRemovesPublishedPendingList(t *testing.T) {
	c, dir := newCoordinator(t)
	signWithKeys(t, c, twoOfThreeKeys, now)
	pending := filepath.Join(dir, "pending.json")
	raw, err := os.ReadFile(pending)
	if err != nil {
		t.Fatal(err)
	}

	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	if err := os.WriteFile(pending, raw, 0o600); err != nil {
		t.Fatal(err)
	}

	if c, err = coordinator.Load(dir); err != nil {
		t.Fatal(err)
	}

	if _, err := os.Stat(pending); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("pending.json after Load() = %v, want none", err)
	}

	if d, err := c.ListToPublish(); err != nil || d.Sequence != 1 {
		t.Errorf("ListToPublish() = %v, want list 1 as published", err)
	}

	if s := signWithKeys(t, c, twoOfThreeKeys, now+1); s.Number != 2 || !s.Complete {
		t.Errorf("Sign() = %+v, want list 2 complete", s)
	}
}

// After Discard, national.json is the published list or does not exist.
func TestDiscardResetsNewestFile(t *testing.T) {
	c, _ := newCoordinator(t)
	signWithKeys(t, c, twoOfThreeKeys, now)
	if err := c.Discard(neverPublished); err != nil {
		t.Fatal(err)
	}

	if _, err := os.Stat(c.ExchangeFile()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("newest list after the first was dropped: %v, want none", err)
	}

	signWithKeys(t, c, twoOfThreeKeys, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	published, err := c.ListToPublish()
	if err != nil {
		t.Fatal(err)
	}

	signWithKeys(t, c, twoOfThreeKeys, now+1)
	if err := c.Discard(neverPublished); err != nil {
		t.Fatal(err)
	}

	if raw, err := os.ReadFile(c.ExchangeFile()); err != nil || string(raw) != string(published.Raw) {
		t.Errorf("newest list after the second was dropped: %v, want the first", err)
	}
}

// A reverted change leaves no trace in the next list.
func TestDiscardDraft(t *testing.T) {
	c, dir := newCoordinator(t)
	admit(t, c, newProvinceRequest(t, "310000"))
	admit(t, c, newProvinceRequest(t, "330000"))
	signWithKeys(t, c, twoOfThreeKeys, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	makeUnwantedChanges := func() {
		t.Helper()
		for _, code := range []trust.Province{"310000", "330000"} {
			_, err := c.ChangeStatus(code, coordinator.StatusChange{Status: national.Suspended, Reason: "误"}, now+1)
			if err != nil {
				t.Fatal(err)
			}
		}

		if _, err := c.StartEpoch("310000", national.LogState{Root: statuslog.EmptyRoot()}, now+1); err != nil {
			t.Fatal(err)
		}

		admit(t, c, newProvinceRequest(t, "440000"))
	}

	previewChanges := func() []string {
		t.Helper()
		p, err := c.Preview(now, signing.DefaultLifetimeDays)
		if err != nil {
			t.Fatal(err)
		}

		return slices.DeleteFunc(trusttest.English(p.Changes), func(s string) bool {
			return strings.HasPrefix(s, "sequence: ")
		})
	}

	makeUnwantedChanges()
	e, err := c.DiscardProvinceChanges("310000", now+2)
	if err != nil {
		t.Fatalf("DiscardProvinceChanges(310000): %v", err)
	}

	if e.Status != national.Admitted {
		t.Errorf("DiscardProvinceChanges(310000): Status = %v, want %v", e.Status, national.Admitted)
	}

	if e.Epoch != 1 {
		t.Errorf("DiscardProvinceChanges(310000): Epoch = %v, want 1", e.Epoch)
	}

	if len(e.History) > 0 {
		t.Errorf("DiscardProvinceChanges(310000): History = %v, want none", e.History)
	}

	if e, err := c.DiscardProvinceChanges("440000", now+2); err != nil || e != nil {
		t.Errorf("DiscardProvinceChanges(440000) = %+v, %v, want none: it was never published", e, err)
	}

	if _, err := c.DiscardProvinceChanges("440000", now+2); refusalCode(err) != trust.UnknownProvince {
		t.Errorf("DiscardProvinceChanges(440000) again = %v, want %s", err, trust.UnknownProvince)
	}

	got := previewChanges()
	if len(got) == 0 || slices.ContainsFunc(got, func(s string) bool { return !strings.HasPrefix(s, "330000 ") }) {
		t.Errorf("changes = %q, want those of 330000 alone", got)
	}

	if _, err := c.DiscardProvinceChanges("330000", now+2); err != nil {
		t.Fatal(err)
	}

	makeUnwantedChanges()
	if _, err := c.RotateKeys(coordinator.KeyRotation{Threshold: 3}, protector, now+2); err != nil {
		t.Fatal(err)
	}

	if err := c.DiscardDraft(now + 2); err != nil {
		t.Fatal(err)
	}

	c, err = coordinator.Load(dir)
	if err != nil {
		t.Fatal(err)
	}

	if got := previewChanges(); len(got) > 0 {
		t.Errorf("changes after DiscardDraft() = %q, want none", got)
	}

	signWithKeys(t, c, oneOfThreeKeys, now+3)
	if err := c.DiscardDraft(now + 3); !errors.Is(err, signing.ErrPending) {
		t.Errorf("DiscardDraft() while a list is signed = %v, want ErrPending", err)
	}
}

func TestDiscardDraftBeforeTheFirstList(t *testing.T) {
	c, _ := newCoordinator(t)
	admit(t, c, newProvinceRequest(t, "310000"))
	err := c.DiscardDraft(now)
	if err != nil {
		t.Fatalf("DiscardDraft(): %v", err)
	}

	if len(c.Draft.Provinces) > 0 {
		t.Errorf("DiscardDraft(): Draft.Provinces = %v, want none", c.Draft.Provinces)
	}

	if len(c.Draft.Keys) != 3 {
		t.Errorf("DiscardDraft(): len(Draft.Keys) = %v, want 3", len(c.Draft.Keys))
	}
}
