package province_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

func TestCompactionLifecycle(t *testing.T) {
	w := newWorld(t, province.Options{ListKeys: 2, ListThreshold: 2}, licence+"*")
	w.join()
	p := w.province
	if _, _, err := p.Compaction.Pending(); !errors.Is(err, province.ErrNoCompaction) {
		t.Errorf("Compaction() = %v, want %v", err, province.ErrNoCompaction)
	}
	s := compaction.Statement{
		Version: 1, Province: shanghai, Session: 1, Issued: now, Retention: 86400, HistoryFrom: now - 86400,
		Old: national.LogState{Size: 3, Root: trust.Digest{1}}, New: national.LogState{Generation: 1, Size: 1, Root: trust.Digest{2}},
		Dropped: []compaction.Range{{From: 0, Until: 2}},
	}
	foreign := s
	foreign.Province = "330000"
	if _, err := p.Compaction.Save(unsigned(t, foreign.Sign)); codeOf(err) != trust.ForeignProvince {
		t.Errorf("Compaction.Save(another province's) = %v, want %s", err, trust.ForeignProvince)
	}
	if _, err := p.Compaction.Save(unsigned(t, s.Sign)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Compaction.Sign(filepath.Join(p.Dir(), "keys", "head.pem"), guard); codeOf(err) != trust.UnknownKey {
		t.Errorf("Compaction.Sign(the head key) = %v, want %s", err, trust.UnknownKey)
	}
	for i, want := range []int{1, 1, 2} {
		signing, err := p.Compaction.Sign(p.ListKeyFile(i/2), guard)
		if err != nil || signing.Signatures != want || signing.Complete != (want == 2) {
			t.Fatalf("Compaction.Sign(%d) = %+v, %v, want %d signatures of 2", i, signing, err, want)
		}
	}
	d, signing, err := p.Compaction.Pending()
	if err != nil || !signing.Complete || d.CheckSigned(p.Entry()) != nil {
		t.Fatalf("Compaction() = %+v, %v, want it complete", signing, err)
	}
	if err := p.Compaction.Published(d); err != nil {
		t.Errorf("Compaction.Published() = %v, want no error", err)
	}
	if again, err := p.Compaction.Renewed(); again != nil || err != nil {
		t.Errorf("Compaction.Renewed() = %v, %v, want none: nothing was signed since", again, err)
	}

	// Signing the next trust list also signs the compaction, because the keys may have changed.
	if _, err := p.Compaction.Save(unsigned(t, s.Sign)); err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		if again, err := p.Compaction.Renewed(); again != nil || err != nil {
			t.Errorf("Compaction.Renewed() after %d of 2 signatures = %v, %v, want none", i, again, err)
		}
		if _, err := p.List.Sign(p.ListKeyFile(i), guard, now, 7); err != nil {
			t.Fatal(err)
		}
	}
	if again, err := p.Compaction.Renewed(); err != nil || again == nil || again.Digest != d.Digest || again.CheckSigned(p.Entry()) != nil {
		t.Errorf("Compaction.Renewed() = %+v, %v, want the statement, complete", again, err)
	}
	other := s
	other.Issued, other.HistoryFrom = other.Issued+1, other.HistoryFrom+1
	if _, err := p.Compaction.Save(unsigned(t, other.Sign)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.List.Sign(p.ListKeyFile(0), guard, now, 7); err != nil {
		t.Fatal(err)
	}
	if _, signing, err := p.Compaction.Pending(); err != nil || signing.Signatures != 0 {
		t.Errorf("a plan that no node took has %+v, %v, want no signature: nobody agreed to it", signing, err)
	}
}

func unsigned(t *testing.T, sign func(...*sm2sig.PrivateKey) ([]byte, error)) []byte {
	t.Helper()
	raw, err := sign()
	if err != nil {
		t.Fatal(err)
	}
	return raw
}
