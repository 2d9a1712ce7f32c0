package statuslog_test

import (
	"crypto/rand"
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var exampleLife = statuslog.SignOfLife{Province: "310000", Authority: "11310000MB0000000A", Epoch: 1795334400, Time: 1795338000, Batch: 17}

func TestOnlyTheAuthorityCanSignALife(t *testing.T) {
	own, other, operator := trusttest.NewKey(), trusttest.NewKey(), trusttest.NewKey()
	l := &list.List{OperatorStatusKeys: []list.StatusKey{{Key: operator.Public()}}, Anchors: []list.Anchor{
		{Authority: exampleLife.Authority, StatusKeys: []list.StatusKey{{Key: own.Public()}}},
		{Authority: "another", StatusKeys: []list.StatusKey{{Key: other.Public()}}},
	}}
	for _, key := range []*sm2sig.PrivateKey{own, other, operator} {
		s := trusttest.Must(statuslog.ReadLife(trusttest.Must(exampleLife.Sign(key))))
		if id, err := s.VerifyUnder(l); (err == nil) != (key == own) || err == nil && id != own.Public().ID() || s.SignOfLife != exampleLife {
			t.Errorf("VerifyUnder() of %+v = %s, %v; the key is the authority's: %t", s.SignOfLife, id, err, key == own)
		}
	}
}

func TestLifePageHasThePayload(t *testing.T) {
	e := trusttest.Must(dsse.Parse(trusttest.Must(exampleLife.Sign(trusttest.NewKey())), statuslog.MaxLifeBytes))
	if page := trusttest.Must(os.ReadFile("../../../docs/formats/sign-of-life.md")); !strings.Contains(string(page), string(e.Payload)) {
		t.Errorf("the page lacks the payload %s", e.Payload)
	}
}

func FuzzReadLife(f *testing.F) {
	f.Add(trusttest.Must(exampleLife.Sign(trusttest.Must(sm2sig.Generate(rand.Reader)))))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if s, err := statuslog.ReadLife(raw); err == nil && s.Check() != nil {
			t.Errorf("ReadLife() accepts %+v", s.SignOfLife)
		}
	})
}
