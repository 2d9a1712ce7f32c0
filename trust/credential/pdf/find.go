package pdf

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/pdf/objects"
)

// A signature is a signature dictionary whose range frames its value.
type signature struct {
	span
	value  []byte         // /Contents, with its padding
	stated trust.Time     // /M; 0 if absent, unreadable or encrypted
	fields objects.Object // /HutongCopy as written, or nil
}

// A walk visits the form fields and page annotations of one revision.
type walk struct {
	f    *objects.File
	size int
	seen map[visit]bool

	framed   []signature
	unframed int   // signatures whose range does not leave out exactly their value, or does not end with a revision
	damage   error // the first object that could not be read; the walk goes on without it
	fault    error // why the file must not be judged
}

// A visit is an object in a role. A widget is both a field and an annotation.
type visit struct {
	objects.Ref
	role objects.Name
}

// find walks the newest revision of file. The caller must check b.
func find(file []byte, b *budget.Budget) *walk {
	w := &walk{size: len(file), seen: map[visit]bool{}}
	if w.f, w.damage = objects.Open(file, b); w.damage != nil {
		return w
	}

	catalog := as[objects.Dict](w, w.f.Trailer().Get("Root"))
	if catalog.Len() == 0 && w.damage == nil {
		w.damage = trust.Refuse(trust.Malformed, "the PDF has no catalog")
	}

	w.tree(as[objects.Dict](w, catalog.Get("AcroForm")).Get("Fields"), "Fields", field{}, 0)
	w.tree(objects.Array{catalog.Get("Pages")}, "Pages", field{}, 0)
	return w
}

// as returns o as a T, or the zero T.
func as[T int64 | objects.Name | objects.String | objects.Array | objects.Dict](w *walk, o objects.Object) T {
	v, err := objects.As[T](w.f, o)
	if w.damage == nil {
		w.damage = err
	}

	return v
}

// first reports whether the walk meets o in this role for the first time. It ends circles.
func (w *walk) first(o objects.Object, role objects.Name) bool {
	ref, indirect := o.(objects.Ref)
	if !indirect {
		return o != nil
	}

	again := w.seen[visit{ref, role}]
	w.seen[visit{ref, role}] = true
	return !again
}

// A field has the entries that a field or widget inherits (ISO 32000-2, 12.7.4.1).
type field struct{ kind, value objects.Object }

func (f field) below(d objects.Dict) field {
	if kind := d.Get("FT"); kind != nil {
		f.kind = kind
	}

	if value := d.Get("V"); value != nil {
		f.value = value
	}

	return f
}

// tree visits an array of fields, pages or annotations, and all below them.
func (w *walk) tree(nodes objects.Object, role objects.Name, above field, depth int) {
	if depth > objects.MaxDepth {
		if w.damage == nil {
			w.damage = trust.Refuse(trust.Malformed, "the pages or fields of the PDF are nested too deeply")
		}

		return
	}

	if !w.first(nodes, role+"[]") {
		return
	}

	for _, o := range as[objects.Array](w, nodes) {
		if !w.first(o, role) {
			continue
		}

		switch node := as[objects.Dict](w, o); role {
		case "Pages":
			w.tree(node.Get("Annots"), "Annots", field{}, depth)
			w.tree(node.Get("Kids"), role, field{}, depth+1)
		case "Annots":
			w.field(field{}.below(as[objects.Dict](w, node.Get("Parent"))).below(node))
		default:
			w.field(above.below(node))
			w.tree(node.Get("Kids"), role, above.below(node), depth+1)
		}
	}
}

// field notes the signature of a field, if it has one. Filter and SubFilter say nothing about the
// value, so they are not read.
func (w *walk) field(f field) {
	if as[objects.Name](w, f.kind) != "Sig" || !w.first(f.value, "V") {
		return
	}

	d := as[objects.Dict](w, f.value)
	if (d.Get("ByteRange") == nil && d.Get("Contents") == nil) || as[objects.Name](w, d.Get("Type")) == "DocTimeStamp" {
		return // a field that waits for its signature, or a third party's time stamp
	}

	if d.HasRepeatedKey() {
		w.fault = trust.Refuse(trust.Malformed, "a signature dictionary of the PDF repeats a key")
	}

	var numbers [4]int64
	if written := as[objects.Array](w, d.Get("ByteRange")); len(written) == len(numbers) {
		for i, n := range written {
			numbers[i] = as[int64](w, n)
		}
	}

	s, ok := spanOf(numbers)
	value := as[objects.String](w, d.Get("Contents"))
	switch {
	case !ok ||
		!value.Hex ||
		s.from != value.Start ||
		s.to != value.End ||
		(s.end != w.size && !w.f.EndsRevision(s.end)):
		w.unframed++
	case w.has(s):
	case len(w.framed) == maxRanges:
		w.fault = errTooManyRanges
	case w.encrypted(): // its date and its fields are ciphertext
		w.framed = append(w.framed, signature{span: s, value: value.Value})
	default:
		w.framed = append(w.framed, signature{
			s,
			value.Value,
			parseDate(as[objects.String](w, d.Get("M")).Value),
			d.Get(CopyName),
		})
	}
}

func (w *walk) encrypted() bool { return w.f != nil && w.f.Encrypted() }

func (w *walk) has(s span) bool {
	return slices.ContainsFunc(w.framed, func(found signature) bool { return found.span == s })
}
