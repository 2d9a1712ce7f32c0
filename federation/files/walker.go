package files

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Walker lists the parts that manifests name. It remembers the children of the subtrees since the
// base before the last, so it reads each subtree once. The zero value is ready to use. It is not
// safe for concurrent use.
type Walker struct {
	children, earlier map[string][]statuslog.Node
	// stored, if not nil, is asked for the children of a subtree before the source.
	stored func(name string, n statuslog.Node) (children []statuslog.Node, ok bool)
}

// forget makes the next walk read a subtree again.
func (w *Walker) forget(name string) {
	delete(w.children, name)
	delete(w.earlier, name)
}

// EachPart calls visit for each document that m names and for each subtree with leaves that are new
// in m and not inline, children before parents. fetch returns the file from src. EachPart stops at
// the first error.
func (w *Walker) EachPart(
	ctx context.Context,
	src Source,
	m *delta.Manifest,
	visit func(name string, fetch func() ([]byte, error)) error,
) error {
	if m.IsBase || w.children == nil {
		w.children, w.earlier = map[string][]statuslog.Node{}, w.children
	}

	var documents delta.Digests
	if m.National != nil {
		documents = slices.Concat(m.National.Lists, m.National.ConflictingLists)
	}

	for i := range m.Provinces {
		documents = append(documents, m.Provinces[i].Documents()...)
	}

	for _, digest := range documents {
		name := delta.DocumentName(digest)
		if err := visit(name, func() ([]byte, error) { return src.Fetch(ctx, name) }); err != nil {
			return err
		}
	}

	for i := range m.Provinces {
		p := &m.Provinces[i]
		_, edge, err := p.ParseHead()
		if err != nil {
			return err
		}

		nameOf := func(n statuslog.Node) string { return delta.SubtreeName(p.Code, n) }
		if err := (&walk{w, src, nameOf, p.FirstNewLeaf + uint64(len(p.Leaves)), visit}).each(ctx, edge); err != nil {
			return err
		}
	}

	return nil
}

// A walk visits the subtrees of one log that have leaves from an index on.
type walk struct {
	*Walker
	src    Source
	nameOf func(statuslog.Node) string
	from   uint64
	visit  func(name string, fetch func() ([]byte, error)) error
}

func (w *walk) each(ctx context.Context, nodes []statuslog.Node) error {
	for _, n := range nodes {
		if end(n) <= w.from {
			continue
		}

		name := w.nameOf(n)
		file := func() ([]byte, error) { return w.src.Fetch(ctx, name) }
		children, known := w.children[name]
		if !known {
			children, known = w.earlier[name]
		}

		if !known && w.stored != nil {
			children, known = w.stored(name, n)
		}

		if !known {
			s, err := fetch(ctx, w.src, name, func(raw []byte) (*delta.Subtree, error) {
				file = func() ([]byte, error) { return raw, nil }
				return delta.ReadSubtree(n, raw)
			})
			if err != nil {
				return err
			}

			children = s.Children(n)
		}

		w.children[name] = children
		if err := w.each(ctx, children); err != nil {
			return err
		}

		if err := w.visit(name, file); err != nil {
			return err
		}
	}

	return nil
}
