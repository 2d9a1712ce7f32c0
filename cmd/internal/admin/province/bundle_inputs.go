package province

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// inputsDigest covers what a running machine can receive only in a bundle: its files as they are in
// the key directory, and its node.yaml. It leaves out the province settings, the national lists and the
// other members of the cluster, which the machine learns by itself. The secrets in contents must not
// have been converted yet.
//
// Nodes tell this digest to anybody. It does not help to guess a password among the files, because it
// also covers the encrypted keys.
func (p *Province) inputsDigest(contents *bundleContents, draft *settingsDraft) (trust.Digest, error) {
	cfg, err := p.buildConfig(contents.machine, draft)
	if err != nil {
		return trust.Digest{}, err
	}

	// The node's own entry stays, because the node listens on that address.
	isOtherNode := func(member config.Member) bool { return member.ID != contents.id }
	cfg.Cluster.Members = slices.DeleteFunc(cfg.Cluster.Members, isOtherNode)
	configText, err := cfg.Render()
	if err != nil {
		return trust.Digest{}, err
	}

	text := fmt.Appendf(nil, "hutong/v1/bundle-inputs %t %q\n", p.SignedConfiguration, configText)
	for _, name := range slices.Sorted(maps.Keys(contents.inputPathsByName)) {
		text = fmt.Appendf(text, "%q %x\n", name, contents.Files[name])
	}

	return sm3.Sum(text), nil
}

// An ExpectedBundle describes the bundle that the draft yields for a node or a mirror.
type ExpectedBundle struct {
	Name   string // such as node-1
	NodeID string // as the machine reports it
	Mirror bool
	// Inputs is the digest that the machine reports once it runs the bundle.
	Inputs trust.Digest
	// WrittenSerial is the serial of the bundle in the key directory if that bundle has these inputs,
	// and otherwise zero.
	WrittenSerial uint64
	// IsStale is set if the key directory has a bundle with other inputs. It is not set for a missing
	// bundle, which the operator may have moved to its machine.
	IsStale bool
}

// ExpectedBundles describes the bundles of all nodes and mirrors. It needs no key, and writes nothing.
// It fails if a bundle could not be made, for example because one of its files is missing.
func (p *Province) ExpectedBundles() (bundles []ExpectedBundle, _ error) {
	if p.NationalList == nil {
		return nil, ErrNoNationalList
	}

	draft, err := p.readSettingsFile()
	if err != nil {
		return nil, err
	}

	machines, err := p.machines()
	if err != nil {
		return nil, err
	}

	for _, m := range machines {
		contents, err := p.collectBundleContents(m, draft, map[string][]byte{})
		if err != nil {
			return nil, err
		}

		expected := ExpectedBundle{
			Name:    m.name,
			NodeID:  m.id,
			Mirror:  m.mirror != nil,
			Inputs:  contents.inputs,
			IsStale: contents.oldBundle != nil && contents.hasNewInputs(),
		}
		if !contents.hasNewInputs() {
			expected.WrittenSerial = contents.oldBundle.Serial
		}

		bundles = append(bundles, expected)
	}

	return bundles, nil
}
