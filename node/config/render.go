package config

import (
	"reflect"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
)

// Render returns the file of the node or mirror. It omits defaults, and the shared settings of a node.
func (c *Config) Render() ([]byte, error) {
	return c.render(func(s setting) bool { return !s.shared || c.Mirror != nil })
}

func (c *Config) render(wanted func(setting) bool) ([]byte, error) {
	f := c.file()
	if m := f.Mirror; m != nil && slices.Equal(m.Upstreams, m.Home) {
		f.Mirror = new(*m)
		f.Mirror.Upstreams = nil
	}

	defaults := slices.Collect(settings(c.defaults()))
	var tree, pin yaml.MapSlice
	for i, s := range slices.Collect(settings(f)) {
		switch value := s.value.Interface(); {
		case !wanted(s) || s.value.IsZero() || reflect.DeepEqual(value, defaults[i].value.Interface()):
		case s.path == "nationalPin":
			pin = insert(nil, s.path, value)
		case s.path == "cluster.members":
			tree = insert(tree, s.path, oneLineEach(c.Cluster.Members))
		default:
			tree = insert(tree, s.path, value)
		}
	}

	if tree = append(tree, pin...); len(tree) == 0 {
		return nil, nil
	}

	return yaml.MarshalWithOptions(tree, yaml.IndentSequence(true))
}

// defaults returns what Load would fill in for c.
func (c *Config) defaults() *file {
	d := Config{Dir: c.Dir, Node: c.Node, Cluster: Cluster{Members: c.Cluster.Members, Listen: c.Cluster.Listen}}
	if c.Mirror != nil {
		d.Mirror = new(Mirror)
		d.Node = ""
	}

	d.DataDir = defaultDataDir(d.Dir)
	d.fill()
	if d.Mirror == nil {
		// the default of api.allow changes with the members
		d.Node = ""
		d.API.Allow = nil
	}

	d.Cluster = Cluster{}
	d.Mirror = nil
	return &file{Config: d}
}

// insert adds a value under a path with dots. The settings of a section come one after another.
func insert(tree yaml.MapSlice, path string, value any) yaml.MapSlice {
	key, rest, nested := strings.Cut(path, ".")
	if !nested {
		return append(tree, yaml.MapItem{Key: key, Value: value})
	}

	if len(tree) == 0 || tree[len(tree)-1].Key != key {
		tree = append(tree, yaml.MapItem{Key: key, Value: yaml.MapSlice{}})
	}

	last := &tree[len(tree)-1]
	last.Value = insert(last.Value.(yaml.MapSlice), rest, value)
	return tree
}

// oneLine is a Member in YAML's flow style.
type oneLine Member

// MarshalYAML implements yaml.BytesMarshaler.
func (m oneLine) MarshalYAML() ([]byte, error) {
	return yaml.MarshalWithOptions(Member(m), yaml.Flow(true))
}

func oneLineEach(members []Member) (all []oneLine) {
	for _, m := range members {
		all = append(all, oneLine(m))
	}

	return all
}
