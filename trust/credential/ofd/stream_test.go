package ofd_test

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// zipWithUnlistedEntry returns a package whose entry at index n is missing from the directory.
func zipWithUnlistedEntry(n int) []byte {
	forged := ofdtest.File{Name: pagePath[1:], Data: []byte("<forged/>")}
	file := zipUncompressed(slices.Insert(slices.Clone(ofdtest.Document()), n, forged))
	at := 0
	for range n + 1 {
		at += 4 + bytes.Index(file[at+4:], []byte("PK\x01\x02"))
	}

	length := 46 + len(pagePath[1:])
	file = slices.Delete(file, at, at+length)
	end := file[len(file)-22:]
	end[8]--
	end[10]--
	binary.LittleEndian.PutUint32(end[12:], binary.LittleEndian.Uint32(end[12:])-uint32(length))
	return file
}

// zipWithPadding returns a package with bytes between its last entry and the directory.
func zipWithPadding(padding string) []byte {
	file := zipUncompressed(ofdtest.Document())
	file = slices.Insert(file, bytes.Index(file, []byte("PK\x01\x02")), []byte(padding)...)
	begin := file[len(file)-6:]
	binary.LittleEndian.PutUint32(begin, binary.LittleEndian.Uint32(begin)+uint32(len(padding)))
	return file
}

// zipWithRawEntry returns a package with an additional entry of raw data.
func zipWithRawEntry(t *testing.T, h zip.FileHeader, packed []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	e, err := w.CreateRaw(&h)
	if err == nil {
		_, err = e.Write(packed)
	}

	for _, file := range ofdtest.Document() {
		if err == nil {
			e, err = w.Create(file.Name)
		}

		if err == nil {
			_, err = e.Write(file.Data)
		}
	}

	if err == nil {
		err = w.Close()
	}

	if err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

// An entry that only streaming readers would see causes a rejection.
func TestStreamingReaders(t *testing.T) {
	document := ofdtest.Document()
	forged := zipUncompressed(ofdtest.Files{{Name: pagePath[1:], Data: []byte("<forged/>")}})
	inside := document.WithFile("a.dat", append([]byte("PK\x07\x08 and a false descriptor"), forged...))
	patchFirstHeader := func(change func(h []byte)) []byte { return patchZipHeaders(t, document.Zip(t), change, nil) }
	empty := []byte{3, 0} // nothing, deflated
	for _, c := range []struct {
		name, wantErrText string
		file              []byte
	}{
		{"an entry before the first", "before the first entry", zipWithUnlistedEntry(0)},
		{"an entry between two", "not its data descriptor", zipWithUnlistedEntry(2)},
		{"an entry after the last", "not its data descriptor", zipWithUnlistedEntry(len(document))},
		{"padding", "not its data descriptor", zipWithPadding("\x00\x00\x00\x00")},
		{
			"an entry inside one of unknown length",
			"does not give its length",
			zipWithMethod(t, inside, zip.Store, utf8Names),
		},
		{"an entry behind a deflated one", "does not have its declared size",
			zipWithRawEntry(
				t,
				zip.FileHeader{Name: "a.dat", Method: zip.Deflate, CompressedSize64: uint64(2 + len(forged))},
				append(empty, forged...),
			)},
		{"an entry behind a deflated folder", "does not have its declared size",
			bytes.ReplaceAll(
				zipWithRawEntry(
					t,
					zip.FileHeader{Name: "folder_", Method: zip.Deflate, CompressedSize64: uint64(2 + len(forged))},
					append(empty, forged...),
				),
				[]byte("folder_"),
				[]byte("folder/"),
			)},
		{
			"other sizes beside a descriptor",
			"different sizes",
			patchFirstHeader(func(h []byte) { h[localCompressedSize] = 1 }),
		},
		{"no descriptor where one is said to follow", "not its data descriptor", func() []byte {
			file := zipUncompressed(document)
			file[localFlags] |= flagDescriptor
			return file
		}()},
		{"a package in the comment", "the end record of the central directory is missing", func() []byte {
			file := zipUncompressed(document)
			binary.LittleEndian.PutUint16(file[len(file)-2:], uint16(len(forged)+1))
			return append(append(file, forged...), 0)
		}()},
	} {
		if _, err := ofd.Open(c.file, nil); err == nil || !strings.Contains(err.Error(), c.wantErrText) {
			t.Errorf("%s: Open = %v, want a refusal with %q", c.name, err, c.wantErrText)
		}
	}
}

// Open accepts the placeholder sizes that streaming writers put in local headers.
func TestPlaceholderSizes(t *testing.T) {
	document := ofdtest.Document()
	unpacked := uint32(len(document[0].Data))
	for name, sizes := range map[string][2]uint32{
		"none":             {0, 0},
		"the unpacked one": {0, unpacked},
		"those of zip64":   {1<<32 - 1, 1<<32 - 1},
	} {
		file := patchZipHeaders(t, document.Zip(t), func(h []byte) {
			binary.LittleEndian.PutUint32(h[localCompressedSize:], sizes[0])
			binary.LittleEndian.PutUint32(h[localSize:], sizes[1])
		}, nil)

		if _, err := ofd.Open(file, nil); err != nil {
			t.Errorf("Open with %s in the local header = %v", name, err)
		}
	}
}

// assertStreamingReaderAgrees reads an accepted package like a streaming reader and compares the
// entries.
func assertStreamingReaderAgrees(t *testing.T, file []byte, p *ofd.Package) {
	t.Helper()
	for rest := file; bytes.HasPrefix(rest, []byte("PK\x03\x04")); {
		u16 := func(at int) int { return int(binary.LittleEndian.Uint16(rest[at:])) }
		begin := 30 + u16(26) + u16(28)
		name := string(rest[30 : 30+u16(26)])
		hasDescriptor := u16(6)&8 != 0
		source := bytes.NewReader(rest[begin:])
		var data []byte
		if u16(8) == 8 {
			var err error
			if data, err = io.ReadAll(flate.NewReader(source)); err != nil {
				return // such a reader stops here
			}
		} else if size := binary.LittleEndian.Uint32(rest[18:]); hasDescriptor || int64(size) > int64(source.Len()) {
			return
		} else {
			data = make([]byte, size)
			_, _ = io.ReadFull(source, data)
		}

		want, found := p.File("/" + name)
		if (found && !bytes.Equal(data, want)) || (!found && len(data) > 0 && isASCII(name)) {
			t.Fatalf("a reader that streams finds another %q than Open", name)
		}

		rest = rest[len(rest)-source.Len():]
		if hasDescriptor { // in any of the forms of a descriptor
			rest = rest[max(0, bytes.Index(rest, []byte("PK\x03\x04"))):]
		}
	}
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r > '~' })
}
