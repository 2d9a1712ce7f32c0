package objects

import (
	"bytes"

	"github.com/hutong-project/hutong/trust/budget"
)

// A File is the newest revision of a PDF file. It is not safe for concurrent use.
type File struct {
	data   []byte
	base   int // offset of the header, from which the file's own offsets count
	budget *budget.Budget

	trailer   Dict
	encrypted bool
	entries   map[int]entry // by object number; the newest entry wins
	sections  map[int]bool  // the offsets in the chain of cross-reference sections, as written

	read       map[int]result     // by object number
	containers map[int]*container // object streams, by object number
	depth      int                // objects that are being read

	entryCount, valueCount, decodedCount int // towards the limits
}

type result struct {
	object Object
	err    error
}

// headerWithin is how many bytes viewers tolerate before the header.
const headerWithin = 1024

// Open reads the cross-references that the last "startxref" in data leads to. Any bytes may follow
// that revision; see EndsRevision. The File keeps data, which must not change, and charges b now
// and in every later call. To read an earlier revision, open a prefix.
func Open(data []byte, b *budget.Budget) (*File, error) {
	f := &File{
		data:       data,
		base:       bytes.Index(data[:min(len(data), headerWithin)], []byte("%PDF-")),
		budget:     b,
		entries:    map[int]entry{},
		sections:   map[int]bool{},
		read:       map[int]result{},
		containers: map[int]*container{},
	}
	if f.base < 0 {
		return nil, malformed("the file has no PDF header")
	}

	at := bytes.LastIndex(data, []byte(startxref))
	if err := b.Charge(len(data)-at, budget.Byte); err != nil {
		return nil, err
	}

	if at < 0 {
		return nil, malformed("the PDF has no startxref; it may be cut short")
	}

	var first int
	err := f.scan(data, at+len(startxref), func(s *scanner) (err error) {
		first, err = s.count()
		return err
	})
	if err != nil {
		return nil, err
	}

	if err := f.readSections(first); err != nil {
		return nil, err
	}

	return f, nil
}

// Trailer returns the newest trailer, or the dictionary of the newest cross-reference stream. Its
// /Root is the catalog.
func (f *File) Trailer() Dict { return f.trailer }

// Encrypted reports whether a trailer has an /Encrypt entry. The file's strings are then ciphertext,
// except for the /Contents of a signature (7.6.2), and its object streams cannot be read.
func (f *File) Encrypted() bool { return f.encrypted }

// Resolve follows o if it is a reference, and returns any other object as it is. A reference to a
// free or unlisted object gives nil (7.3.10); one to a damaged object gives an error and leaves the
// others readable. Each call is charged, so a walk that resolves at every step ends with the budget
// even in a circle.
func (f *File) Resolve(o Object) (Object, error) {
	for range MaxDepth {
		if err := f.budget.Charge(1, step); err != nil {
			return nil, err
		}

		ref, ok := o.(Ref)
		if !ok {
			return o, nil
		}

		var err error
		if o, err = f.object(ref); err != nil {
			return nil, err
		}
	}

	return nil, malformed("references of the PDF form a circle")
}

// step is the price of one look-up or one cross-reference entry.
const step = budget.Element / 4

func (f *File) object(ref Ref) (Object, error) {
	e := f.entries[ref.Number]
	if e.kind == free || e.generation != ref.Generation {
		return nil, nil
	}

	if r, ok := f.read[ref.Number]; ok {
		return r.object, r.err
	}

	// An object stream's length or filter may be another object, which may claim to be in that stream.
	if f.depth >= MaxDepth {
		return nil, malformed("object streams of the PDF depend on each other")
	}

	f.depth++
	defer func() { f.depth-- }()

	var r result
	if e.kind == compressed {
		r.object, r.err = f.contained(e.at, ref.Number)
	} else {
		r.err = f.scanAt(e.at, func(s *scanner) (err error) {
			var found Ref
			if found, r.object, err = s.indirect(); err == nil && found != ref {
				return malformed("object %d of the PDF is not at offset %d", ref.Number, e.at)
			}

			return err
		})
	}

	f.read[ref.Number] = r
	return r.object, r.err
}

// scanAt is scan from an offset that the file names.
func (f *File) scanAt(offset int, read func(*scanner) error) error {
	if offset >= len(f.data)-f.base {
		return malformed("offset %d is beyond the end of the PDF", offset)
	}

	return f.scan(f.data, f.base+offset, read)
}

// scan calls read with a scanner at data[from:], and charges the bytes that it passed even if it
// fails: objects may overlap.
func (f *File) scan(data []byte, from int, read func(*scanner) error) error {
	s := scanner{file: f, data: data, at: from}
	err := read(&s)
	if spent := f.budget.Charge(max(s.at, s.peeked)-from, budget.Byte); spent != nil {
		return spent
	}

	return err
}
