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

var exampleHeartbeat = statuslog.Heartbeat{Province: "310000", Authority: "11310000MB0000000A", Generation: 1795334400, Time: 1795338000, Batch: 17}

func TestOnlyTheAuthorityCanSignAHeartbeat(t *testing.T) {
	own, other, operator := trusttest.NewKey(), trusttest.NewKey(), trusttest.NewKey()
	l := &list.List{OperatorStatusKeys: []list.StatusKey{{Key: operator.Public()}}, Anchors: []list.Anchor{
		{Authority: exampleHeartbeat.Authority, StatusKeys: []list.StatusKey{{Key: own.Public()}}},
		{Authority: "another", StatusKeys: []list.StatusKey{{Key: other.Public()}}},
	}}
	for _, key := range []*sm2sig.PrivateKey{own, other, operator} {
		s := trusttest.Must(statuslog.ReadHeartbeat(trusttest.Must(exampleHeartbeat.Sign(key))))
		if id, err := s.VerifyUnder(l); (err == nil) != (key == own) || err == nil && id != own.Public().ID() || s.Heartbeat != exampleHeartbeat {
			t.Errorf("VerifyUnder() of %+v = %s, %v; the key is the authority's: %t", s.Heartbeat, id, err, key == own)
		}
	}
}

func TestHeartbeatPageHasThePayload(t *testing.T) {
	e := trusttest.Must(dsse.Parse(trusttest.Must(exampleHeartbeat.Sign(trusttest.NewKey())), statuslog.MaxHeartbeatBytes))
	if page := trusttest.Must(os.ReadFile("../../../docs/formats/issuer-heartbeat.md")); !strings.Contains(string(page), string(e.Payload)) {
		t.Errorf("the page lacks the payload %s", e.Payload)
	}
}

func FuzzReadHeartbeat(f *testing.F) {
	f.Add(trusttest.Must(exampleHeartbeat.Sign(trusttest.Must(sm2sig.Generate(rand.Reader)))))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if s, err := statuslog.ReadHeartbeat(raw); err == nil && s.Check() != nil {
			t.Errorf("ReadHeartbeat() accepts %+v", s.Heartbeat)
		}
	})
}
