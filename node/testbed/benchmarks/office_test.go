//go:build release

package benchmarks

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	storeResponseTime = 400 * time.Millisecond
	storedFileBytes   = 1_300_000 // as in a patent certificate
	queryPurpose      = "示例事项"
)

// An office queries the licence store of another province. Both provinces have a single node, and
// run in this process on a simulated network.
type office struct {
	*nodetest.Federation
	node  *localnet.Node
	token string

	home  *localnet.Cluster // the province that has the store
	store *simulatedStore
}

// startOffice returns an office that runs until tb ends. maxCalls is the store's setting, or 0 for
// the default.
func startOffice(tb testing.TB, maxCalls int) *office {
	store := new(simulatedStore)
	acceptAnyToken := func(string) bool { return true }
	network := memnet.New()
	server := network.NewUnstartedServer(adapter.Handler(store, acceptAnyToken, slog.New(slog.DiscardHandler)))
	server.Start()
	tb.Cleanup(server.Close)

	configure := func(cfg *config.Config) { cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second) }
	configureHome := func(cfg *config.Config) {
		configure(cfg)
		cfg.Stores[0].Address = server.URL
		cfg.Stores[0].MaxCalls = maxCalls
		cfg.Services.Rights = []config.QueryPermission{{
			Province:   "*",
			Authority:  "*",
			Operations: []string{"identity", "search", "copy", string(config.OriginalPermission)},
			Types:      []string{nodetest.LicenceType},
			Law:        "benchmark",
		}}
	}

	homePlan := nodetest.ClusterPlan{
		Province:     "110000",
		Authorities:  newGrants("issuer-", 1),
		StoreDialect: config.AdapterDialect,
		Configure:    configureHome,
	}
	f := nodetest.StartReady(tb, tb.Context(), nodetest.Plan{
		Clusters:      []nodetest.ClusterPlan{homePlan, {Province: "120000", Configure: configure}},
		Policy:        national.DefaultPolicy(),
		Network:       network,
		EnableQueries: true,
	})

	store.issueFile(tb, f.Stores[homePlan.Province])
	return &office{
		Federation: f,
		node:       f.Clusters[1].Nodes[0],
		token:      f.Requesters[f.Clusters[1].Province].Token,
		home:       f.Clusters[0],
		store:      store,
	}
}

// checkIdentity fails unless the person's name and number match.
func (o *office) checkIdentity(ctx context.Context, person query.Holder) error {
	answer, err := o.node.Client.CheckIdentity(ctx, o.token, api.IdentityCheck{
		Province: o.home.Province,
		Name:     person.Name,
		Number:   person.Number,
		Purpose:  queryPurpose,
	})
	if err != nil {
		return err
	}

	if answer.Match != query.Same {
		return fmt.Errorf("%w: identity check = %v %v, want a match", errWrongResult, answer.Outcome, answer.Reason)
	}

	return nil
}

// search fails unless it finds one licence of the person.
func (o *office) search(ctx context.Context, person query.Holder) error {
	answer, err := o.node.Client.Query(ctx, o.token, api.Query{
		Operation: query.OpSearch,
		Province:  o.home.Province,
		Type:      nodetest.LicenceType,
		Holder:    api.Holder{Name: &person.Name, Number: &person.Number},
		Purpose:   queryPurpose,
	})
	if err != nil {
		return err
	}

	if len(answer.Found) != 1 {
		return fmt.Errorf("%w: search = %v %v, want one licence", errWrongResult, answer.Outcome, answer.Reason)
	}

	return nil
}

// fetchFile asks for the store's file. It returns false if the office is told to try later.
func (o *office) fetchFile(ctx context.Context) (isDelivered bool, err error) {
	answer, err := o.node.Client.Query(ctx, o.token, api.Query{
		Operation:  query.OpCopy,
		Identifier: o.store.fileIdentifier,
		Purpose:    queryPurpose,
	})
	if err != nil {
		return false, err
	}

	if answer.Outcome == query.TryLater {
		return false, nil
	}

	if !bytes.Equal(answer.File, o.store.file) {
		return false, fmt.Errorf("%w: copy = %v %v, want the file", errWrongResult, answer.Outcome, answer.Reason)
	}

	return true, nil
}

// A simulatedStore is a licence store with a fixed response time. It has an identity card for every
// number of 18 characters, and one sealed file.
type simulatedStore struct {
	personCount atomic.Int64

	// issueFile sets these fields before the first query.
	authority      string
	fileIdentifier string
	fileHolder     query.Holder
	file           []byte
}

func (s *simulatedStore) issueFile(tb testing.TB, issuer *nodetest.Store) {
	s.authority = issuer.Authority.Code
	s.fileHolder = s.newPerson()

	scan := ofdbuild.File{Name: "Doc_0/Res/scan.jpg", Data: randomBytes(storedFileBytes, 0xff)}
	var err error
	s.fileIdentifier, s.file, err = issuer.Issue(s.fileHolder.Name, s.fileHolder.Number, scan)
	if err != nil {
		tb.Fatal(err)
	}
}

// newPerson returns a person whom nobody has asked about. No region has the prefix of their number.
func (s *simulatedStore) newPerson() query.Holder {
	n := s.personCount.Add(1)
	bornAt := time.Date(1950, 1, 1+int(n/1000), 0, 0, 0, 0, time.UTC)
	digits := fmt.Sprintf("990000%s%03d", bornAt.Format("20060102"), n%1000)

	// The check character is that of GB 11643, which uses ISO 7064 MOD 11-2.
	sum := 0
	for _, digit := range digits {
		sum = (sum + int(digit-'0')) * 2 % 11
	}

	return personWithNumber(digits + "10X98765432"[sum:sum+1])
}

// personWithNumber derives a name from an identity number. Each person needs a different name,
// because a node limits the concurrent checks of one name.
func personWithNumber(number string) query.Holder {
	const firstIdeograph = 0x4e00
	name := []rune("示例")
	for _, c := range number[8:17] {
		name = append(name, firstIdeograph+c)
	}

	return query.Holder{Name: string(name), Number: number}
}

func (s *simulatedStore) Find(ctx context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	licence := adapter.Licence{Authority: s.authority, Type: nodetest.LicenceType, Status: query.StatusActive}
	response := adapter.FindResponse{Licences: []adapter.Licence{}}
	switch {
	case r.Identifier == s.fileIdentifier:
		licence.Identifier = s.fileIdentifier
		licence.Holders = []query.Holder{s.fileHolder}
		response.Licences = append(response.Licences, licence)
	case len(r.Holder.Number) == len(s.fileHolder.Number):
		licence.Identifier = trusttest.Must(identifier.NewLicence(licence.Type, s.authority, r.Holder.Number, 1)).Text()
		licence.Holders = []query.Holder{personWithNumber(r.Holder.Number)}
		response.Licences = append(response.Licences, licence)
	}

	return response, delay.Sleep(ctx, storeResponseTime)
}

func (s *simulatedStore) Copy(ctx context.Context, _ adapter.CopyRequest) (adapter.CopyResponse, error) {
	return adapter.CopyResponse{File: s.file}, delay.Sleep(ctx, storeResponseTime)
}

func (s *simulatedStore) Resolve(context.Context, adapter.ResolveRequest) (adapter.Resolution, error) {
	return adapter.Resolution{}, adapter.ErrNotOffered
}
