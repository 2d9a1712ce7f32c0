package bundle

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// sign signs the packed configuration, after checking that the same key has signed its source and the packed CA files.
func (n *Node) sign(source config.Source, o Options) error {
	if o.ConfigKey == nil && !signedfile.IsSigned(source.Text) {
		return nil
	}
	old, err := signedfile.Parse(source.Path, source.Text)
	if err != nil {
		return err
	}
	if o.ConfigKey == nil || !old.Key.Equal(o.ConfigKey.Public()) {
		return fmt.Errorf("packing %s needs the key that signed it", source.Path)
	}
	digests := map[string]trust.Digest{}
	for _, name := range n.Config.CAFiles() {
		digests[name] = sm3.Sum(n.Files[name])
	}
	statement := signedfile.Statement{Subject: old.Subject, Serial: max(o.Serial, old.Serial)}
	for _, name := range slices.Sorted(maps.Keys(digests)) {
		if !slices.ContainsFunc(old.Files, func(f signedfile.File) bool { return f.Digest == digests[name] }) {
			return trust.Refuse(trust.BadSignature, "%s was changed after it was signed", name)
		}
		statement.Files = append(statement.Files, signedfile.File{Path: name, Digest: digests[name]})
	}
	n.Files[configFile], err = signedfile.Sign(n.Files[configFile], statement, o.ConfigKey)
	return err
}
