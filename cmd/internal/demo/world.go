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
	nodesPerProvince = 3
	// raftHeartbeat is short, so that the viewer does not wait long for a new leader.
	raftHeartbeat    = 400 * time.Millisecond
	exchangeInterval = 2 * time.Second
)

// demoProvinces lists the provinces, each with one authority and its credential type. The
// authorities' codes are fictitious but have valid check characters. The type codes contain the
// real codes of the defining ministries.
var demoProvinces = []struct {
	code                         trust.Province
	displayName, credentialLabel string // the names of the province and its credential in the story
	authorityName                string
	typeName, typeCode           string
}{
	{"310000", "Shanghai", "ID card", "上海市公安局", "居民身份证", typeIdentity},
	{"330000", "Zhejiang", "builder", "浙江省住房和城乡建设厅", "二级建造师", typeBuilder},
	{"440000", "Guangdong", "title deed", "广东省自然资源厅", "不动产权证", typeTitleDeed},
}

// Credential types (证照类型代码).
const (
	typeIdentity  = "11100000000013127D001" // 居民身份证
	typeDriving   = "11100000000013127D009" // 机动车驾驶证; the last three digits are made up
	typeBuilder   = "11100000000013338W001" // 二级建造师注册证书
	typeTitleDeed = "11100000MB03271699001" // 不动产权证
)

// A demoFederation is a federation in one directory. It is created by the same functions that the
// commands use.
type demoFederation struct {
	localnet.Federation
	passphrase  string   // protects all key files or key servers
	gm          *gmSetup // nil in the plain demo
	coordinator *founding.Coordinator
	members     []*member
	scenario    counterScenario
	mirror      *localnet.Node // nil until its chapter
}

// A member is a province with its nodes and authorities.
type member struct {
	*founding.Province
	cluster                      *localnet.Cluster
	provinceKeys, userKeys       keyProtection // userKeys protects the keys of the authorities, the staff and the store
	displayName, credentialLabel phrase.Text
	typeName, typeCode           string // the type of credential that the province issues
	mainIssuer                   *issuer
	listSender                   account
	// clusterSigns is true if the cluster signs the authority's batches, so that an officer can
	// change a status in the console.
	clusterSigns bool
	// Only 上海 and 广东 have a sealer and a seal maker.
	sealer, sealMaker *issuer
}

// An issuer is an authority that has a grant from its province.
type issuer struct {
	*authority.Authority
	account
	certificate []byte
	copyMaker   *issuer // the store's key for copies of its licences; may be nil
}

// createProvinces creates the coordinator and the provinces with their keys. If binary is set, each
// node will run as a separate process of that program.
func (f *demoFederation) createProvinces(ctx context.Context, dir, binary string, nodeCount int) error {
	nationalKeys, err := f.newKeyProtection(ctx, dir, "national")
	if err != nil {
		return err
	}

	options := coordinator.Options{OperatorName: "Hutong demo", NewKeyCount: 3, Threshold: 2}
	f.coordinator, err = founding.CreateCoordinator(
		filepath.Join(dir, "national"),
		nationalKeys.protector,
		options,
		now,
	)
	if err != nil {
		return err
	}

	for _, spec := range demoProvinces {
		cluster := &localnet.Cluster{Province: spec.code, Dir: filepath.Join(dir, string(spec.code))}
		m := &member{
			cluster:         cluster,
			displayName:     phrase.Word(spec.displayName),
			credentialLabel: phrase.Word(spec.credentialLabel),
			typeName:        spec.typeName,
			typeCode:        spec.typeCode,
		}
		f.members = append(f.members, m)
		f.Clusters = append(f.Clusters, cluster)
		if m.provinceKeys, err = f.newKeyProtection(ctx, dir, string(spec.code)); err != nil {
			return err
		}

		if m.userKeys, err = f.newKeyProtection(ctx, dir, string(spec.code)+"-users"); err != nil {
			return err
		}

		for range nodeCount {
			cluster.Nodes = append(cluster.Nodes, &localnet.Node{Binary: binary, Env: m.provinceKeys.env})
		}

		m.Province, err = f.coordinator.CreateProvince(cluster.Dir, m.provinceKeys.protector, spec.code, nodeCount)
		if err != nil {
			return err
		}
	}

	return nil
}

// createFederation calls createProvinces and then creates the authorities of the story.
func (f *demoFederation) createFederation(ctx context.Context, dir, binary string, nodeCount int) (err error) {
	if err := f.createProvinces(ctx, dir, binary, nodeCount); err != nil {
		return err
	}

	for i, m := range f.members {
		if m.mainIssuer, err = f.createIssuer(m, 0, "issuer-1", demoProvinces[i].authorityName); err != nil {
			return err
		}
	}

	for _, m := range []*member{f.members[0], f.members[2]} {
		if m.sealer, err = f.createIssuer(m, 1, "issuer-2", "示例市行政审批局"); err != nil {
			return err
		}

		if m.sealMaker, err = f.createIssuer(m, 2, "seal-maker", "电子印章制章机构"); err != nil {
			return err
		}
	}

	return f.createCounterScenario()
}

// createIssuer creates an authority's directory and account. number must be unique within the province.
func (f *demoFederation) createIssuer(m *member, number int, id, name string) (a *issuer, err error) {
	a = new(issuer)
	if a.Authority, err = m.CreateAuthority(m.userKeys.protector, number, id, name); err != nil {
		return nil, err
	}

	a.account, err = f.createAccount(m, access.Principal{Name: id, Authority: a.Request.Authority})
	return a, err
}

// counterClient returns the client of a running follower, which acts as the node behind a service
// counter.
func (m *member) counterClient(ctx context.Context) *client.Client {
	leader, _ := m.cluster.Leader(ctx) // nil during an election
	i := slices.IndexFunc(m.cluster.Nodes, func(n *localnet.Node) bool { return n.IsRunning() && n != leader })
	return m.cluster.Nodes[max(i, 0)].Client // a cluster of one has no follower
}

// retry calls localnet.Retry and has it watch all nodes.
func (f *demoFederation) retry(
	ctx context.Context,
	description string,
	timeout time.Duration,
	attempt func(context.Context) error,
) error {
	return localnet.Retry(ctx, description, timeout, attempt, f.Nodes()...)
}

func now() trust.Time { return trust.TimeOf(time.Now()) }

// pushEvent sends one event of m's authority to m's cluster.
func (m *member) pushEvent(ctx context.Context, event statuslog.Event) error {
	nodeClient := m.counterClient(ctx)
	mainIssuer := m.mainIssuer
	if m.clusterSigns {
		events := []api.Event{{Subject: &event.Subject, Status: event.Status.String(), Effective: &event.Effective}}
		_, err := nodeClient.PushEvents(mainIssuer.withSigner(ctx), mainIssuer.token, api.Events{
			Authority: mainIssuer.Request.Authority,
			Events:    events,
		})
		return err
	}

	_, err := mainIssuer.Push([]statuslog.Event{event}, now(), func(signed []byte) error {
		_, err := nodeClient.PushBatch(mainIssuer.withSigner(ctx), mainIssuer.token, signed)
		return authority.ToSendError(err)
	})

	return err
}
