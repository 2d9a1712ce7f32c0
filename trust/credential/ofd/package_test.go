package ofd_test

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"runtime"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// Offsets of fields in a zip file's local headers and central directory entries.
const (
	localFlags          = 6
	localMethod         = 8
	localCRC            = 14
	localCompressedSize = 18
	localSize           = 22
	localName           = 30

	centralFlags          = 8
	centralMethod         = 10
	centralCRC            = 16
	centralCompressedSize = 20
	centralSize           = 24
	centralHeaderOffset   = 42
)

// flagDescriptor means that a data descriptor with the sizes follows an entry's data.
const flagDescriptor = 8

// patchZipHeaders modifies the first local header and the first directory entry.
func patchZipHeaders(t *testing.T, file []byte, local, central func(h []byte)) []byte {
	t.Helper()
	file = bytes.Clone(file)
	if local != nil {
		local(file)
	}

	if central != nil {
		central(file[bytes.Index(file, []byte("PK\x01\x02")):])
	}

	return file
}

// editZipRecords changes every record of the file that begins with this signature.
func editZipRecords(file []byte, record string, change func(h []byte)) {
	for at := 0; ; at += len(record) {
		next := bytes.Index(file[at:], []byte(record))
		if next < 0 {
			return
		}

		at += next
		change(file[at:])
	}
}

