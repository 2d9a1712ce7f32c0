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
	agedFile   = "age.json" // the agedRecord; it exists once the log is complete
	agedPrefix = "issuer-"

	// The first authorities have access tokens and take no part in the fill. The very first revokes
	// credentials, and each of the others can have its key stolen once.
	liveAuthorities = 32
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

// An agedProvince is a cluster of one node with a long status log, and those who sign for it.
type agedProvince struct {
	agedRecord
	dir   string
	node  *localnet.Node
	world *trusttest.World
	own   *trusttest.Province
}

// foundAged makes a province in dir, which must not exist, and fills its log. The node is left stopped.
func foundAged(ctx context.Context, dir string, log AgedLog, progress func(string)) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("starting a new log (remove an unfinished one first): %w", err)
	}

	all := grants(agedPrefix, liveAuthorities+log.Authorities)
	f, err := nodetest.Start(ctx, nodetest.Plan{
		Dir:        dir,
		UseSockets: true,
		Policy:     national.DefaultPolicy(),
		Clusters: []nodetest.ClusterPlan{{
			Province:      sample.Code,
			Authorities:   all[:liveAuthorities],
			HasSubjectKey: true,
			// No node can join a cluster that has no ID.
			Configure: func(c *config.Config) { c.Cluster.ID = trust.Digest{1}.String() },
		}},
	})
	if err != nil {
		return err
	}

	own := f.Provinces[sample.Code]
	for _, g := range all[liveAuthorities:] {
		own.AddAuthority(g)
	}

	err = errors.Join(f.PublishAll(ctx), f.Close())
	if err != nil {
		return err
	}

	// A stopped node gets the token in its bundle, which a new member copies.
	node := f.Nodes()[0]
	operator, err := node.AddOperator("bench")
	if err != nil {
		return err
	}

	filler := logFiller{AgedLog: &log, own: own, subjects: f.SubjectKeys[sample.Code], progress: progress}
	if err := filler.fill(ctx, filepath.Join(node.DataDir(), "state")); err != nil {
		return fmt.Errorf("filling the log: %w", err)
	}

	record := agedRecord{Log: log, Operator: operator, ListKey: must(own.ListKey().Scalar())}
	for _, key := range f.NationalKeys {
		record.NationalKeys = append(record.NationalKeys, must(key.Scalar()))
	}

	for _, a := range own.Authorities {
		kept := agedAuthority{Key: must(a.Key.Scalar()), StatusKey: must(a.StatusKey.Scalar()), Token: a.Token}
		record.Authorities = append(record.Authorities, kept)
	}

	return os.WriteFile(filepath.Join(dir, agedFile), must(json.Marshal(record)), 0o600)
}

// openAged reads what foundAged has left in dir. The world has no lists yet: only the node knows
// which ones an earlier run got accepted.
func openAged(dir string) (*agedProvince, error) {
	text, err := os.ReadFile(filepath.Join(dir, agedFile))
	if err != nil {
		return nil, err
	}

	p := &agedProvince{dir: dir, world: trusttest.NewWorld(trusttest.Config{})}
	if err := json.Unmarshal(text, &p.agedRecord); err != nil {
		return nil, fmt.Errorf("reading %s: %w", agedFile, err)
	}

	for i, scalar := range p.NationalKeys {
		p.world.NationalKeys[i] = must(sm2sig.FromScalar(scalar))
	}

	p.own = p.world.Admit(sample.Code)
	for i, g := range grants(agedPrefix, len(p.Authorities)) {
		a := p.own.AddAuthority(g)
		a.Key = must(sm2sig.FromScalar(p.Authorities[i].Key))
		a.StatusKey = must(sm2sig.FromScalar(p.Authorities[i].StatusKey))
		a.Token = p.Authorities[i].Token
	}

	p.node = &localnet.Node{ConfigFile: filepath.Join(dir, string(sample.Code), "node-1", config.NodeFile)}
	return p, p.node.Load()
}
