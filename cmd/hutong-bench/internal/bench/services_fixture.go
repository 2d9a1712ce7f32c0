package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/node/localnet"
	"github.com/hutong-project/hutong/node/localnet/nodetest"
	"github.com/hutong-project/hutong/node/services/sharing"
	"github.com/hutong-project/hutong/node/services/upstream"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/copies"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

const (
	askingProvince, homeProvince, instantProvince, hangingProvince trust.Province = "310000", "440000", "320000", "330000"

	holderField, holderName, holderNumber = "certificateHolderName", "示例甲", "990000199001010017"
	askedPurpose                          = "示例事项"
	pictureSize                           = 256 << 10
)

// A storedLicence is an identifier and a direct client of the store that has it.
type storedLicence struct {
	id    string
	store *upstream.Store
}

// A serviceFixture is an asking province and three homes. One home has a real store. The fixture itself is the store of the other two.
type serviceFixture struct {
	node, home   *client.Client
	asker        nodetest.Asker
	holdersToken string
	probe        *os.File // on the nodes' disk

	small, large, instant, slow, hanging storedLicence
	openSlow, mostSlow                   atomic.Int64 // calls
	hung                                 atomic.Bool
}

func withServices(ctx context.Context, use func(*serviceFixture) error) error {
	s := new(serviceFixture)
	server := httptest.NewServer(sharing.New(sharing.Config{
		Asker: s, Authenticate: func(string) (sharing.Client, bool) { return sharing.Client{Name: "node"}, true },
	}))
	defer server.Close()
	return withTempDir(func(dir string) (err error) {
		if s.probe, err = os.Create(filepath.Join(dir, "probe")); err != nil {
			return err
		}
		defer s.probe.Close()
		memory := config.Store{Dialect: "gbt36906", Address: server.URL + "/license/national", TokenFile: filepath.Join(dir, "token"), MaxCalls: storeMaxCalls}
		if err := keyfile.Write(memory.TokenFile, []byte("bench")); err != nil {
			return err
		}
		plan := nodetest.Plan{Questions: true, Clusters: []nodetest.ClusterPlan{{Province: askingProvince}}}
		for _, code := range []trust.Province{homeProvince, instantProvince, hangingProvince} {
			plan.Clusters = append(plan.Clusters, nodetest.ClusterPlan{Province: code, Store: "gbt36906", Configure: func(c *config.Config) {
				c.Services.Rights = []config.Right{{Province: string(askingProvince), Authority: "*", Operations: []string{"info"}, Law: "benchmark"}}
				if code != homeProvince {
					c.Stores = []config.Store{memory}
				}
			}})
		}
		return withFederation(ctx, plan, func(f *nodetest.Federation) error {
			if err := s.prepare(ctx, f); err != nil {
				return err
			}
			return use(s)
		})
	})
}

// prepare issues the licences and waits for the first answers.
func (s *serviceFixture) prepare(ctx context.Context, f *nodetest.Federation) error {
	nodes, store := f.Nodes(), f.Stores[homeProvince]
	s.node, s.home, s.asker, s.holdersToken = nodes[0].Client, nodes[1].Client, f.Askers[askingProvince], store.HoldersToken
	inMemory := func(code trust.Province, serial string) string {
		return must(identifier.NewLicence(nodetest.LicenceType, f.Stores[code].Authority.Code, serial, 1)).Text()
	}
	s.instant.id, s.slow.id, s.hanging.id = inMemory(instantProvince, "1"), inMemory(instantProvince, "2"), inMemory(hangingProvince, "1")
	picture := ofdbuild.File{Name: "Doc_0/Res/picture.jpg", Data: make([]byte, pictureSize)}
	_, _ = rand.Read(picture.Data) // as incompressible as a JPEG; never fails
	var errs [5]error
	s.small.id, _, errs[0] = store.Issue(holderName, holderNumber)
	s.large.id, _, errs[1] = store.Issue(holderName, holderNumber, picture)
	s.small.store, errs[2] = upstream.Open(nodes[1].Config.Stores[0], keyfile.Guard{})
	s.instant.store, errs[3] = upstream.Open(nodes[2].Config.Stores[0], keyfile.Guard{})
	s.large.store = s.small.store
	errs[4] = localnet.Parallel(nodes, func(n *localnet.Node) error { return f.WaitLists(ctx, n) })
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	return localnet.Retry(ctx, "the first answers", localnet.Timeout, func(ctx context.Context) error {
		code, err := s.holderCode(ctx, s.small)
		return errors.Join(err, s.askNode(ctx, s.small, ask.Copy, code), s.askNode(ctx, s.instant, ask.Info, ""))
	})
}

// Ask is the store in memory.
func (s *serviceFixture) Ask(ctx context.Context, q ask.Question) ask.Answer {
	if q.Identifier == s.slow.id {
		open := s.openSlow.Add(1)
		defer s.openSlow.Add(-1)
		for most := s.mostSlow.Load(); open > most && !s.mostSlow.CompareAndSwap(most, open); {
			most = s.mostSlow.Load()
		}
		select {
		case <-time.After(slowStoreDelay):
		case <-ctx.Done():
		}
	}
	if q.Identifier == s.hanging.id {
		s.hung.Store(true)
		<-ctx.Done()
		return ask.Answer{Outcome: ask.TryLater}
	}
	return ask.Answer{Outcome: ask.Answered, Status: "active", Match: ask.Same, Fields: map[string]string{
		"certificateIdentifier": q.Identifier, "certificateName": "示例许可证", "certificateExpiringDate": "长期", holderField: holderName,
	}}
}

func (s *serviceFixture) holderCode(ctx context.Context, l storedLicence) (string, error) {
	request := api.HolderCodeRequest{Identifier: l.id, Province: askingProvince, Authority: s.asker.Code, Purpose: askedPurpose}
	issued, err := s.home.HolderCode(ctx, s.holdersToken, request)
	return issued.HolderCode, err
}

func (s *serviceFixture) question(ctx context.Context, l storedLicence, op ask.Operation, code string) (api.Answer, error) {
	return s.node.Ask(ctx, s.asker.Token, api.Question{Operation: op, Identifier: l.id, Purpose: askedPurpose, HolderCode: code})
}

func (s *serviceFixture) askNode(ctx context.Context, l storedLicence, op ask.Operation, code string) error {
	a, err := s.question(ctx, l, op, code)
	if err != nil {
		return err
	}
	return require(isComplete(op, a.Fields, a.File), "the node's answer is incomplete: "+a.Reason)
}

// askStore makes the calls that the home node makes for the same question.
func (s *serviceFixture) askStore(ctx context.Context, l storedLicence, op ask.Operation) error {
	a := l.store.Ask(ctx, ask.Question{
		ID: ask.NewID(), From: askingProvince, Authority: identifier.USCC(s.asker.Code), Purpose: askedPurpose,
		Operation: op, Identifier: l.id, Format: copies.OFD, Until: trust.TimeOf(time.Now()).Add(copies.DefaultLife),
	})
	return require(isComplete(op, a.Fields, a.File), "the store's answer is incomplete: "+a.Reason)
}

func isComplete(op ask.Operation, fields map[string]string, file []byte) bool {
	if op == ask.Copy {
		return len(file) > 0
	}
	return fields[holderField] == holderName
}

func (s *serviceFixture) ping(ctx context.Context) error {
	_, err := s.node.Raw(ctx, "/livez")
	return err
}

// sync appends about as much as a record of use.
func (s *serviceFixture) sync() error {
	_, err := s.probe.Write(make([]byte, 256))
	return errors.Join(err, s.probe.Sync())
}