// Open rejects malformed, ambiguous and oversized zip files. patchZipHeaders takes a change to the
// first local header and one to the first directory entry; either may be nil.
func TestOpenRejects(t *testing.T) {
	good := ofdtest.Document()
	packed := good.Zip(t)
	put16 := func(at int, v uint16) func([]byte) {
		return func(h []byte) { binary.LittleEndian.PutUint16(h[at:], v) }
	}

	put32 := func(at int, v uint32) func([]byte) {
		return func(h []byte) { binary.LittleEndian.PutUint32(h[at:], v) }
	}

	withEntryField := func(at int, v uint32) []byte { // in the first entry of the directory, and in its data descriptor
		file := patchZipHeaders(t, packed, nil, put32(at, v))
		put32(at-12, v)(file[bytes.Index(file, []byte("PK\x07\x08")):])
		return file
	}

	twice := append(append(ofdtest.Files{}, good...), good[1])
	twoEntries := append(append(ofdtest.Files{}, good...), good[0])
	var many ofdtest.Files
	for i := range ofd.MaxEntries {
		many = append(many, ofdtest.File{Name: fmt.Sprint(i)})
	}

	overlap := func() []byte { // the second entry of the directory points at the first local header
		file := bytes.Clone(packed)
		first := bytes.Index(file, []byte("PK\x01\x02"))
		second := first + 4 + bytes.Index(file[first+4:], []byte("PK\x01\x02"))
		binary.LittleEndian.PutUint32(file[second+centralHeaderOffset:], 0)
		return file
	}

	for _, c := range []struct {
		name        string
		file        []byte
		code        trust.RefusalCode
		wantErrText string
	}{
		{"nothing", nil, trust.Malformed, "not a zip file"},
		{"no zip", []byte("%PDF-1.7 and more than twenty-two bytes"), trust.Malformed, "not a zip file"},
		{"too large", make([]byte, ofd.MaxPackageBytes+1), trust.TooLarge, "file size is"},
		{"bytes after the end", append(bytes.Clone(packed), 0), trust.Malformed, "not a zip file"},
		{"bytes before the begin", append([]byte("MZ"), packed...), trust.Malformed, "directory"},
		{"no OFD.xml", good[1:].Zip(t), trust.Malformed, "OFD.xml is missing"},
		{
			"a zip of zips of zips",
			ofdtest.Files{{Name: "a.zip", Data: ofdtest.Files{{Name: "b.zip", Data: packed}}.Zip(t)}}.Zip(t),
			trust.Malformed,
			"OFD.xml is missing",
		},
		{
			"a zip in a zip",
			ofdtest.Files{{Name: "inner.ofd", Data: packed}}.Zip(t),
			trust.Malformed,
			"OFD.xml is missing",
		},
		{"two files of one path", twice.Zip(t), trust.Malformed, "two entries have the path"},
		{"two OFD.xml", twoEntries.Zip(t), trust.Malformed, "two entries have the path"},
		{
			"two OFD.xml by letter case",
			good.WithFile("ofd.XML", nil).Zip(t),
			trust.Malformed,
			"differ only in letter case",
		},
		{
			"letter case of a folder",
			good.WithFile("DOC_0/document.xml", nil).Zip(t),
			trust.Malformed,
			"differ only in letter case",
		},
		{"upwards", good.WithFile("../x", nil).Zip(t), trust.Malformed, ".."},
		{"upwards inside", good.WithFile("Doc_0/../OFD2.xml", nil).Zip(t), trust.Malformed, ".."},
		{"absolute", good.WithFile("/x", nil).Zip(t), trust.Malformed, "absolute"},
		{"drive", good.WithFile("C:x", nil).Zip(t), trust.Malformed, "absolute"},
		{"backslash", good.WithFile(`Doc_0\x`, nil).Zip(t), trust.Malformed, "backslash"},
		{"empty part", good.WithFile("Doc_0//x", nil).Zip(t), trust.Malformed, "segment that is empty"},
		{"dot", good.WithFile("./x", nil).Zip(t), trust.Malformed, "segment that is empty"},
		{"control character", good.WithFile("a\x00b", nil).Zip(t), trust.Malformed, "unprintable"},
		{"not UTF-8", good.WithFile("a\xff", nil).Zip(t), trust.Malformed, "neither valid UTF-8"},
		{"long path", good.WithFile(strings.Repeat("a", 513), nil).Zip(t), trust.Malformed, "path length is 513 bytes"},
		{"deep path", good.WithFile(strings.Repeat("a/", 20)+"a", nil).Zip(t), trust.Malformed, "levels"},
		{"file and folder", good.WithFile("Doc_0", []byte("x")).Zip(t), trust.Malformed, "a file and a directory"},
		{"too many", many.WithFile("OFD.xml", nil).Zip(t), trust.TooLarge, "entries"},
		{"bomb", good.WithFile("zero.bin", make([]byte, ofd.MaxPackageBytes)).Zip(t), trust.TooLarge, "times the file"},
		{"bomb in pieces", func() []byte {
			f := good
			for i := range 8 {
				f = f.WithFile(fmt.Sprint(i), make([]byte, ofd.MaxPackageBytes/8))
			}

			return f.Zip(t)
		}(), trust.TooLarge, "times the file"},
		{"encrypted", patchZipHeaders(t, packed, nil, put16(centralFlags, 1)), trust.Malformed, "encrypted"},
		{
			"encrypted in the local header",
			patchZipHeaders(t, packed, put16(localFlags, 9), nil),
			trust.Malformed,
			"encrypted",
		},
		{"method", patchZipHeaders(t, packed, nil, put16(centralMethod, 14)), trust.Malformed, "method"},
		{
			"two methods",
			patchZipHeaders(t, packed, put16(localMethod, 0), nil),
			trust.Malformed,
			"does not match its local header",
		},
		{
			"two names",
			patchZipHeaders(t, packed, func(h []byte) { h[localName] = 'o' }, nil),
			trust.Malformed,
			"does not match its local header",
		},
		{"two sizes", patchZipHeaders(t, packed, func(h []byte) {
			put16(localFlags, 0)(h)
			put32(localCompressedSize, 1)(h)
		}, nil), trust.Malformed, "different sizes"},
		{"no sizes, and another package where the data begins", func() []byte {
			f := ofdtest.Files{{Name: "a.dat", Data: packed}}
			file := zipUncompressed(append(f, good...))
			put32(localCompressedSize, 0)(file)
			put32(localSize, 0)(file)
			return file
		}(), trust.Malformed, "does not give its length"},
		{"wrong CRC", withEntryField(centralCRC, 1), trust.Malformed, "CRC"},
		{"size too small", withEntryField(centralSize, 5), trust.Malformed, "does not have its declared size"},
		{"size too large", withEntryField(centralSize, 5000), trust.Malformed, "corrupt"},
		{"2 GiB of nothing", withEntryField(centralSize, 1<<31), trust.TooLarge, "decompress to more"},
		{"entries that say 2 GiB together", func() []byte {
			f := good
			for i := range 33 {
				f = f.WithFile(fmt.Sprint(i), nil)
			}

			file := f.Zip(t)
			editZipRecords(file, "PK\x01\x02", put32(centralSize, 64<<20))
			editZipRecords(file, "PK\x07\x08", put32(12, 64<<20))
			return file
		}(), trust.TooLarge, "decompress to more"},
		{"size beyond reason", withEntryField(centralSize, 1<<30), trust.TooLarge, "decompress to more"},
		{
			"reaches beyond",
			patchZipHeaders(t, packed, nil, put32(centralCompressedSize, 1<<30)),
			trust.Malformed,
			"beyond",
		},
		{
			"no local header",
			patchZipHeaders(t, packed, nil, put32(centralHeaderOffset, 7)),
			trust.Malformed,
			"no local header",
		},
		{"4 GiB", patchZipHeaders(t, packed, nil, put32(centralSize, 0xffffffff)), trust.Malformed, "zip64"},
		{"overlap", overlap(), trust.Malformed, "does not match its local header"},
	} {
		_, err := ofd.Open(c.file, nil)
		refusal, ok := trust.AsRefusal(err)
		if !ok {
			t.Errorf("%s: Open() = %v, want a refusal", c.name, err)
			continue
		}

		if refusal.Code != c.code {
			t.Errorf("%s: refusal.Code = %v, want %v", c.name, refusal.Code, c.code)
		}

		if !strings.Contains(refusal.Detail, c.wantErrText) {
			t.Errorf("%s: refusal.Detail = %q, want it to contain %q", c.name, refusal.Detail, c.wantErrText)
		}
	}
}

