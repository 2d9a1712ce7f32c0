// Package mirrorfile implements the files from which a mirror, a read-only verifier outside the
// clusters, follows the signed data. As plain files they can be served by any web server or carried
// across an air gap.
//
// A base describes all data at one time, and a delta describes the changes since the previous base
// or delta. Both name their parts, such as lists and runs of log leaves, which are immutable files.
// A pointer, the only file that changes, names the newest base.
//
// The files have no signature of their own. This package only tells whether a file is intact. The
// reader must still verify every document in it as if it came from an untrusted peer.
// docs/formats/files.md specifies the format.
package mirrorfile

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Series identifies one sequence of bases and deltas. A publisher picks a random one each time it
// starts.
type Series [16]byte

// String returns the series in hexadecimal.
func (s Series) String() string { return hex.EncodeToString(s[:]) }

// A Kind is a type of file.
type Kind uint8

// The kinds of file. Only the pointer ever changes. Documents and subtrees are called parts.
const (
	KindPointer Kind = iota + 1
	KindBase
	KindDelta
	KindDocument
	KindSubtree
	KindPatch // a shorter way to a trust list, which no manifest names and no directory holds
)

// PointerName is the name of the pointer.
const PointerName = "latest"

// maxPatchBytes is the same limit as for a patch between provinces.
const maxPatchBytes = 32 << 20

// A FileName is a parsed file name. Only the fields that apply to its kind are set.
type FileName struct {
	Kind Kind

	Series Series // of a base or a delta
	Number uint64

	Digest trust.Digest // SM3 of a document, or of the payload that a patch yields
	Base   trust.Digest // SM3 of the payload to which a patch applies; zero for none

	Province trust.Province // of a subtree or a patch
	Node     statuslog.Node
}

// BaseName returns the name of the base that has the state after delta n.
func BaseName(s Series, n uint64) string { return fmt.Sprintf("%s-%d.base", s, n) }

// DeltaName returns the name of delta n.
func DeltaName(s Series, n uint64) string { return fmt.Sprintf("%s-%d.delta", s, n) }

// DocumentName returns the name of the document with the given SM3 digest.
func DocumentName(d trust.Digest) string { return d.String() + ".doc" }

// SubtreeName returns the name of a subtree of a province's status log.
func SubtreeName(province trust.Province, node statuslog.Node) string {
	return fmt.Sprintf("%s-%d-%d-%s.log", province, node.Level, node.Index, node.Hash)
}

// PatchName returns the name of the patch between two trust lists of a province, given the digests
// of their payloads. If base is zero, the patch contains the whole list.
func PatchName(province trust.Province, base, target trust.Digest) string {
	return fmt.Sprintf("%s-%x-%x.patch", province, base[:], target[:])
}

// String returns the file name.
func (n FileName) String() string {
	switch n.Kind {
	case KindBase:
		return BaseName(n.Series, n.Number)
	case KindDelta:
		return DeltaName(n.Series, n.Number)
	case KindDocument:
		return DocumentName(n.Digest)
	case KindSubtree:
		return SubtreeName(n.Province, n.Node)
	case KindPatch:
		return PatchName(n.Province, n.Base, n.Digest)
	default:
		return PointerName
	}
}

// MaxBytes returns the maximum size of the file in bytes.
func (n FileName) MaxBytes() int {
	switch n.Kind {
	case KindBase, KindDelta:
		return MaxManifestBytes
	case KindDocument:
		return MaxDocumentBytes + 1<<16 // gzip adds a little to data that it cannot compress
	case KindSubtree:
		return MaxSubtreeLeafBytes + 1<<16
	case KindPatch:
		return maxPatchBytes
	default:
		return maxPointerBytes
	}
}

// ParseName parses a file name. Each file has exactly one valid name, which contains no slash and
// is safe as a path. Refusal: Malformed.
func ParseName(name string) (FileName, error) {
	stem, extension, _ := strings.Cut(name, ".")
	fields := strings.SplitN(stem, "-", 5)
	parseNumber := func(i int) uint64 {
		v, _ := strconv.ParseUint(fields[i], 10, 53)
		return v
	}

	parsedName := FileName{Kind: KindPointer}
	switch { // if a field does not parse, the round-trip check below fails
	case len(fields) == 2 && (extension == "base" || extension == "delta"):
		parsedName.Kind = KindDelta
		parsedName.Number = parseNumber(1)
		if extension == "base" {
			parsedName.Kind = KindBase
		}

		series, _ := hex.DecodeString(fields[0])
		copy(parsedName.Series[:], series)
	case len(fields) == 1 && extension == "doc":
		parsedName.Kind = KindDocument
		parsedName.Digest, _ = trust.ParseDigest(stem)
	case len(fields) == 3 && extension == "patch" && trust.Province(fields[0]).Valid():
		parsedName.Kind = KindPatch
		parsedName.Province = trust.Province(fields[0])
		parsedName.Base, _ = trust.ParseDigest(fields[1])
		parsedName.Digest, _ = trust.ParseDigest(fields[2])
	case len(fields) == 4 && extension == "log":
		level := min(parseNumber(1), statuslog.MaxLevel)
		parsedName.Node = statuslog.Node{Level: uint(level), Index: min(parseNumber(2), statuslog.MaxNumber>>level)}
		parsedName.Node.Hash, _ = trust.ParseDigest(fields[3])
		if province, err := trust.ParseProvince(fields[0]); err == nil {
			parsedName.Kind = KindSubtree
			parsedName.Province = province
		}
	}

	if parsedName.String() != name {
		return FileName{}, trust.Refuse(trust.Malformed, "invalid file name %.40q", name)
	}

	return parsedName, nil
}

// CheckFile returns nil if raw is an intact file of this name. Refusals: TooLarge, Malformed,
// DigestMismatch.
func CheckFile(name string, raw []byte) error {
	n, err := ParseName(name)
	if err != nil {
		return err
	}

	switch n.Kind {
	case KindBase, KindDelta:
		_, err = ReadNamedManifest(name, raw)
	case KindDocument:
		_, err = ReadDocument(n.Digest, raw)
	case KindSubtree:
		_, err = ReadSubtree(n.Node, raw)
	case KindPatch:
		err = trust.Refuse(trust.Malformed, "a patch cannot be checked without its base")
	default:
		_, err = ReadPointer(raw)
	}

	return err
}
