package filestest

import (
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The file of a subtree has leaves only up to this level and size.
const (
	maxRunLevel = 10
	maxRunBytes = 1 << 20
)

// A Province is signed data that no registry has checked.
type Province struct {
	National *national.Document
	Head     *head.Document
	List     []byte   // the envelope that Head pins
	Leaves   [][]byte // the whole log
}

// A Base holds the files of a base and its parts.
type Base struct {
	Manifest mirrorfile.Manifest
	parts    map[string][]byte
}

// NewBase returns a base with one province. Its number is the sequence of the head.
func NewBase(province Province) *Base {
	b := &Base{parts: map[string][]byte{}}
	entry := mirrorfile.Province{
		Code:      province.Head.Province,
		Head:      province.Head.MarshalCompact(),
		TrustList: b.addDocument(province.List),
	}
	for _, n := range mirrorfile.EdgeOf(uint64(len(province.Leaves))) {
		entry.Edge = append(entry.Edge, b.addSubtree(province, n))
	}

	b.Manifest = mirrorfile.Manifest{
		Version:   mirrorfile.FormatVersion,
		Number:    province.Head.Sequence,
		IsBase:    true,
		WrittenAt: province.Head.Issued,
		Provinces: []mirrorfile.Province{entry},
		National: &mirrorfile.NationalChain{
			FirstSequence:  province.National.Sequence,
			Lists:          mirrorfile.Digests{b.addDocument(province.National.Raw)},
			PayloadDigests: mirrorfile.Digests{province.National.Digest},
		},
	}
	return b
}

func (b *Base) addDocument(raw []byte) trust.Digest {
	digest := sm3.Sum(raw)
	b.parts[mirrorfile.DocumentName(digest)] = mirrorfile.MarshalDocument(raw)
	return digest
}

func (b *Base) addSubtree(province Province, n statuslog.Node) trust.Digest {
	var file mirrorfile.Subtree
	run := mirrorfile.Leaves(province.Leaves[n.Start() : n.Start()+1<<n.Level])
	if n.Level == 0 || (n.Level <= maxRunLevel && run.TotalBytes() <= maxRunBytes) {
		file.Leaves = run
	} else {
		for half := range uint64(2) {
			file.Roots = append(file.Roots, b.addSubtree(province, statuslog.Node{
				Level: n.Level - 1,
				Index: 2*n.Index + half,
			}))
		}
	}

	n.Hash = file.RootAt(n, n.Level, n.Index)
	b.parts[mirrorfile.SubtreeName(province.Head.Province, n)] = file.Marshal()
	return n.Hash
}

// Size returns the total size of all parts in bytes.
func (b *Base) Size() (n int) {
	for _, raw := range b.parts {
		n += len(raw)
	}

	return n
}

// Write writes the parts and then the base into a directory, which it creates if necessary.
func (b *Base) Write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	for name, raw := range b.parts {
		if err := os.WriteFile(filepath.Join(dir, name), raw, 0o644); err != nil {
			return err
		}
	}

	return os.WriteFile(filepath.Join(dir, b.Manifest.FileName()), b.Manifest.Marshal(), 0o644)
}