// A blank 300 dpi scan compresses a thousandfold and still passes within the budget of a request.
func TestWhitePage(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	white := bytes.Repeat([]byte{0xff}, 2480*3508*3)
	file := ofdtest.Document().
		WithFile("Doc_0/Res/page.bmp", white).
		Sign(t, ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4)}).
		Zip(t)
	p, err := ofd.Open(file, budget.New(budget.Second, nil))
	if err != nil {
		t.Fatal(err)
	}

	if r, err := p.Verify(trustOnly(a)); err != nil || r.Outcome() != sealcheck.Passed {
		t.Errorf("Verify = %+v, %v, want passed", r, err)
	}
}

// Open rejects overlapping entries.
func TestOpenSharedBytes(t *testing.T) {
	file := zipUncompressed(ofdtest.Files{
		{Name: "OFD.xml", Data: []byte("<a/>")},
		{Name: "OFE.xml", Data: []byte("<a/>")},
	})

	// Extend the first entry over the second.
	size := uint32(bytes.Index(file, []byte("PK\x01\x02")) - len("OFD.xml") - localName)
	for _, at := range []int{
		localCompressedSize,
		localSize,
		bytes.Index(file, []byte("PK\x01\x02")) + centralCompressedSize,
		bytes.Index(file, []byte("PK\x01\x02")) + centralSize,
	} {
		binary.LittleEndian.PutUint32(file[at:], size)
	}

	if _, err := ofd.Open(file, nil); err == nil || !strings.Contains(err.Error(), "entries overlap") {
		t.Errorf("Open = %v, want entries that share bytes rejected", err)
	}
}

// Open rejects every prefix of a valid file.
func TestOpenTruncated(t *testing.T) {
	file := ofdtest.Document().Zip(t)
	for n := range file {
		if _, err := ofd.Open(file[:n], nil); err == nil {
			t.Fatalf("Open(first %d of %d bytes) passed", n, len(file))
		}
	}
}

// Open allocates at most four times the package's content.
func TestOpenMemory(t *testing.T) {
	data := make([]byte, 8<<20)
	for i := range data {
		data[i] = byte(i * i >> 7)
	}

	file := ofdtest.Document().WithFile("a.bin", data).WithFile("b.bin", data).Zip(t)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	p, err := ofd.Open(file, nil)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := p.Verify(sealcheck.TrustOptions{}); err != nil {
		t.Fatal(err)
	}

	runtime.ReadMemStats(&after)
	got := after.TotalAlloc - before.TotalAlloc
	limit := uint64(4 * 2 * len(data))
	if got > limit {
		t.Errorf("Open and Verify allocate %d bytes, want at most %d", got, limit)
	}
}

