package config

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// SetMembers replaces cluster.members in the file at path. Like the other setters, it preserves all other settings and comments.
func SetMembers(path string, members []Member) error {
	return change(path, func(whole *ast.File) error {
		text, err := yaml.Marshal(members)
		if err != nil {
			return err
		}
		place, err := yaml.PathString("$.cluster.members")
		if err != nil {
			return err
		}
		return place.ReplaceWithReader(whole, bytes.NewReader(text))
	})
}

// SetAllowed replaces api.allow in the file at path.
func SetAllowed(path string, ranges []string) error {
	return change(path, func(whole *ast.File) error { return set(whole, "api", "allow", ranges) })
}

// SetIdentity replaces federation.identity in the file at path.
func SetIdentity(path, file string) error {
	return change(path, func(whole *ast.File) error { return set(whole, "federation", "identity", file) })
}

// SetEncryptionKeys replaces keys.encryption in the file at path.
func SetEncryptionKeys(path string, files []string) error {
	return change(path, func(whole *ast.File) error { return set(whole, "keys", "encryption", files) })
}

// SetStorageKeys replaces keys.storage in the file at path.
func SetStorageKeys(path string, files []string) error {
	return change(path, func(whole *ast.File) error { return set(whole, "keys", "storage", files) })
}

// SetSecrets replaces keys.secret and keys.earlierSecrets in the file at path.
func SetSecrets(path, secret string, earlier []string) error {
	return Replace(path, "keys", map[string]any{"secret": secret, "earlierSecrets": earlier})
}

// Replace replaces keys of a section in the file at path, all at once. A nil value removes the key.
func Replace(path, section string, values map[string]any) error {
	return change(path, func(whole *ast.File) error {
		place, err := yaml.PathString("$." + section)
		if err != nil {
			return err
		}
		node, err := place.FilterFile(whole)
		mapping, ok := node.(*ast.MappingNode)
		if !ok {
			return cmp.Or(err, yaml.ErrNotFoundNode)
		}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			mapping.Values = slices.DeleteFunc(mapping.Values, func(v *ast.MappingValueNode) bool { return v.Key.GetToken().Value == key })
			if values[key] != nil {
				err = cmp.Or(err, set(whole, section, key, values[key]))
			}
		}
		return err
	})
}

// Listening lists the host:port addresses that a node listens on.
type Listening struct{ Cluster, Federation, API string }

// SetListening sets the listen addresses in the file at path. It skips empty ones.
func SetListening(path string, l Listening) error {
	return change(path, func(whole *ast.File) error {
		for section, address := range map[string]string{"cluster": l.Cluster, "federation": l.Federation, "api": l.API} {
			if address == "" {
				continue
			}
			if err := set(whole, section, "listen", address); err != nil {
				return err
			}
		}
		return nil
	})
}

// set sets a key in a section, and adds the section if it is missing.
func set(whole *ast.File, section, key string, value any) error {
	err := merge(whole, "$."+section, map[string]any{key: value})
	if yaml.IsNotFoundNodeError(err) {
		err = merge(whole, "$", map[string]any{section: map[string]any{key: value}})
	}
	return err
}

func merge(whole *ast.File, at string, values map[string]any) error {
	text, err := yaml.Marshal(values)
	if err != nil {
		return err
	}
	place, err := yaml.PathString(at)
	if err != nil {
		return err
	}
	return place.MergeFromReader(whole, bytes.NewReader(text))
}

func change(path string, do func(whole *ast.File) error) error {
	whole, err := parser.ParseFile(path, parser.ParseComments)
	if err != nil {
		return err
	}
	if err := do(whole); err != nil {
		return fmt.Errorf("changing %s: %w", path, err)
	}
	keepPinLast(whole)
	return Write(path, []byte(whole.String()))
}

// keepPinLast moves nationalPin behind a new section. A file that is cut short then lacks it, and is refused.
func keepPinLast(whole *ast.File) {
	for _, doc := range whole.Docs {
		top, ok := doc.Body.(*ast.MappingNode)
		if !ok {
			continue
		}
		if i := slices.IndexFunc(top.Values, func(v *ast.MappingValueNode) bool { return v.Key.GetToken().Value == "nationalPin" }); i >= 0 {
			pin := top.Values[i]
			top.Values = append(slices.Delete(top.Values, i, i+1), pin)
		}
	}
}
