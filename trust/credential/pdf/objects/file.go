package objects

import (
	"bytes"

	"github.com/hutong-project/hutong/trust/budget"
)

// A File is the newest revision of a PDF file. It is not safe for concurrent use.
type File struct {
	data         []byte
	headerOffset int // the file's own offsets are relative to this
	budget       *budget.Budget

	trailer        Dict
	encrypted      bool
	xrefEntries    map[int]xrefEntry // by object number; the newest entry wins
	sectionOffsets map[int]bool      // the offsets in the chain of cross-reference sections, as written

	objectCache   map[int]cachedObject  // by object number
	objectStreams map[int]*objectStream // by object number
	loadDepth     int                   // the number of objects currently being read

	entryCount, valueCount, decodedBytes int // totals that count towards the limits
}

type cachedObject struct {
	object Object
	err    error
}

// headerWindow is how many bytes viewers tolerate before the header.
const headerWindow = 1024

// Open reads the cross-references that the last "startxref" in data leads to. Any bytes may follow
// that revision; see EndsRevision. The File keeps data, which must not change, and charges b now
// and in every later call. To read an earlier revision, open a prefix.
func Open(data []byte, b *budget.Budget) (*File, error) {
	f := &File{
		data:           data,
		headerOffset:   bytes.Index(data[:min(len(data), headerWindow)], []byte("%PDF-")),
		budget:         b,
		xrefEntries:    map[int]xrefEntry{},
		sectionOffsets: map[int]bool{},
		objectCache:    map[int]cachedObject{},
		objectStreams:  map[int]*objectStream{},
	}
	if f.headerOffset < 0 {
		return nil, malformedError("the file has no PDF header")
	}

	keywordOffset := bytes.LastIndex(data, []byte(startxref))
	if err := b.Charge(len(data)-keywordOffset, budget.CostPerByte); err != nil {
		return nil, err
	}

	if keywordOffset < 0 {
		return nil, malformedError("the PDF has no startxref; it may be truncated")
	}

	var xrefOffset int
	err := f.scan(data, keywordOffset+len(startxref), func(s *scanner) (err error) {
		xrefOffset, err = s.readUnsigned()
		return err
	})
	if err != nil {
		return nil, err
	}

	if err := f.readXrefSections(xrefOffset); err != nil {
		return nil, err
	}

	return f, nil
}

// Trailer returns the newest trailer, or the dictionary of the newest cross-reference stream. Its
// /Root is the catalog.
func (f *File) Trailer() Dict { return f.trailer }

// IsEncrypted reports whether a trailer has an /Encrypt entry. The file's strings are then
// ciphertext, except for the /Contents of a signature (7.6.2), and its object streams cannot be
// read.
func (f *File) IsEncrypted() bool { return f.encrypted }

// Resolve follows o if it is a reference, and returns any other object unchanged. A reference to a
// free or unlisted object resolves to nil (7.3.10). A reference to a corrupt object is an error,
// but other objects remain readable. Each call is charged, so the budget stops a walk that resolves
// at every step, even in a cycle.
func (f *File) Resolve(o Object) (Object, error) {
	for range MaxDepth {
		if err := f.budget.Charge(1, lookupCost); err != nil {
			return nil, err
		}

		ref, ok := o.(Ref)
		if !ok {
			return o, nil
		}

		var err error
		if o, err = f.loadObject(ref); err != nil {
			return nil, err
		}
	}

	return nil, malformedError("references in the PDF form a cycle")
}

// lookupCost is the cost of one lookup or one cross-reference entry.
const lookupCost = budget.CostPerElement / 4

func (f *File) loadObject(ref Ref) (Object, error) {
	xref := f.xrefEntries[ref.Number]
	if xref.kind == entryFree || xref.generation != ref.Generation {
		return nil, nil
	}

	if cached, ok := f.objectCache[ref.Number]; ok {
		return cached.object, cached.err
	}

	// An object stream's length or filter may be another object, which may claim to be in that stream.
	if f.loadDepth >= MaxDepth {
		return nil, malformedError("object streams of the PDF depend on each other")
	}

	f.loadDepth++
	defer func() { f.loadDepth-- }()

	var loaded cachedObject
	if xref.kind == entryCompressed {
		loaded.object, loaded.err = f.readFromObjectStream(xref.location, ref.Number)
	} else {
		loaded.err = f.scanAt(xref.location, func(s *scanner) (err error) {
			var actualRef Ref
			if actualRef, loaded.object, err = s.readIndirectObject(); err != nil {
				return err
			}

			if actualRef != ref {
				return malformedError("object %d of the PDF is not at offset %d", ref.Number, xref.location)
			}

			return nil
		})
	}

	f.objectCache[ref.Number] = loaded
	return loaded.object, loaded.err
}

// scanAt is like scan, but starts at an offset that is written in the file.
func (f *File) scanAt(offset int, read func(*scanner) error) error {
	if offset >= len(f.data)-f.headerOffset {
		return malformedError("offset %d is beyond the end of the PDF", offset)
	}

	return f.scan(f.data, f.headerOffset+offset, read)
}

// scan calls read with a scanner at data[start:]. It charges for the scanned bytes even if read
// fails, because objects may overlap.
func (f *File) scan(data []byte, start int, read func(*scanner) error) error {
	s := scanner{file: f, data: data, pos: start}
	err := read(&s)
	if budgetErr := f.budget.Charge(max(s.pos, s.maxPeekPos)-start, budget.CostPerByte); budgetErr != nil {
		return budgetErr
	}

	return err
}