func TestMalformedEntryFileIsRefused(t *testing.T) {
	entry := string(ofdtest.Document().Data("OFD.xml"))
	head := `<?xml version="1.0" encoding="UTF-8"?>`
	body := strings.TrimPrefix(entry, head)
	nested := strings.Repeat("<a>", 40) + strings.Repeat("</a>", 40)
	for _, c := range []struct{ name, xml, wantErrText string }{
		{"empty", "", "empty"},
		{"truncated", entry[:len(entry)/2], "not well-formed"},
		{"document type", head + `<!DOCTYPE OFD SYSTEM "file:///etc/passwd">` + body, "document type"},
		{
			"entities",
			head + `<!DOCTYPE OFD [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;&a;">]>` +
				strings.Replace(body, "<ofd:DocID>1", "<ofd:DocID>&b;", 1),
			"document type",
		},
		{"unknown entity", strings.Replace(entry, "<ofd:DocID>1", "<ofd:DocID>&b;", 1), "not well-formed"},
		{"other encoding", strings.Replace(entry, "UTF-8", "UTF-16", 1), "not well-formed"},
		{"not UTF-8", strings.Replace(entry, "<ofd:DocID>1", "<ofd:DocID>\xff", 1), "not well-formed"},
		{"processing instruction", head + `<?xml-stylesheet href="x"?>` + body, "processing instruction"},
		{"depth", strings.Replace(entry, "<ofd:DocID>", nested+"<ofd:DocID>", 1), "levels"},
		{
			"elements",
			strings.Replace(entry, "<ofd:DocID>", strings.Repeat("<a/>", 200_000)+"<ofd:DocID>", 1),
			"elements",
		},
		{"text", strings.Replace(entry, "<ofd:DocID>1", "<ofd:DocID>"+strings.Repeat("1", 70_000), 1), "text exceeds"},
		{"name", strings.Replace(entry, "<ofd:DocID>", "<"+strings.Repeat("n", 200)+"/><ofd:DocID>", 1), "in a name"},
		{"two roots", entry + "<a/>", "more than one root"},
		{"text after the root", entry + "text", "outside its root"},
		{"other root", strings.ReplaceAll(entry, "ofd:OFD", "ofd:DFO"), "root element of OFD.xml"},
		{
			"attribute twice",
			strings.Replace(entry, `DocType="OFD"`, `DocType="OFD" ofd:DocType="x"`, 1),
			"duplicate attribute",
		},
		{"no document", head + `<OFD/>`, "no document"},
		{"no root of the document", head + `<OFD><DocBody/></OFD>`, "without a root"},
		{
			"root that is not there",
			strings.Replace(entry, "Doc_0/Document.xml", "Doc_1/Document.xml", 1),
			"missing from the package",
		},
		{
			"version that is not there",
			strings.Replace(entry, "</ofd:DocRoot>",
				`</ofd:DocRoot><ofd:Versions><ofd:Version BaseLoc="V.xml"/></ofd:Versions>`, 1),
			"a document version that is missing from the package",
		},
		{
			"list that is not there",
			strings.Replace(entry, "Signatures.xml", "Signature.xml", 1),
			"missing from the package",
		},
		{
			"two roots of the document",
			strings.Replace(entry, "<ofd:DocRoot>", "<ofd:DocRoot>Doc_0/PublicRes.xml</ofd:DocRoot><ofd:DocRoot>", 1),
			"two roots for one document",
		},
		{
			"two lists",
			strings.Replace(entry, "<ofd:Signatures>",
				"<ofd:Signatures>Doc_0/PublicRes.xml</ofd:Signatures><ofd:Signatures>", 1),
			"two lists of signatures",
		},
	} {
		p, err := ofd.Open(ofdtest.Document().WithFile("OFD.xml", []byte(c.xml)).Zip(t), nil)
		if err == nil {
			_, err = p.Verify(sealcheck.TrustOptions{})
		}

		if _, ok := trust.AsRefusal(err); !ok || !strings.Contains(err.Error(), c.wantErrText) {
			t.Errorf("%s: Verify = %v, want a refusal with %q", c.name, err, c.wantErrText)
		}
	}
}

