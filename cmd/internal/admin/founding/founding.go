// Package founding sets up a federation on one machine for a pilot, the demo and the soak test. One
// program plays all roles and passes the files between their key directories, using the same code as
// the commands. Tests that need no key files use package nodetest instead.
//
// The order is: CreateCoordinator; CreateProvince and AdmitProvince for each province;
// SignNationalList; DeliverNationalList to each province; InstallBundles and start the nodes; then
// CreateAuthority, GrantAnchor and PublishTrustList in each province. A Pilot takes its own
// steps. The package does not start any node.
package founding

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Coordinator is a coordinator whose keys are all available locally.
type Coordinator struct {
	*coordinator.Coordinator
	protector keyfile.Protector
	now       func() trust.Time
}

// CreateCoordinator creates a coordinator in dir. now is the clock with which it and its provinces
// sign.
func CreateCoordinator(
	dir string,
	protector keyfile.Protector,
	opts coordinator.Options,
	now func() trust.Time,
) (*Coordinator, error) {
	c, err := coordinator.Create(dir, protector, opts, now())
	if err != nil {
		return nil, err
	}

	return &Coordinator{c, protector, now}, nil
}

// CreateProvince creates a province in dir, whose nodes have free ports on loopback and serve plain
// HTTP. It does not admit the province.
func (c *Coordinator) CreateProvince(
	dir string,
	protector keyfile.Protector,
	code trust.Province,
	nodeCount int,
) (*Province, error) {
	ports, err := freeports.Allocate(4 * nodeCount)
	if err != nil {
		return nil, err
	}

	options := province.Options{Code: code, PlainHTTP: true}
	for nodePorts := range slices.Chunk(ports, 4) {
		options.NodeAddresses = append(options.NodeAddresses, province.Addresses{
			Host:    "127.0.0.1",
			Raft:    nodePorts[0],
			P2P:     nodePorts[1],
			API:     nodePorts[2],
			Console: nodePorts[3],
		})
	}

	p, err := province.Create(dir, protector, options)
	if err != nil {
		return nil, err
	}

	return &Province{p, protector, c.now}, nil
}

// AdmitProvince adds p to the draft of the national list.
func (c *Coordinator) AdmitProvince(p *Province, terms coordinator.AdmissionTerms) error {
	request, err := os.ReadFile(filepath.Join(p.Dir(), province.RequestFile))
	if err != nil {
		return err
	}

	_, err = c.Admit(request, terms, c.protector, c.now())
	return err
}

// SignNationalList signs the draft with a threshold of keys and records it as published. The caller
// sends the envelope to the clusters.
func (c *Coordinator) SignNationalList(lifetimeDays int) (envelope []byte, err error) {
	for i := range c.Draft.Threshold {
		if _, err := c.Sign(c.KeyFile(i), c.protector, c.now(), lifetimeDays); err != nil {
			return nil, err
		}
	}

	signedList, err := c.ListToPublish()
	if err != nil {
		return nil, err
	}

	return signedList.Raw, c.MarkPublished()
}

// DeliverNationalList gives p the last national list.
func (c *Coordinator) DeliverNationalList(p *Province) error {
	_, err := p.ImportNationalList(c.LastPublished().Raw)
	return err
}

// A Province is a province whose keys are all available locally.
type Province struct {
	*province.Province
	protector keyfile.Protector
	now       func() trust.Time
}

// CreateAuthority creates an authority in the subdirectory id. number selects its fictitious code,
// which has a valid check character.
func (p *Province) CreateAuthority(
	protector keyfile.Protector,
	number int,
	id, name string,
) (*authority.Authority, error) {
	code, err := identifier.MakeUSCC("11", string(p.Code), fmt.Sprintf("%08d", number))
	if err != nil {
		return nil, err
	}

	return authority.Create(filepath.Join(p.Dir(), id), protector, p.Code, string(code), name, id)
}

// GrantAnchor adds an anchor to the draft of the trust list, for the authority in the subdirectory
// id.
func (p *Province) GrantAnchor(id string, grant province.AnchorGrant) (*list.Anchor, error) {
	request, err := os.ReadFile(filepath.Join(p.Dir(), id, authority.RequestFile))
	if err != nil {
		return nil, err
	}

	return p.TrustList.AddAnchor(request, grant, p.protector, p.now())
}

func (p *Province) signTrustList(lifetimeDays int) error {
	_, err := p.TrustList.Sign(p.ListKeyFile(0), p.protector, p.now(), lifetimeDays)
	return err
}

// PublishTrustList signs the draft of the trust list with the first list key and sends it to the
// province's cluster. token is an operator's.
func (p *Province) PublishTrustList(
	ctx context.Context,
	cluster *localnet.Cluster,
	token string,
	lifetimeDays int,
) error {
	if err := p.signTrustList(lifetimeDays); err != nil {
		return err
	}

	signedList, err := p.TrustList.ListToPublish()
	if err != nil {
		return err
	}

	if err := cluster.PublishListAs(ctx, token, signedList.Raw); err != nil {
		return err
	}

	return p.TrustList.MarkPublished()
}
