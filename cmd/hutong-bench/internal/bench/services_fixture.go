package bench

import (
	"context"
	"errors"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/node/localnet"
	"github.com/hutong-project/hutong/node/nodetest"
	"github.com/hutong-project/hutong/node/sharing"
	"github.com/hutong-project/hutong/node/upstream"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/identifier"
)

const (
	askingProvince, homeProvince, hangingProvince trust.Province = "310000", "440000", "330000"

	askedType, holderField, holderName = "11990000000000001G001", "certificateHolderName", "示例甲"
)

// A serviceFixture is three provinces and a store that answers GB/T 36906 over HTTP from memory.
type serviceFixture struct {
	node  *client.Client // of the asking province
	token string
	store *upstream.Store

	instant, delayed, hanging string // identifiers, named by the store's behavior
	delay                     time.Duration
	hung                      atomic.Bool
}

func withServices(ctx context.Context, delay time.Duration, use func(*serviceFixture) error) error {
	s := &serviceFixture{delay: delay}
	server := httptest.NewServer(sharing.New(sharing.Config{
		Asker: s, Authenticate: func(string) (sharing.Client, bool) { return sharing.Client{Name: "node"}, true },
	}))
	defer server.Close()
	return withTempDir(func(dir string) error {
		store := config.Store{Dialect: "gbt36906", Address: server.URL + "/license/national", TokenFile: filepath.Join(dir, "token")}
		subjectFile := filepath.Join(dir, "subject.pem")
		subjectKey, err := keyfile.NewSubjectKey(subjectFile, nodetest.Guard)
		if err := errors.Join(err, keyfile.Write(store.TokenFile, []byte("bench"))); err != nil {
			return err
		}
		if s.store, err = upstream.Open(store, keyfile.Guard{}); err != nil {
			return err
		}
		configure := func(c *config.Config) {
			c.Store, c.Keys.Subject = &store, []string{subjectFile}
			c.Services.Rights = []config.Right{{Province: string(askingProvince), Authority: "*", Operations: []string{"info"}, Law: "benchmark"}}
		}
		plan := nodetest.Plan{Questions: true}
		for _, code := range []trust.Province{askingProvince, homeProvince, hangingProvince} {
			plan.Clusters = append(plan.Clusters, nodetest.ClusterPlan{Province: code, Authorities: grants("office", 1), Configure: configure})
		}
		return withFederation(ctx, plan, func(f *nodetest.Federation) error {
			if err := s.prepare(ctx, f, subjectKey.Digest()); err != nil {
				return err
			}
			return use(s)
		})
	})
}

// prepare lists the subject key, which records of use need, and waits for the first answer.
func (s *serviceFixture) prepare(ctx context.Context, f *nodetest.Federation, subjectKey trust.Digest) error {
	licence := func(code trust.Province, serial string) string {
		return must(identifier.NewLicence(askedType, f.Provinces[code].Authorities[0].Code, serial, 1)).Text()
	}
	s.instant, s.delayed, s.hanging = licence(homeProvince, "1"), licence(homeProvince, "2"), licence(hangingProvince, "3")
	s.node, s.token = f.Nodes()[0].Client, f.Provinces[askingProvince].Authorities[0].Token
	for _, p := range f.Provinces {
		l := p.DraftList()
		l.SubjectKeyDigest = subjectKey
		if err := f.Publish(ctx, l); err != nil {
			return err
		}
	}
	if err := localnet.Parallel(f.Nodes(), func(n *localnet.Node) error { return f.WaitLists(ctx, n) }); err != nil {
		return err
	}
	return localnet.Retry(ctx, "the first answer", localnet.Timeout, func(ctx context.Context) error { return s.askNode(ctx, s.instant) })
}

// Ask is the store.
func (s *serviceFixture) Ask(ctx context.Context, q ask.Question) ask.Answer {
	switch q.Identifier {
	case s.delayed:
		time.Sleep(s.delay)
	case s.hanging:
		s.hung.Store(true)
		<-ctx.Done()
		return ask.Answer{Outcome: ask.TryLater}
	}
	return ask.Answer{Outcome: ask.Answered, Status: "active", Fields: map[string]string{
		"certificateIdentifier": q.Identifier, "certificateName": "示例许可证", "certificateExpiringDate": "长期", holderField: holderName,
	}}
}

func (s *serviceFixture) question(ctx context.Context, id string) (httpapi.Answer, error) {
	return s.node.Ask(ctx, s.token, httpapi.Question{Operation: ask.Info, Identifier: id, Purpose: "示例事项"})
}

func (s *serviceFixture) askNode(ctx context.Context, id string) error {
	a, err := s.question(ctx, id)
	if err != nil {
		return err
	}
	return require(a.Fields[holderField] == holderName, "the node's answer lacks the holder: "+a.Reason)
}

func (s *serviceFixture) askStore(ctx context.Context, id string) error {
	a := s.store.Ask(ctx, ask.Question{Operation: ask.Info, Identifier: id})
	return require(a.Fields[holderField] == holderName, "the store's answer lacks the holder: "+a.Reason)
}

func (s *serviceFixture) get(ctx context.Context, path string) error {
	_, err := s.node.Raw(ctx, path)
	return err
}
