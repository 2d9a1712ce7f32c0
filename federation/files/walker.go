package files

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A PartWalker lists the parts that manifests name. It remembers the children of the subtrees seen
// since the second most recent base, so it reads each subtree once. The zero value is ready to use.
// It is not safe for concurrent use.
type PartWalker struct {
	childrenByPart, prevChildrenByPart map[string][]statuslog.Node
	// storedChildren, if not nil, is asked for the children of a subtree before the source.
	storedChildren func(name string, n statuslog.Node) (children []statuslog.Node, ok bool)
}

// forget makes the next walk read a subtree again.
func (w *PartWalker) forget(name string) {
	delete(w.childrenByPart, name)
	delete(w.prevChildrenByPart, name)
}

// WalkParts calls visit for each document that manifest names and for each subtree with leaves that
// are new in manifest and not inline, children before parents. fetch returns the file from src.
// WalkParts stops at the first error.
func (w *PartWalker) WalkParts(
	ctx context.Context,
	src Source,
	manifest *mirrorfile.Manifest,
	visit func(name string, fetch func() ([]byte, error)) error,
) error {
	if manifest.IsBase || w.childrenByPart == nil {
		w.childrenByPart, w.prevChildrenByPart = map[string][]statuslog.Node{}, w.childrenByPart
	}

	var documentDigests mirrorfile.Digests
	if manifest.National != nil {
		documentDigests = slices.Concat(manifest.National.Lists, manifest.National.ConflictingLists)
	}

	for i := range manifest.Provinces {
		documentDigests = append(documentDigests, manifest.Provinces[i].DocumentDigests()...)
	}

	for _, digest := range documentDigests {
		name := mirrorfile.DocumentName(digest)
		if err := visit(name, func() ([]byte, error) { return src.Fetch(ctx, name) }); err != nil {
			return err
		}
	}

	for i := range manifest.Provinces {
		p := &manifest.Provinces[i]
		_, edge, err := p.ParseHead()
		if err != nil {
			return err
		}

		nameOf := func(n statuslog.Node) string { return mirrorfile.SubtreeName(p.Code, n) }
		walk := &subtreeWalk{w, src, nameOf, p.FirstNewLeaf + uint64(len(p.Leaves)), visit}
		if err := walk.visitSubtrees(ctx, edge); err != nil {
			return err
		}
	}

	return nil
}

// A subtreeWalk visits the subtrees of one log that have leaves at or after firstLeaf.
type subtreeWalk struct {
	*PartWalker
	src       Source
	nameOf    func(statuslog.Node) string
	firstLeaf uint64
	visit     func(name string, fetch func() ([]byte, error)) error
}

func (w *subtreeWalk) visitSubtrees(ctx context.Context, nodes []statuslog.Node) error {
	for _, n := range nodes {
		if subtreeEnd(n) <= w.firstLeaf {
			continue
		}

		name := w.nameOf(n)
		fetchFile := func() ([]byte, error) { return w.src.Fetch(ctx, name) }
		children, isKnown := w.childrenByPart[name]
		if !isKnown {
			children, isKnown = w.prevChildrenByPart[name]
		}

		if !isKnown && w.storedChildren != nil {
			children, isKnown = w.storedChildren(name, n)
		}

		if !isKnown {
			s, err := fetchAndParse(ctx, w.src, name, func(raw []byte) (*mirrorfile.Subtree, error) {
				fetchFile = func() ([]byte, error) { return raw, nil }
				return mirrorfile.ReadSubtree(n, raw)
			})
			if err != nil {
				return err
			}

			children = s.Children(n)
		}

		w.childrenByPart[name] = children
		if err := w.visitSubtrees(ctx, children); err != nil {
			return err
		}

		if err := w.visit(name, fetchFile); err != nil {
			return err
		}
	}

	return nil
}
