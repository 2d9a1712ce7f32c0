package province_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A status key is listed only once, and only with the anchor's credential key. The draft keeps two
// status keys: the operator's and that of police.
func TestAddStatusKeyRefuses(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	listed, _ := w.newIssuerRequest("police")
	_, err := w.province.TrustList.AddAnchor(listed, province.AnchorGrant{Types: []string{licence}}, protector, now)
	if err != nil {
		t.Fatal(err)
	}

	unlisted, _ := w.newIssuerRequest("police-2")
	outsider := filepath.Join(w.dir, "outsider")
	if _, err := authority.Create(outsider, protector, shanghai, police, "上海市公安局", "police"); err != nil {
		t.Fatal(err)
	}

	other, err := os.ReadFile(filepath.Join(outsider, authority.RequestFile))
	if err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		name    string
		request []byte
		want    trust.RefusalCode
	}{
		{"no such anchor", unlisted, trust.UnknownAuthority},
		{"another credential key", other, trust.UnknownKey},
	} {
		if _, err := w.province.TrustList.AddStatusKey(test.request, "", now); refusalCode(err) != test.want {
			t.Errorf("%s: AddStatusKey = %v, want %s", test.name, err, test.want)
		}
	}

	if _, err := w.province.TrustList.AddStatusKey(listed, "", now); err != nil {
		t.Errorf("AddStatusKey(the key that is listed) = %v, want no change", err)
	}

	if n := len(w.province.TrustList.Draft.StatusKeys()); n != 2 {
		t.Errorf("the draft has %d status keys after what was refused, want 2", n)
	}
}

// The next list has the old key closed, and new nodes sign with the new key.
func TestOperatorKeyIsReplaced(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	before := w.publishTrustList(now)
	k, err := w.province.RotateKey(province.OperatorKey, "", protector, now)
	if err != nil {
		t.Fatal(err)
	}

	old := before.OperatorStatusKeys[0].Key.ID()
	if _, err := w.province.TrustList.CloseStatusKey(old.String(), 7, now); err != nil {
		t.Fatal(err)
	}

	after := w.publishTrustList(now + 1)
	if err := after.CheckKeepsHistory(before); err != nil {
		t.Errorf("CheckKeepsHistory = %v, want no error", err)
	}

	got := after.OperatorStatusKeys
	if len(got) != 2 {
		t.Fatalf("OperatorStatusKeys = %+v, want the old key and the new one", got)
	}

	if coversPosition(got[0], 7) || !coversPosition(got[0], 6) {
		t.Errorf("old key = %+v, want it closed at position 7", got[0])
	}

	if !got[1].Key.Equal(k.Public) || !coversPosition(got[1], 7) {
		t.Errorf("second key = %+v, want the new key, valid at position 7", got[1])
	}

	if got, want := filepath.Base(w.installAndLoadConfig("node-1").Keys.OperatorFile), "operator-2.pem"; got != want {
		t.Errorf("the operator key of node 1 = %s, want %s", got, want)
	}
}

func coversPosition(k list.StatusKey, position uint64) bool {
	return k.From <= position && (k.Until == nil || position < *k.Until)
}