func TestMalformedSignatureListIsRefused(t *testing.T) {
	signatureElement := func(id, file string) string { return `<Signature ID="` + id + `" BaseLoc="` + file + `"/>` }
	many := strings.Builder{}
	for i := range 65 {
		fmt.Fprintf(&many, `<Signature ID="%d" BaseLoc="/f%d"/>`, i, i)
	}

	files := ofdtest.Document()
	for i := range 65 {
		files = files.WithFile(fmt.Sprintf("f%d", i), nil)
	}

	for _, c := range []struct{ name, lines, wantErrText string }{
		{"no id", `<Signature BaseLoc="/OFD.xml"/>`, "entry with a missing"},
		{
			"one id twice",
			signatureElement("1", "/OFD.xml") + signatureElement("1", "/Doc_0/Document.xml"),
			"duplicate ID",
		},
		{
			"one file twice",
			signatureElement("1", "/OFD.xml") + signatureElement("2", "/OFD.xml"),
			"the same signature twice",
		},
		{"nothing there", signatureElement("1", "/nothing"), "missing from the package"},
		{"too many", many.String(), "more than 64"},
	} {
		p, err := ofd.Open(
			files.WithFile("Doc_0/Signs/Signatures.xml", []byte("<Signatures>"+c.lines+"</Signatures>")).Zip(t),
			nil,
		)
		if err != nil {
			t.Fatal(err)
		}

		if _, err := p.Verify(sealcheck.TrustOptions{}); err == nil || !strings.Contains(err.Error(), c.wantErrText) {
			t.Errorf("%s: Verify = %v, want a refusal with %q", c.name, err, c.wantErrText)
		}
	}
}

// Streaming writers use zip64 sizes even in small files. Open reads such an archive, and changing
// any one byte either makes Open fail or leaves the content the same.
func TestZip64(t *testing.T) {
	file := newZip64Archive(t, "OFD.xml", ofdtest.Document().Data("OFD.xml"))
	p, err := ofd.Open(file, nil)
	if err != nil {
		t.Fatal(err)
	}

	if data, ok := p.File("/OFD.xml"); !ok || !bytes.Equal(data, ofdtest.Document().Data("OFD.xml")) {
		t.Error("the file is another one")
	}

	for at := range file { // no changed byte may yield different content
		bad := bytes.Clone(file)
		bad[at]++
		if p, err := ofd.Open(bad, nil); err == nil {
			if data, _ := p.File("/OFD.xml"); !bytes.Equal(data, ofdtest.Document().Data("OFD.xml")) {
				t.Fatalf("byte %d changed: other content is read", at)
			}
		}
	}
}

// newZip64Archive builds an archive of one stored file with zip64 fields in every header.
func newZip64Archive(t *testing.T, name string, data []byte) []byte {
	t.Helper()
	var plain bytes.Buffer
	w := zip.NewWriter(&plain)
	e, err := w.CreateRaw(&zip.FileHeader{
		Name:               name,
		Method:             zip.Store,
		CRC32:              crc(data),
		CompressedSize64:   uint64(len(data)),
		UncompressedSize64: uint64(len(data)),
	})
	if err == nil {
		_, err = e.Write(data)
	}

	if err == nil {
		err = w.Close()
	}

	if err != nil {
		t.Fatal(err)
	}

	le := binary.LittleEndian
	local := bytes.Clone(plain.Bytes()[:30+len(name)])
	extra := le.AppendUint16(le.AppendUint16(nil, 1), 16)
	extra = le.AppendUint64(le.AppendUint64(extra, uint64(len(data))), uint64(len(data)))
	le.PutUint32(local[18:], 0xffffffff)
	le.PutUint32(local[22:], 0xffffffff)
	le.PutUint16(local[28:], uint16(len(extra)))
	file := append(append(local, extra...), data...)

	begin := len(file)
	at := bytes.Index(plain.Bytes(), []byte("PK\x01\x02"))
	central := bytes.Clone(plain.Bytes()[at : at+46+len(name)])
	extra = le.AppendUint64(extra, 0)
	le.PutUint16(extra[2:], 24)
	for _, field := range []int{20, 24, 42} {
		le.PutUint32(central[field:], 0xffffffff)
	}

	le.PutUint16(central[30:], uint16(len(extra)))
	file = append(append(file, central...), extra...)
	size := len(file) - begin

	record := len(file)
	file = le.AppendUint64(append(file, "PK\x06\x06"...), 44)
	file = append(file, make([]byte, 12)...)
	for _, n := range []int{1, 1, size, begin} {
		file = le.AppendUint64(file, uint64(n))
	}

	file = append(append(file, "PK\x06\x07"...), 0, 0, 0, 0)
	file = le.AppendUint32(le.AppendUint64(file, uint64(record)), 1)
	file = append(append(file, "PK\x05\x06"...), 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff)
	file = le.AppendUint32(le.AppendUint32(file, 0xffffffff), 0xffffffff)
	return append(file, 0, 0)
}

func crc(data []byte) uint32 { return crc32.ChecksumIEEE(data) }
