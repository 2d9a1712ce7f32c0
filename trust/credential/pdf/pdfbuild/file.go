// Package pdfbuild writes small PDF files and adds signatures to them, in the layouts that real
// sealing software uses (ISO 32000-2, 7.5 and 12.8). Package copies uses it to write annotated
// copies as PDF files. The demo, the benchmarks and the tests use it to make their sealed samples.
//
// It is not a general writer: it extends only its own files, objects are given as text, and it
// checks nothing. It has no keys, so the caller computes the signature values.
package pdfbuild

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Layout is a way to write cross-references.
type Layout int

// The layouts.
const (
	LayoutTable   Layout = iota // a table
	LayoutStreams               // a stream with a predictor, and objects in object streams
	LayoutHybrid                // a table, and a stream for the objects in object streams
)

// A File is a PDF. Its methods return a new File and leave the old one as it is. File{} has no
// revision yet.
type File struct {
	Data   []byte
	Layout Layout // used for future revisions

	objectCount, xrefOffset   int    // the newest revision's /Size and startxref
	annotationRefs, fieldRefs string // references to the objects that Seal has added
}

// Objects maps object numbers to their text, without "obj" and "endobj". Object 1 is the catalog.
type Objects map[int]string

// Stream returns the text of a stream object with additional dictionary entries.
func Stream(dictEntries, data string) string {
	return fmt.Sprintf("<<%s/Length %d>>\nstream\n%s\nendstream", dictEntries, len(data), data)
}

// DeflatedStream is Stream with compressed data.
func DeflatedStream(dictEntries string, data []byte) string {
	return Stream(dictEntries+"/Filter/FlateDecode", deflate(data))
}

// NextObjectNumber returns the first object number that is not in use.
func (f File) NextObjectNumber() int { return max(f.objectCount, 1) }

// An xrefEntry is a row of a cross-reference stream: a kind and two numbers (7.5.8.3).
type xrefEntry struct{ kind, location, index int }

// The kinds of cross-reference entries.
const (
	entryFree = iota
	entryUncompressed
	entryCompressed
)

// AppendRevision returns the file with one more revision, which adds or replaces the objects.
func (f File) AppendRevision(objects Objects) File {
	out := bytes.NewBuffer(slices.Clip(f.Data))
	xrefs := map[int]xrefEntry{}
	trailerLinks := fmt.Sprintf("/Prev %d", f.xrefOffset)
	if len(f.Data) == 0 {
		out.WriteString("%PDF-1.7\n%\xe2\xe3\xcf\xd3\n")
		xrefs[0] = xrefEntry{entryFree, 0, 65535}
		trailerLinks = ""
	}

	writeObject := func(number int, text string) {
		xrefs[number] = xrefEntry{kind: entryUncompressed, location: out.Len()}
		fmt.Fprintf(out, "%d 0 obj\n%s\nendobj\n", number, text)
	}

	allocateNumber := func() int {
		f.objectCount = f.NextObjectNumber() + 1
		return f.objectCount - 1
	}

	var compressedNumbers []int
	for _, number := range slices.Sorted(maps.Keys(objects)) {
		f.objectCount = max(f.objectCount, number+1)

		// A signature's value must appear directly in the file, not in an object stream.
		text := objects[number]
		if f.Layout == LayoutTable || strings.HasSuffix(text, "endstream") || strings.Contains(text, "/ByteRange") {
			writeObject(number, text)
		} else {
			compressedNumbers = append(compressedNumbers, number)
		}
	}

	compressedXrefs := map[int]xrefEntry{}
	if len(compressedNumbers) > 0 {
		streamNumber := allocateNumber()
		writeObject(streamNumber, objectStream(objects, compressedNumbers))
		for i, number := range compressedNumbers {
			compressedXrefs[number] = xrefEntry{entryCompressed, streamNumber, i}
		}
	}

	trailer := func() string { return fmt.Sprintf("/Size %d/Root 1 0 R%s", f.objectCount, trailerLinks) }
	if f.Layout == LayoutStreams {
		number := allocateNumber()
		f.xrefOffset = out.Len()
		maps.Copy(xrefs, compressedXrefs)
		xrefs[number] = xrefEntry{kind: entryUncompressed, location: f.xrefOffset}
		writeObject(number, xrefStream(xrefs, trailer()))
	} else {
		if len(compressedXrefs) > 0 {
			number := allocateNumber()
			trailerLinks += fmt.Sprintf("/XRefStm %d", out.Len())
			writeObject(number, xrefStream(compressedXrefs, fmt.Sprintf("/Size %d", f.objectCount)))
		}

		f.xrefOffset = out.Len()
		fmt.Fprintf(out, "xref\n%strailer\n<<%s>>\n", xrefTable(xrefs), trailer())
	}

	fmt.Fprintf(out, "startxref\n%d\n%%%%EOF\n", f.xrefOffset)
	f.Data = out.Bytes()
	return f
}

// consecutiveRuns sorts the object numbers in xrefs and splits them into runs of consecutive
// numbers.
func consecutiveRuns(xrefs map[int]xrefEntry) (runs [][]int) {
	for _, number := range slices.Sorted(maps.Keys(xrefs)) {
		if _, hasPrev := xrefs[number-1]; !hasPrev {
			runs = append(runs, nil)
		}

		runs[len(runs)-1] = append(runs[len(runs)-1], number)
	}

	return runs
}

func xrefTable(xrefs map[int]xrefEntry) string {
	var table strings.Builder
	for _, run := range consecutiveRuns(xrefs) {
		fmt.Fprintf(&table, "%d %d\n", run[0], len(run))
		for _, number := range run {
			entry := xrefs[number]
			fmt.Fprintf(&table, "%010d %05d %c \n", entry.location, entry.index, "fn"[entry.kind])
		}
	}

	return table.String()
}

func xrefStream(xrefs map[int]xrefEntry, dictEntries string) string {
	const predictorUp = 2 // the PNG predictor that subtracts the row above
	var index, rows []byte
	var prevRow [7]byte
	for _, run := range consecutiveRuns(xrefs) {
		index = fmt.Appendf(index, " %d %d", run[0], len(run))
		for _, number := range run {
			entry := xrefs[number]
			row := binary.BigEndian.AppendUint16(
				binary.BigEndian.AppendUint32([]byte{byte(entry.kind)}, uint32(entry.location)),
				uint16(entry.index),
			)
			rows = append(rows, predictorUp)
			for i, c := range row {
				rows = append(rows, c-prevRow[i])
				prevRow[i] = c
			}
		}
	}

	return Stream(
		fmt.Sprintf("/Type/XRef%s/W[1 4 2]/Index[%s]/Filter/FlateDecode/DecodeParms<</Predictor 12/Columns 7>>",
			dictEntries, index),
		deflate(rows),
	)
}

func objectStream(objects Objects, numbers []int) string {
	var header, body []byte
	for _, number := range numbers {
		header = fmt.Appendf(header, "%d %d ", number, len(body))
		body = fmt.Appendln(body, objects[number])
	}

	return Stream(
		fmt.Sprintf("/Type/ObjStm/N %d/First %d/Filter/FlateDecode", len(numbers), len(header)),
		deflate(append(header, body...)),
	)
}

func deflate(data []byte) string {
	var out strings.Builder
	w := zlib.NewWriter(&out)
	_, _ = w.Write(data) // a Builder cannot fail
	_ = w.Close()
	return out.String()
}
