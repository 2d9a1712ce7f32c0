package province_test

import (
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A later release published a list with extensions. The list that this one builds after it keeps them.
func TestExtensionsAreKept(t *testing.T) {
	w := newWorld(t, province.Options{})
	w.joinFederation()
	l := trusttest.Must(w.province.TrustList.NextList(now, signing.DefaultLifetimeDays)).List
	l.Extensions = trust.Extensions{"x": {1}}
	raw := trusttest.Must(l.Sign(trusttest.Must(keyfile.LoadSM2(w.province.ListKeyFile(0), protector))))
	if err := w.province.TrustList.RestoreFrom(trusttest.Must(list.Read(raw)), now); err != nil {
		t.Fatal(err)
	}

	next := trusttest.Must(
		trusttest.Must(province.Load(w.province.Dir())).TrustList.NextList(now+1, signing.DefaultLifetimeDays),
	)
	if next.Number != 2 || !reflect.DeepEqual(next.Extensions, l.Extensions) {
		t.Errorf("list %d has the extensions %v, want list 2 with %v", next.Number, next.Extensions, l.Extensions)
	}
}
