//go:build integration

package records

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestDamagedDay(t *testing.T) {
	for _, victims := range []string{"a", "abc"} {
		bubble(t, func(t *testing.T) {
			c, then := startCluster(t, sh, nil, asIs), present()-3*aDay
			var uses []wire.Use
			for i := range 1000 {
				uses = append(uses, told(zj, trust.Subject{byte(1 + i/4), byte(i % 4)}, 1, then))
			}
			c.at("a").receive(uses...)
			later(cleanupInterval + time.Minute)
			for _, id := range strings.Split(victims, "") {
				names := trusttest.Must(c.disks[id].List("records/days"))
				f := trusttest.Must(c.disks[id].OpenReadWrite("records/days/"+names[0], vfs.WriteCategoryUnspecified))
				trusttest.Must(f.WriteAt([]byte("rot"), 100))
				f.Close()
			}
			a := c.at("a")
			wantAll(t, a.find(uses[999].Subject), 1)
			for _, cause := range []string{gapUnavailable, gapLost} {
				if got := a.find(one); victims == "a" {
					wantAll(t, got, 1)
				} else if !got.names(zj, then, cause) {
					t.Errorf("with all copies damaged, the answer is %+v, want a gap that is %s", got, cause)
				}
				later(damageWait + time.Minute)
			}
			if len(a.ask(sh, uses[999].Subject, 9)) != 1 || victims == "a" && len(a.ask(sh, one, 9)) != 1 {
				t.Error("the node has not repaired its file")
			}
		})
	}
}
