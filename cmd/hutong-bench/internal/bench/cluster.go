package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cluster"
	"github.com/hutong-project/hutong/node/ceremony/coordinator"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/sample"
	"github.com/hutong-project/hutong/trust"
)

const (
	trioNodes    = 3
	startWithin  = time.Minute
	titleType    = "11100000MB03271699001" // 不动产权证, a credential type to grant
	grantedSince = 600                     // how long ago, in seconds, the authorities were granted it
)

// A trio is a province whose cluster is three processes of this program with real folders, and its authorities.
type trio struct {
	*cluster.World
	province *cluster.Province
	signers  []*signer // authorities that sign their batches, one for each writer
	operated *signer   // the authority whose batches the cluster's operator key signs
}

// newTrio makes the folders below the temporary folder, starts the nodes and publishes the lists.
func newTrio(ctx context.Context, binary string, writers int) (_ *trio, err error) {
	dir, err := os.MkdirTemp("", "hutong-bench-")
	if err != nil {
		return nil, err
	}
	world, err := cluster.CreateWorld(dir, binary, rand.Text(), coordinator.Options{Operator: "Hutong bench", Keys: 1, Threshold: 1})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	t := &trio{World: world}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.Close())
		}
	}()
	if t.province, err = t.admit(sample.Code, trioNodes); err != nil {
		return nil, fmt.Errorf("making the folders: %w", err)
	}
	if err := t.province.Launch(func(cfg *config.Config) { cfg.Log.Level = "warn" }); err != nil {
		return nil, err
	}
	if err := t.province.PublishNational(ctx); err != nil {
		return nil, err
	}
	if err := t.enrol(writers); err != nil {
		return nil, fmt.Errorf("listing the authorities: %w", err)
	}
	if err := t.province.PublishList(ctx); err != nil {
		return nil, fmt.Errorf("publishing the trust list: %w", err)
	}
	return t, t.settled(ctx, 0)
}

func now() trust.Time { return trust.TimeOf(time.Now()) }

// admit makes a province and signs a national list with it.
func (t *trio) admit(code trust.Province, nodes int) (*cluster.Province, error) {
	addresses, err := cluster.Loopback(nodes)
	if err != nil {
		return nil, err
	}
	p, err := t.Province(code, addresses)
	if err != nil {
		return nil, err
	}
	if err := p.Admit(titleType); err != nil {
		return nil, err
	}
	return p, t.Sign()
}

// settled waits until every node is ready, has applied what the leader has, and has a head over all leaves.
func (t *trio) settled(ctx context.Context, leaves uint64) error {
	for i, c := range t.province.Clients {
		what := fmt.Sprintf("node %d to be ready with %d leaves", i+1, leaves)
		if err := t.Until(ctx, what, startWithin, func(ctx context.Context) error {
			if ready, text, err := c.Ready(ctx); err != nil || !ready {
				return errors.Join(err, errors.New(text))
			}
			state, err := c.Node(ctx)
			if err != nil {
				return err
			}
			for _, p := range state.Provinces {
				if p.Province == sample.Code && p.Log.Size == leaves && p.Log.NotCounting == 0 && p.List > 0 && len(p.Refused) == 0 {
					return nil
				}
			}
			return fmt.Errorf("it believes %+v", state.Provinces)
		}); err != nil {
			return err
		}
	}
	return nil
}
