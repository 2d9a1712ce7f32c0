package offline

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestOnlyTheLastCRLIsRead(t *testing.T) {
	const code = "310000"
	key, series := trusttest.NewKey(), trust.Subject{1}
	var leaves [][]byte
	for position := range uint64(3) {
		at := trust.Time(100 + position)
		b := statuslog.Batch{
			Province: code, Authority: statuslog.CRLAuthority, Operator: true, Number: position + 1, Time: at,
			Events: []statuslog.Event{{Kind: statuslog.KindCRL, Subject: series, Status: statuslog.StatusValid, Effective: at, Expires: at + 10}},
		}
		leaves = append(leaves, statuslog.Leaf{Position: position, Recorded: at, Signed: trusttest.Must(b.Sign(key))}.Marshal())
	}
	under := &list.List{Province: code, OperatorStatusKeys: []list.StatusKey{{Key: key.Public(), Until: new(uint64(2))}}}
	c := &Copy{logs: map[trust.Province]*log{code: trusttest.Must(readLog(leaves, under, 200))}}
	if got, err := c.Events(code, statuslog.CRLAuthority, statuslog.KindCRL, series); err != nil || len(got) != 1 || got[0].Expires != 111 {
		t.Errorf("Events = %+v, %v, want only the last one that counts, which expires at 111", got, err)
	}
}
