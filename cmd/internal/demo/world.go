package demo

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	nodesEach = 3
	// raftHeartbeat is short, so that the viewer does not wait long for a new leader.
	raftHeartbeat = 400 * time.Millisecond
	exchange      = 2 * time.Second
)

// cast lists the provinces, each with one authority and its credential type. The authorities' codes
// are fictitious but have valid check characters. The type codes contain the real codes of the
// defining ministries.
var cast = []struct {
	code           trust.Province
	short, title   string // the names of the province and its credential in the story
	name           string
	kind, typeCode string
}{
	{"310000", "Shanghai", "ID card", "上海市公安局", "居民身份证", typeIdentity},
	{"330000", "Zhejiang", "builder", "浙江省住房和城乡建设厅", "二级建造师", typeBuilder},
	{"440000", "Guangdong", "title deed", "广东省自然资源厅", "不动产权证", typeTitle},
}

// Credential types (证照类型代码).
const (
	typeIdentity = "11100000000013127D001" // 居民身份证
	typeDriving  = "11100000000013127D009" // 机动车驾驶证; the last three digits are made up
	typeBuilder  = "11100000000013338W001" // 二级建造师注册证书
	typeTitle    = "11100000MB03271699001" // 不动产权证
)

// A world is a federation in one directory. It is created by the same functions that the commands use.
type world struct {
	localnet.Federation
	passphrase  string // of all key files or key servers
	gm          *gm    // nil in the plain demo
	coordinator *founding.Coordinator
	members     []*member
	visit       visit
	mirror      *localnet.Node // nil until its chapter
}

// A member is a province with its nodes and authorities.
type member struct {
	*founding.Province
	cluster        *localnet.Cluster
	own, users     vault // of the province's keys; of those of its authorities, staff and store
	short, title   phrase.Text
	kind, typeCode string // of its credentials
	authority      *issuer
	// the cluster signs the authority's batches, so an officer can change a status in the console
	operated bool
	// only in 上海 and 广东
	sealer, sealMaker *issuer
}

// An issuer is an authority that its province has granted.
type issuer struct {
	*authority.Authority
	account
	certificate []byte
	copyMaker   *issuer // the store's key for copies of its licences; may be nil
}

// createProvinces creates the coordinator and the provinces with their keys. The nodes will be
// processes of binary, if it is set.
func (w *world) createProvinces(ctx context.Context, dir, binary string, nodes int) error {
	national, err := w.newVault(ctx, dir, "national")
	if err != nil {
		return err
	}

	options := coordinator.Options{Operator: "Hutong demo", KeyCount: 3, Threshold: 2}
	w.coordinator, err = founding.CreateCoordinator(filepath.Join(dir, "national"), national.protector, options, now)
	if err != nil {
		return err
	}

	for _, c := range cast {
		cluster := &localnet.Cluster{Province: c.code, Dir: filepath.Join(dir, string(c.code))}
		m := &member{
			cluster:  cluster,
			short:    phrase.Word(c.short),
			title:    phrase.Word(c.title),
			kind:     c.kind,
			typeCode: c.typeCode,
		}
		w.members = append(w.members, m)
		w.Clusters = append(w.Clusters, cluster)
		if m.own, err = w.newVault(ctx, dir, string(c.code)); err != nil {
			return err
		}

		if m.users, err = w.newVault(ctx, dir, string(c.code)+"-users"); err != nil {
			return err
		}

		for range nodes {
			cluster.Nodes = append(cluster.Nodes, &localnet.Node{Binary: binary, Env: m.own.env})
		}

		if m.Province, err = w.coordinator.CreateProvince(cluster.Dir, m.own.protector, c.code, nodes); err != nil {
			return err
		}
	}

	return nil
}

// create is createProvinces with the authorities of the story.
func (w *world) create(ctx context.Context, dir, binary string, nodes int) (err error) {
	if err := w.createProvinces(ctx, dir, binary, nodes); err != nil {
		return err
	}

	for i, m := range w.members {
		if m.authority, err = w.createIssuer(m, 0, "issuer-1", cast[i].name); err != nil {
			return err
		}
	}

	for _, m := range []*member{w.members[0], w.members[2]} {
		if m.sealer, err = w.createIssuer(m, 1, "issuer-2", "示例市行政审批局"); err != nil {
			return err
		}

		if m.sealMaker, err = w.createIssuer(m, 2, "seal-maker", "电子印章制章机构"); err != nil {
			return err
		}
	}

	return w.createVisit()
}

// createIssuer creates an authority's directory and account. number must be unique within the province.
func (w *world) createIssuer(m *member, number int, id, name string) (a *issuer, err error) {
	a = new(issuer)
	if a.Authority, err = m.CreateAuthority(m.users.protector, number, id, name); err != nil {
		return nil, err
	}

	a.account, err = w.newAccount(m, access.Principal{Name: id, Authority: a.Request.Authority})
	return a, err
}

// counter returns the client of a running follower, which plays the node behind a service counter.
func (m *member) counter(ctx context.Context) *client.Client {
	leader, _ := m.cluster.Leader(ctx) // nil during an election
	i := slices.IndexFunc(m.cluster.Nodes, func(n *localnet.Node) bool { return n.IsRunning() && n != leader })
	return m.cluster.Nodes[max(i, 0)].Client // a cluster of one has no follower
}

// retry is localnet.Retry that watches all nodes.
func (w *world) retry(ctx context.Context, what string, within time.Duration, try func(context.Context) error) error {
	return localnet.Retry(ctx, what, within, try, w.Nodes()...)
}

func now() trust.Time { return trust.TimeOf(time.Now()) }

// send sends one event of m's authority to m's cluster.
func (m *member) send(ctx context.Context, e statuslog.Event) error {
	counter := m.counter(ctx)
	a := m.authority
	if m.operated {
		events := []api.Event{{Subject: &e.Subject, Status: e.Status.String(), Effective: &e.Effective}}
		_, err := counter.PushEvents(a.signing(ctx), a.token, api.Events{
			Authority: a.Request.Authority,
			Events:    events,
		})
		return err
	}

	_, err := a.Push([]statuslog.Event{e}, now(), func(signed []byte) error {
		_, err := counter.PushBatch(a.signing(ctx), a.token, signed)
		return authority.ToSendError(err)
	})

	return err
}
