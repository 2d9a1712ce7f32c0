// Package pdfbuild writes small PDF files and adds signatures to them, in the layouts that real
// sealing software uses (ISO 32000-2, 7.5 and 12.8). Package copies writes annotated copies in PDF
// with it. The demo, the benchmarks and tests make their sealed samples with it.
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
	Table   Layout = iota // a table
	Streams               // a stream with a predictor, and objects in object streams
	Hybrid                // a table, and a stream for the objects in object streams
)

// A File is a PDF. Its methods return a new File and leave the old one as it is. File{} has no
// revision yet.
type File struct {
	Data   []byte
	Layout Layout // of the revisions to come

	size, xref          int    // the newest revision's /Size and startxref
	annotations, fields string // references to those of Seal
}

// Objects maps object numbers to their text, without "obj" and "endobj". Object 1 is the catalog.
type Objects map[int]string

// Stream returns the text of a stream object with additional dictionary entries.
func Stream(entries, data string) string {
	return fmt.Sprintf("<<%s/Length %d>>\nstream\n%s\nendstream", entries, len(data), data)
}

// Deflated is Stream with compressed data.
func Deflated(entries string, data []byte) string {
	return Stream(entries+"/Filter/FlateDecode", deflate(data))
}

// Next returns the first object number that is not in use.
func (f File) Next() int { return max(f.size, 1) }

// A place is a row of a cross-reference stream: a kind and two numbers (7.5.8.3).
type place struct{ kind, at, index int }

// The kinds of places.
const (
	free = iota
	plain
	packed
)

// Update returns the file with one more revision, which adds or replaces the objects.
func (f File) Update(objects Objects) File {
	out := bytes.NewBuffer(slices.Clip(f.Data))
	places := map[int]place{}
	prev := fmt.Sprintf("/Prev %d", f.xref)
	if len(f.Data) == 0 {
		out.WriteString("%PDF-1.7\n%\xe2\xe3\xcf\xd3\n")
		places[0] = place{free, 0, 65535}
		prev = ""
	}

	write := func(number int, text string) {
		places[number] = place{kind: plain, at: out.Len()}
		fmt.Fprintf(out, "%d 0 obj\n%s\nendobj\n", number, text)
	}

	next := func() int {
		f.size = f.Next() + 1
		return f.size - 1
	}

	var toPack []int
	for _, number := range slices.Sorted(maps.Keys(objects)) {
		f.size = max(f.size, number+1)

		// A signature's value must stand in the file itself.
		text := objects[number]
		if f.Layout == Table || strings.HasSuffix(text, "endstream") || strings.Contains(text, "/ByteRange") {
			write(number, text)
		} else {
			toPack = append(toPack, number)
		}
	}

	hidden := map[int]place{}
	if len(toPack) > 0 {
		container := next()
		write(container, objectStream(objects, toPack))
		for i, number := range toPack {
			hidden[number] = place{packed, container, i}
		}
	}

	trailer := func() string { return fmt.Sprintf("/Size %d/Root 1 0 R%s", f.size, prev) }
	if f.Layout == Streams {
		number := next()
		f.xref = out.Len()
		maps.Copy(places, hidden)
		places[number] = place{kind: plain, at: f.xref}
		write(number, xrefStream(places, trailer()))
	} else {
		if len(hidden) > 0 {
			number := next()
			prev += fmt.Sprintf("/XRefStm %d", out.Len())
			write(number, xrefStream(hidden, fmt.Sprintf("/Size %d", f.size)))
		}

		f.xref = out.Len()
		fmt.Fprintf(out, "xref\n%strailer\n<<%s>>\n", xrefTable(places), trailer())
	}

	fmt.Fprintf(out, "startxref\n%d\n%%%%EOF\n", f.xref)
	f.Data = out.Bytes()
	return f
}

// runs splits the sorted numbers of places where they are not consecutive.
func runs(places map[int]place) (all [][]int) {
	for _, number := range slices.Sorted(maps.Keys(places)) {
		if _, follows := places[number-1]; !follows {
			all = append(all, nil)
		}

		all[len(all)-1] = append(all[len(all)-1], number)
	}

	return all
}

func xrefTable(places map[int]place) string {
	var table strings.Builder
	for _, run := range runs(places) {
		fmt.Fprintf(&table, "%d %d\n", run[0], len(run))
		for _, number := range run {
			p := places[number]
			fmt.Fprintf(&table, "%010d %05d %c \n", p.at, p.index, "fn"[p.kind])
		}
	}

	return table.String()
}

func xrefStream(places map[int]place, entries string) string {
	const up = 2 // the PNG predictor that subtracts the row above
	var index, rows []byte
	var above [7]byte
	for _, run := range runs(places) {
		index = fmt.Appendf(index, " %d %d", run[0], len(run))
		for _, number := range run {
			p := places[number]
			row := binary.BigEndian.AppendUint16(
				binary.BigEndian.AppendUint32([]byte{byte(p.kind)}, uint32(p.at)),
				uint16(p.index),
			)
			rows = append(rows, up)
			for i, c := range row {
				rows = append(rows, c-above[i])
				above[i] = c
			}
		}
	}

	return Stream(
		fmt.Sprintf("/Type/XRef%s/W[1 4 2]/Index[%s]/Filter/FlateDecode/DecodeParms<</Predictor 12/Columns 7>>",
			entries, index),
		deflate(rows),
	)
}

func objectStream(objects Objects, numbers []int) string {
	var head, body []byte
	for _, number := range numbers {
		head = fmt.Appendf(head, "%d %d ", number, len(body))
		body = fmt.Appendln(body, objects[number])
	}

	return Stream(
		fmt.Sprintf("/Type/ObjStm/N %d/First %d/Filter/FlateDecode", len(numbers), len(head)),
		deflate(append(head, body...)),
	)
}

func deflate(data []byte) string {
	var out strings.Builder
	w := zlib.NewWriter(&out)
	_, _ = w.Write(data) // a Builder cannot fail
	_ = w.Close()
	return out.String()
}
