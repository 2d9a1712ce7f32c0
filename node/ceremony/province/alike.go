package province

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/config"
)

// makeAlike gives the configuration of a new node what those of all others say and what the nodes of a cluster need alike: who may ask, where status
// lists are, whether records of use are kept, and the key without which no peer answers.
func (p *Province) makeAlike(c *config.Config) error {
	others, err := p.written()
	if err != nil || len(others) == 0 {
		return err
	}
	for _, own := range others[0].API.Allow {
		everywhere := !slices.ContainsFunc(others[1:], func(o *config.Config) bool { return !slices.Contains(o.API.Allow, own) })
		if everywhere && !slices.Contains(c.API.Allow, own) {
			c.API.Allow = append(c.API.Allow, own)
		}
	}
	adopt(c, others, func(c *config.Config) *string { return &c.API.StatusLists })
	adopt(c, others, func(c *config.Config) *string { return &c.Keys.StatusLists })
	adopt(c, others, func(c *config.Config) *config.StatusLists { return &c.StatusLists })
	adopt(c, others, func(c *config.Config) *string { return &c.Federation.NetworkKey })
	adopt(c, others, func(c *config.Config) *bool { return &c.Records.Off })
	return nil
}

// adopt gives c the setting that all others have; where they differ, c keeps its own.
func adopt[T any](c *config.Config, others []*config.Config, setting func(*config.Config) *T) {
	first := setting(others[0])
	for _, o := range others[1:] {
		if !reflect.DeepEqual(setting(o), first) {
			return
		}
	}
	*setting(c) = *first
}

// written returns the configurations that are there of nodes of the cluster, with paths as they stand in them.
func (p *Province) written() (all []*config.Config, err error) {
	for _, path := range p.inUse() {
		text, err := keydir.Read(path)
		if err != nil {
			return nil, err
		}
		c, err := config.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", path, err)
		}
		all = append(all, c)
	}
	return all, nil
}

// inUse returns the files of the configurations that are there of nodes of the cluster.
func (p *Province) inUse() (files []string) {
	for i, n := range p.State.Nodes {
		if path := filepath.Join(p.dir, yamlFile(i)); !n.Gone && keydir.Exists(path) {
			files = append(files, path)
		}
	}
	return files
}

// SetStatusLists writes into the configurations of all nodes where everybody reaches the status lists that the province publishes, and from which
// ranges beside the public addresses it fetches those of its issuers. What is empty stays. It returns the files.
func (p *Province) SetStatusLists(published string, from []string) (changed []string, err error) {
	if published == "" && len(from) == 0 {
		return nil, nil
	}
	for _, path := range p.inUse() {
		if err := config.SetStatusLists(path, published, from); err != nil {
			return changed, err
		}
		changed = append(changed, path)
	}
	return changed, nil
}
