package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	agedRecordFile   = "age.json" // exists once the log is complete
	agedIssuerPrefix = "issuer-"

	// liveAuthorityCount is the number of authorities, at the start of the list, that have access
	// tokens and do not help to fill the log. The first of them revokes credentials, and each of
	// the others can have its key stolen once.
	liveAuthorityCount = 32
)

// An agedRecord is what a later run needs besides the node's own files. Keys are SM2 scalars in
// plain text, since they protect nothing.
type agedRecord struct {
	Log          AgedLog
	Operator     string // access token
	NationalKeys [][]byte
	ListKey      []byte
	Authorities  []agedAuthority
}

type agedAuthority struct {
	Key, StatusKey []byte
	Token          string
}

// An agedProvince is a cluster of one node with a long status log, together with the signers of its
// lists and batches.
type agedProvince struct {
	agedRecord
	dir           string
	node          *localnet.Node
	world         *trusttest.World
	localProvince *trusttest.Province
}

// createAgedProvince creates a province in dir, which must not exist, and fills its log. The node
// is left stopped.
func createAgedProvince(ctx context.Context, dir string, log AgedLog, progress func(string)) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("starting a new log (remove any unfinished log first): %w", err)
	}

	grants := newGrants(agedIssuerPrefix, liveAuthorityCount+log.Authorities)
	federation, err := nodetest.Start(ctx, nodetest.Plan{
		Dir:        dir,
		UseSockets: true,
		Policy:     national.DefaultPolicy(),
		Clusters: []nodetest.ClusterPlan{{
			Province:      sample.Code,
			Authorities:   grants[:liveAuthorityCount],
			HasSubjectKey: true,
			// No node can join a cluster that has no ID.
			Configure: func(c *config.Config) { c.Cluster.ID = trust.Digest{1}.String() },
		}},
	})
	if err != nil {
		return err
	}

	province := federation.Provinces[sample.Code]
	for _, g := range grants[liveAuthorityCount:] {
		province.AddAuthority(g)
	}

	err = errors.Join(federation.PublishAll(ctx), federation.Close())
	if err != nil {
		return err
	}

	// Because the node is stopped, the token is written to its bundle, from which a new member
	// copies it.
	node := federation.Nodes()[0]
	operatorToken, err := node.AddOperator("bench")
	if err != nil {
		return err
	}

	filler := logFiller{
		AgedLog:    &log,
		province:   province,
		subjectKey: federation.SubjectKeys[sample.Code],
		progress:   progress,
	}
	if err := filler.fill(ctx, filepath.Join(node.DataDir(), "state")); err != nil {
		return fmt.Errorf("filling the log: %w", err)
	}

	record := agedRecord{Log: log, Operator: operatorToken, ListKey: must(province.ListKey().Scalar())}
	for _, key := range federation.NationalKeys {
		record.NationalKeys = append(record.NationalKeys, must(key.Scalar()))
	}

	for _, a := range province.Authorities {
		authorityRecord := agedAuthority{
			Key:       must(a.Key.Scalar()),
			StatusKey: must(a.StatusKey.Scalar()),
			Token:     a.Token,
		}
		record.Authorities = append(record.Authorities, authorityRecord)
	}

	return os.WriteFile(filepath.Join(dir, agedRecordFile), must(json.Marshal(record)), 0o600)
}

// openAgedProvince reads what createAgedProvince has left in dir. The world has no lists yet: only
// the node knows which ones an earlier run got accepted.
func openAgedProvince(dir string) (*agedProvince, error) {
	text, err := os.ReadFile(filepath.Join(dir, agedRecordFile))
	if err != nil {
		return nil, err
	}

	province := &agedProvince{dir: dir, world: trusttest.NewWorld(trusttest.Config{})}
	if err := json.Unmarshal(text, &province.agedRecord); err != nil {
		return nil, fmt.Errorf("reading %s: %w", agedRecordFile, err)
	}

	for i, scalar := range province.NationalKeys {
		province.world.NationalKeys[i] = must(sm2sig.FromScalar(scalar))
	}

	province.localProvince = province.world.Admit(sample.Code)
	for i, g := range newGrants(agedIssuerPrefix, len(province.Authorities)) {
		a := province.localProvince.AddAuthority(g)
		a.Key = must(sm2sig.FromScalar(province.Authorities[i].Key))
		a.StatusKey = must(sm2sig.FromScalar(province.Authorities[i].StatusKey))
		a.Token = province.Authorities[i].Token
	}

	province.node = &localnet.Node{ConfigFile: filepath.Join(dir, string(sample.Code), "node-1", config.NodeFile)}
	return province, province.node.LoadConfig()
}
