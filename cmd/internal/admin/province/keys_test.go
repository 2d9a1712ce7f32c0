package province_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// After a request replaces all keys, the key directory still loads and still imports lists with the
// old keys.
func TestImportWhileKeysChange(t *testing.T) {
	for _, role := range []national.Role{national.RoleList, national.RoleHead} {
		t.Run(string(role), func(t *testing.T) {
			w := newWorld(t, province.Options{})
			w.joinFederation()
			old := w.province.Request.HeadKeys[0].Key.ID()
			if role == national.RoleList {
				old = w.province.Request.ListKeys[0].Key.ID()
			}

			w.changeKeys(province.KeyChange{Role: role, AddKey: true})
			w.changeKeys(province.KeyChange{Role: role, DropKeyPrefix: old.String()})
			p, err := province.Load(w.province.Dir())
			if err != nil {
				t.Fatalf("Load after the key of the national list was dropped = %v, want no error", err)
			}

			w.province = p
			if _, err := p.ImportNationalList(p.NationalList.Raw); err != nil {
				t.Errorf("ImportNationalList with the list from before the change = %v, want no error", err)
			}
		})
	}
}

// The request for a peer rotation is signed by all keys that it names, including added ones.
func TestRotatePeerAfterKeysChanged(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.changeKeys(province.KeyChange{Role: national.RoleList, AddKey: true})
	w.changeKeys(province.KeyChange{Role: national.RoleHead, AddKey: true})

	// A key that cannot be opened: nothing changes, and the next attempt goes through.
	key := w.province.ListKeyFile(1)
	if err := os.Chmod(key, 0o640); err != nil {
		t.Fatal(err)
	}

	if _, err := w.province.StartPeerRotation("310000-1", protector); err == nil {
		t.Fatal("StartPeerRotation with a list key that others can read = nil, want an error")
	}

	if err := os.Chmod(key, 0o600); err != nil {
		t.Fatal(err)
	}

	r, err := w.province.StartPeerRotation("310000-1", protector)
	if err != nil {
		t.Fatal(err)
	}

	namesNewPeer := slices.ContainsFunc(w.province.Request.Peers, func(p national.Peer) bool {
		return p.ID == r.Node.NextPeer
	})
	if r.RequestDigest != w.province.RequestDigest || !namesNewPeer {
		t.Errorf("StartPeerRotation = request %s that names the new peer: %t, want %s and true",
			r.RequestDigest, namesNewPeer, w.province.RequestDigest)
	}

	// With an offline key, the request stays unchanged.
	if err := os.Rename(key, filepath.Join(t.TempDir(), "list-2.pem")); err != nil {
		t.Fatal(err)
	}

	if r, err = w.province.StartPeerRotation("310000-2", protector); err != nil || !r.RequestDigest.IsZero() {
		t.Errorf("StartPeerRotation without a list key = request %s, %v, want none and no error", r.RequestDigest, err)
	}
}

func (w *world) changeKeys(c province.KeyChange) {
	w.t.Helper()
	if _, err := w.province.ChangeKeys(c, protector); err != nil {
		w.t.Fatal(err)
	}
}

func TestChangeKeysInDirectoryWithBrackets(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "shanghai[1]")
	nodes := trusttest.Must(province.LayOutNodes([]string{"10.0.0.1"}, 7100, 0))
	p := trusttest.Must(province.Create(dir, protector, province.Options{Code: shanghai, NodeAddresses: nodes}))
	if _, err := p.ChangeKeys(province.KeyChange{Role: national.RoleHead, AddKey: true}, protector); err != nil {
		t.Errorf("ChangeKeys() = %v, want no error", err)
	}
}
