//go:build integration

package lists

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestLargeListMustBeSignedBeforeItIsSubmitted(t *testing.T) {
	keys := new(trusttest.Keyring)
	listKey := keys.Key("list")
	entry := &national.Province{Code: "310000", ListThreshold: 1, ListKeys: []national.Key{{Key: listKey.Public()}}}
	view := &registry.View{
		National:  new(national.Document),
		Provinces: map[trust.Province]*registry.Province{entry.Code: {Entry: entry}},
	}
	format := dsse.Format{PayloadType: list.PayloadType, MaxBytes: list.MaxBytes}
	payload := make([]byte, state.LargeListBytes)

	if _, _, err := compressTrustList(trusttest.Must(format.Sign(payload, listKey)), view, entry.Code); err != nil {
		t.Errorf("compressTrustList() of a signed list = %v, want nil", err)
	}

	forged := trusttest.Must(format.Sign(payload, keys.Key("stranger")))
	_, _, err := compressTrustList(forged, view, entry.Code)
	if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != trust.ThresholdMissed {
		t.Errorf("compressTrustList() of a stranger's list = %v, want %s", err, trust.ThresholdMissed)
	}
}
