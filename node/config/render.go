package config

import (
	"reflect"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
)

// Render returns the configuration file of the node or mirror. It omits defaults, and the shared
// settings of a node.
func (c *Config) Render() ([]byte, error) {
	return c.render(func(s setting) bool { return !s.isShared || c.Mirror != nil })
}

func (c *Config) render(include func(setting) bool) ([]byte, error) {
	f := c.toFile()
	if m := f.Mirror; m != nil && slices.Equal(m.Upstreams, m.Home) {
		f.Mirror = new(*m)
		f.Mirror.Upstreams = nil
	}

	defaults := slices.Collect(allSettings(c.defaultFile()))
	var tree, nationalPinItem yaml.MapSlice
	for i, s := range slices.Collect(allSettings(f)) {
		switch value := s.value.Interface(); {
		case !include(s) || s.value.IsZero() || reflect.DeepEqual(value, defaults[i].value.Interface()):
		case s.path == "nationalPin":
			nationalPinItem = insertAtPath(nil, s.path, value)
		case s.path == "cluster.members":
			tree = insertAtPath(tree, s.path, toFlowMembers(c.Cluster.Members))
		default:
			tree = insertAtPath(tree, s.path, value)
		}
	}

	if tree = append(tree, nationalPinItem...); len(tree) == 0 {
		return nil, nil
	}

	return yaml.MarshalWithOptions(tree, yaml.IndentSequence(true))
}

// defaultFile returns what Load would fill in for c.
func (c *Config) defaultFile() *configFile {
	cfg := Config{Dir: c.Dir, Node: c.Node, Cluster: Cluster{Members: c.Cluster.Members, Listen: c.Cluster.Listen}}
	if c.Mirror != nil {
		cfg.Mirror = new(Mirror)
		cfg.Node = ""
	}

	cfg.DataDir = defaultDataDir(cfg.Dir)
	cfg.fillDefaults()
	if cfg.Mirror == nil {
		// The default of api.allow changes with the members.
		cfg.Node = ""
		cfg.API.Allow = nil
	}

	cfg.Cluster = Cluster{}
	cfg.Mirror = nil
	return &configFile{Config: cfg}
}

// insertAtPath adds a value under a dotted path. The settings of a section must be inserted
// consecutively.
func insertAtPath(tree yaml.MapSlice, path string, value any) yaml.MapSlice {
	key, rest, nested := strings.Cut(path, ".")
	if !nested {
		return append(tree, yaml.MapItem{Key: key, Value: value})
	}

	if len(tree) == 0 || tree[len(tree)-1].Key != key {
		tree = append(tree, yaml.MapItem{Key: key, Value: yaml.MapSlice{}})
	}

	section := &tree[len(tree)-1]
	section.Value = insertAtPath(section.Value.(yaml.MapSlice), rest, value)
	return tree
}

// flowMember is a Member in YAML's flow style.
type flowMember Member

// MarshalYAML implements yaml.BytesMarshaler.
func (m flowMember) MarshalYAML() ([]byte, error) {
	return yaml.MarshalWithOptions(Member(m), yaml.Flow(true))
}

func toFlowMembers(members []Member) (result []flowMember) {
	for _, m := range members {
		result = append(result, flowMember(m))
	}

	return result
}
