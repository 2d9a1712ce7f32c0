package objects

// An xrefEntry says where an object is (7.5.8.3). The zero entry is free.
type xrefEntry struct {
	kind       int
	location   int // the offset of an uncompressed object, or the number of a compressed object's stream
	generation int
}

// The kinds of entries, numbered as in cross-reference streams.
const (
	entryFree = iota
	entryUncompressed
	entryCompressed
)

// readXrefSections follows /Prev from the newest section. A linearized file needs nothing more: its
// first section names its last.
func (f *File) readXrefSections(offset int) error {
	for {
		if f.sectionOffsets[offset] {
			return malformedError("the cross-references of the PDF form a cycle")
		}

		if len(f.sectionOffsets) == MaxXrefSections {
			return tooManyError("cross-reference sections", MaxXrefSections)
		}

		f.sectionOffsets[offset] = true
		var trailer Dict
		err := f.scanAt(offset, func(s *scanner) (err error) {
			if s.accept("xref") {
				trailer, err = f.readXrefTable(s)
			} else {
				trailer, err = f.readXrefStream(s)
			}

			return err
		})
		if err != nil {
			return err
		}

		if len(f.sectionOffsets) == 1 {
			f.trailer = trailer
		}

		f.encrypted = f.encrypted || trailer.Get("Encrypt") != nil
		prev := trailer.Get("Prev")
		if prev == nil || prev == Object(int64(0)) { // some writers give 0 for none
			return nil
		}

		var ok bool
		if offset, ok = asUnsigned(prev); !ok {
			return malformedError("a /Prev entry in the PDF is not a valid offset")
		}
	}
}

// readXrefTable reads a table (7.5.4) and returns its trailer. It reads words, not columns, because
// writers get the line ends wrong.
func (f *File) readXrefTable(s *scanner) (Dict, error) {
	var freeNumbers []int
	for !s.accept("trailer") {
		firstNumber, entryCount, err := s.readUnsignedPair()
		if err != nil {
			return Dict{}, err
		}

		if err := f.chargeEntries(entryCount); err != nil {
			return Dict{}, err
		}

		for i := range entryCount {
			offset, generation, err := s.readUnsignedPair()
			if err != nil {
				return Dict{}, err
			}

			switch kind := string(s.readWord()); {
			case kind == "f", kind == "n" && offset == 0: // macOS lists unused numbers at offset 0
				freeNumbers = append(freeNumbers, firstNumber+i)
			case kind == "n":
				f.addEntry(firstNumber+i, xrefEntry{entryUncompressed, offset, generation})
			default:
				return Dict{}, s.syntaxError("n or f")
			}
		}
	}

	o, err := s.readValue(0)
	if err != nil {
		return Dict{}, err
	}

	trailer, ok := o.(Dict)
	if !ok {
		return Dict{}, s.syntaxError("a trailer")
	}

	// For the sake of old viewers, a hybrid file lists as free the objects that its cross-reference
	// stream then supplies (7.5.8.4).
	if streamOffset, ok := asUnsigned(trailer.Get("XRefStm")); ok {
		err = f.scanAt(streamOffset, func(s *scanner) error {
			_, err := f.readXrefStream(s)
			return err
		})
	}

	for _, number := range freeNumbers {
		f.addEntry(number, xrefEntry{})
	}

	return trailer, err
}

// readXrefStream reads a cross-reference stream (7.5.8) and returns its dictionary, whose values
// must be direct.
func (f *File) readXrefStream(s *scanner) (Dict, error) {
	_, o, err := s.readIndirectObject()
	if err != nil {
		return Dict{}, err
	}

	stream, _ := o.(Stream)
	dict := stream.Dict
	widths, ok := asUnsignedArray(dict.Get("W"))
	if dict.Get("Type") != Object(Name("XRef")) || !ok || len(widths) != 3 || max(widths[0], widths[1], widths[2]) > 8 {
		return Dict{}, s.syntaxError("cross-references")
	}

	indexObject := dict.Get("Index")
	if indexObject == nil {
		indexObject = Array{int64(0), dict.Get("Size")}
	}

	index, ok := asUnsignedArray(indexObject)
	if !ok || len(index)%2 != 0 {
		return Dict{}, s.syntaxError("an /Index of pairs")
	}

	rows, err := f.decodeStream(stream, func(o Object) (Object, error) { return o, nil })
	if err != nil {
		return Dict{}, err
	}

	rowWidth := widths[0] + widths[1] + widths[2]
	for ; len(index) > 0; index = index[2:] {
		firstNumber := index[0]
		entryCount := index[1]
		if err := f.chargeEntries(entryCount); err != nil {
			return Dict{}, err
		}

		if entryCount*rowWidth > len(rows) {
			return Dict{}, s.syntaxError("as many cross-references as /Index says")
		}

		for i := range entryCount {
			f.addEntry(firstNumber+i, parseXrefRow(rows, widths))
			rows = rows[rowWidth:]
		}
	}

	return dict, nil
}

func parseXrefRow(row []byte, widths []int) xrefEntry {
	var fields [3]int
	for i, width := range widths {
		var v uint64
		for _, c := range row[:width] {
			v = v<<8 | uint64(c)
		}

		fields[i] = int(min(v, maxUnsigned))
		row = row[width:]
	}

	switch {
	case widths[0] == 0 || fields[0] == entryUncompressed:
		return xrefEntry{entryUncompressed, fields[1], fields[2]}
	case fields[0] == entryCompressed:
		return xrefEntry{kind: entryCompressed, location: fields[1]}
	}

	return xrefEntry{} // unknown kinds are null
}

// chargeEntries accounts for n more entries.
func (f *File) chargeEntries(n int) error {
	if f.entryCount += n; f.entryCount > MaxXrefEntries {
		return tooManyError("cross-reference entries", MaxXrefEntries)
	}

	return f.budget.Charge(n, lookupCost)
}

// addEntry records e unless a newer section has listed the number.
func (f *File) addEntry(number int, e xrefEntry) {
	if _, listed := f.xrefEntries[number]; !listed {
		f.xrefEntries[number] = e
	}
}

// maxUnsigned bounds offsets, lengths and object numbers, so that the sum of two fits in an int on
// every architecture.
const maxUnsigned = 1<<30 - 1

func asUnsigned(o Object) (int, bool) {
	n, ok := o.(int64)
	return int(n), ok && 0 <= n && n <= maxUnsigned
}

func asUnsignedArray(o Object) ([]int, bool) {
	array, ok := o.(Array)
	numbers := make([]int, len(array))
	for i := 0; ok && i < len(array); i++ {
		numbers[i], ok = asUnsigned(array[i])
	}

	return numbers, ok
}
