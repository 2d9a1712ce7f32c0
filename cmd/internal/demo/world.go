package demo

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cluster"
	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/node/ceremony/coordinator"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

const (
	nodesEach = 3
	// heartbeat is short, so that the loss of a leader is seen within the patience of somebody who watches.
	heartbeat = 400 * time.Millisecond
	exchange  = 2 * time.Second
)

// The cast: three provinces, in each an authority that may issue what it issues. The codes are made up, with right check
// characters, except for those of the ministries that define the types.
var cast = []struct {
	code           trust.Province
	short          string
	name           string
	kind, typeCode string
}{
	{"310000", "上海", "上海市公安局", "居民身份证", typeIdentity},
	{"330000", "浙江", "浙江省住房和城乡建设厅", "二级建造师", typeBuilder},
	{"440000", "广东", "广东省自然资源厅", "不动产权证", typeTitle},
}

// Credential types (证照类型代码).
const (
	typeIdentity = "11100000000013127D001" // 居民身份证
	typeBuilder  = "11100000000013338W001" // 二级建造师注册证书
	typeTitle    = "11100000MB03271699001" // 不动产权证
)

// A world is a running federation in one folder.
type world struct {
	*cluster.World
	members []*member
}

// A member is one province with its authority and its nodes.
type member struct {
	*cluster.Province
	short     string
	kind      string
	typeCode  string
	authority *cluster.Authority
	operated  bool     // the cluster signs the authority's batches, so an officer can change a status in the console
	sealing   *sealing // who seals documents there; nil: nobody
}

// newWorld makes all folders and keys. Nothing runs yet.
func newWorld(dir, binary string) (*world, error) {
	made, err := cluster.CreateWorld(dir, binary, rand.Text(), coordinator.Options{Operator: "Hutong demo", Keys: 3, Threshold: 2})
	if err != nil {
		return nil, err
	}
	w := &world{World: made}
	for _, c := range cast {
		m := &member{short: c.short, kind: c.kind, typeCode: c.typeCode, operated: len(w.members) == 0}
		nodes, err := cluster.Loopback(nodesEach)
		if err != nil {
			return nil, err
		}
		if m.Province, err = w.Province(c.code, nodes); err != nil {
			return nil, err
		}
		if m.authority, err = m.Establish(0, "issuer-1", c.name); err != nil {
			return nil, fmt.Errorf("establishing %s: %w", c.name, err)
		}
		if len(w.members) == 0 {
			if m.sealing, err = establishSealing(m); err != nil {
				return nil, fmt.Errorf("establishing who seals in %s: %w", c.code, err)
			}
		}
		w.members = append(w.members, m)
	}
	return w, nil
}

// counter returns a node of m that runs and does not lead, as a service counter would find it.
func (m *member) counter(ctx context.Context) *client.Client {
	leader, err := m.Leader(ctx)
	for i, c := range m.Clients {
		if m.Processes[i] != nil && (err != nil || i != leader) {
			return c
		}
	}
	return m.Clients[0]
}

// send sends one event of m's authority to m's cluster.
func (m *member) send(ctx context.Context, e statuslog.Event) error {
	counter, a := m.counter(ctx), m.authority
	if m.operated {
		events := []httpapi.Event{{Subject: &e.Subject, Status: e.Status.String(), Effective: &e.Effective}}
		_, err := counter.PushEvents(ctx, a.Token, httpapi.Events{Authority: a.Request.Authority, Events: events})
		return err
	}
	_, err := a.Push([]statuslog.Event{e}, now(), func(signed []byte) error {
		_, err := counter.PushBatch(ctx, a.Token, signed)
		return authority.Outcome(err)
	})
	return err
}

func now() trust.Time { return trust.TimeOf(time.Now()) }
