package objects

// An entry says where an object is (7.5.8.3). The zero entry is free.
type entry struct {
	kind       int
	at         int // the offset of a plain object, or the number of a compressed object's stream
	generation int
}

// The kinds of entries, numbered as in cross-reference streams.
const (
	free = iota
	plain
	compressed
)

// readSections follows /Prev from the newest section. A linearized file needs nothing more: its
// first section names its last.
func (f *File) readSections(offset int) error {
	for {
		if f.sections[offset] {
			return malformed("the cross-references of the PDF form a circle")
		}

		if len(f.sections) == MaxSections {
			return tooMany("cross-reference sections", MaxSections)
		}

		f.sections[offset] = true
		var trailer Dict
		err := f.scanAt(offset, func(s *scanner) (err error) {
			if s.accept("xref") {
				trailer, err = f.readTable(s)
			} else {
				trailer, err = f.readStream(s)
			}

			return err
		})
		if err != nil {
			return err
		}

		if len(f.sections) == 1 {
			f.trailer = trailer
		}

		f.encrypted = f.encrypted || trailer.Get("Encrypt") != nil
		prev := trailer.Get("Prev")
		if prev == nil || prev == Object(int64(0)) { // some writers give 0 for none
			return nil
		}

		var ok bool
		if offset, ok = asCount(prev); !ok {
			return malformed("a /Prev of the PDF is not an offset")
		}
	}
}

// readTable reads a table (7.5.4) and returns its trailer. It reads words, not columns, because
// writers get the line ends wrong.
func (f *File) readTable(s *scanner) (Dict, error) {
	var freed []int
	for !s.accept("trailer") {
		first, n, err := s.pair()
		if err != nil {
			return Dict{}, err
		}

		if err := f.reserve(n); err != nil {
			return Dict{}, err
		}

		for i := range n {
			at, generation, err := s.pair()
			if err != nil {
				return Dict{}, err
			}

			switch kind := string(s.word()); {
			case kind == "f", kind == "n" && at == 0: // macOS lists unused numbers at offset 0
				freed = append(freed, first+i)
			case kind == "n":
				f.add(first+i, entry{plain, at, generation})
			default:
				return Dict{}, s.want("n or f")
			}
		}
	}

	o, err := s.value(0)
	if err != nil {
		return Dict{}, err
	}

	trailer, ok := o.(Dict)
	if !ok {
		return Dict{}, s.want("a trailer")
	}

	// A hybrid file lists as free, for old viewers, what its stream then supplies (7.5.8.4).
	if hidden, ok := asCount(trailer.Get("XRefStm")); ok {
		err = f.scanAt(hidden, func(s *scanner) error {
			_, err := f.readStream(s)
			return err
		})
	}

	for _, number := range freed {
		f.add(number, entry{})
	}

	return trailer, err
}

// readStream reads a cross-reference stream (7.5.8) and returns its dictionary, whose values must
// be direct.
func (f *File) readStream(s *scanner) (Dict, error) {
	_, o, err := s.indirect()
	if err != nil {
		return Dict{}, err
	}

	stream, _ := o.(Stream)
	d := stream.Dict
	widths, ok := asCounts(d.Get("W"))
	if d.Get("Type") != Object(Name("XRef")) || !ok || len(widths) != 3 || max(widths[0], widths[1], widths[2]) > 8 {
		return Dict{}, s.want("cross-references")
	}

	listed := d.Get("Index")
	if listed == nil {
		listed = Array{int64(0), d.Get("Size")}
	}

	index, ok := asCounts(listed)
	if !ok || len(index)%2 != 0 {
		return Dict{}, s.want("an /Index of pairs")
	}

	rows, err := f.decode(stream, func(o Object) (Object, error) { return o, nil })
	if err != nil {
		return Dict{}, err
	}

	width := widths[0] + widths[1] + widths[2]
	for ; len(index) > 0; index = index[2:] {
		first := index[0]
		n := index[1]
		if err := f.reserve(n); err != nil {
			return Dict{}, err
		}

		if n*width > len(rows) {
			return Dict{}, s.want("as many cross-references as /Index says")
		}

		for i := range n {
			f.add(first+i, rowEntry(rows, widths))
			rows = rows[width:]
		}
	}

	return d, nil
}

func rowEntry(row []byte, widths []int) entry {
	var fields [3]int
	for i, width := range widths {
		var v uint64
		for _, c := range row[:width] {
			v = v<<8 | uint64(c)
		}

		fields[i] = int(min(v, maxCount))
		row = row[width:]
	}

	switch {
	case widths[0] == 0 || fields[0] == plain:
		return entry{plain, fields[1], fields[2]}
	case fields[0] == compressed:
		return entry{kind: compressed, at: fields[1]}
	}

	return entry{} // unknown kinds are null
}

// reserve accounts for n more entries.
func (f *File) reserve(n int) error {
	if f.entryCount += n; f.entryCount > MaxEntries {
		return tooMany("cross-reference entries", MaxEntries)
	}

	return f.budget.Charge(n, step)
}

// add records e unless a newer section has listed the number.
func (f *File) add(number int, e entry) {
	if _, listed := f.entries[number]; !listed {
		f.entries[number] = e
	}
}

// maxCount bounds offsets, lengths and object numbers, so that the sum of two fits an int everywhere.
const maxCount = 1<<30 - 1

func asCount(o Object) (int, bool) {
	n, ok := o.(int64)
	return int(n), ok && 0 <= n && n <= maxCount
}

func asCounts(o Object) ([]int, bool) {
	array, ok := o.(Array)
	counts := make([]int, len(array))
	for i := 0; ok && i < len(array); i++ {
		counts[i], ok = asCount(array[i])
	}

	return counts, ok
}
