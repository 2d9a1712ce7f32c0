package ofd_test

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/simplifiedchinese"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

const listFile = "Doc_0/Signs/Signatures.xml"

// inText replaces text in a file of the package.
func inText(name, old, with string) func(ofdtest.Files) ofdtest.Files {
	return func(f ofdtest.Files) ofdtest.Files {
		if !bytes.Contains(f.Data(name), []byte(old)) {
			panic(name + " has no " + old)
		}

		return f.WithFile(name, bytes.ReplaceAll(f.Data(name), []byte(old), []byte(with)))
	}
}

func rename(old, name string) func(ofdtest.Files) ofdtest.Files {
	return func(f ofdtest.Files) ofdtest.Files { return f.WithoutFile(old).WithFile(name, f.Data(old)) }
}

func all(steps ...func(ofdtest.Files) ofdtest.Files) func(ofdtest.Files) ofdtest.Files {
	return func(f ofdtest.Files) ofdtest.Files {
		for _, step := range steps {
			f = step(f)
		}

		return f
	}
}

// The package layouts of real vendors all pass.
func TestVariants(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	const folder = "Doc_0/Signs/Sign_0/"
	xml := func(old, with string) func([]byte) []byte {
		return func(b []byte) []byte {
			if !bytes.Contains(b, []byte(old)) {
				t.Fatalf("the Signature.xml has no %s", old)
			}

			return bytes.ReplaceAll(b, []byte(old), []byte(with))
		}
	}

	for _, c := range []struct {
		name   string
		before func(ofdtest.Files) ofdtest.Files // before signing
		xml    func([]byte) []byte
		after  func(ofdtest.Files) ofdtest.Files
	}{
		{
			name:   "the older name space",
			before: inText("OFD.xml", "/2016", ""),
			xml:    xml("/2016", ""),
			after:  inText(listFile, "/2016", ""),
		},
		{
			name: "no name space",
			xml: func(b []byte) []byte {
				return xml(` xmlns:ofd="http://www.ofdspec.org/2016"`, "")(xml("<ofd:", "<")(xml("</ofd:", "</")(b)))
			},
		},
		{
			name:   "the list in the document's folder",
			before: inText("OFD.xml", "/"+listFile, "Doc_0/Signatures.xml"),
			after:  rename(listFile, "Doc_0/Signatures.xml"),
		},
		{name: "the list without a slash in front", before: inText("OFD.xml", "/"+listFile, listFile)},
		{
			name:   "two slashes in front",
			before: inText("OFD.xml", "/"+listFile, "//"+listFile),
			after:  inText(listFile, `BaseLoc="/`, `BaseLoc="//`),
		},
		{name: "the signature relative to the list", after: inText(listFile, "/"+folder, "Sign_0/")},
		{name: "the signature relative to the list, with a dot", after: inText(listFile, "/"+folder, "./Sign_0/")},
		{name: "the signature relative to the document", after: inText(listFile, "/"+folder, "Signs/Sign_0/")},
		{name: "the signature relative to the root", after: inText(listFile, "/"+folder, folder)},
		{name: "the signed value from the root", xml: xml("<ofd:SignedValue>", "<ofd:SignedValue>/"+folder)},
		{name: "the signed value relative to the root", xml: xml("<ofd:SignedValue>", "<ofd:SignedValue>"+folder)},
		{
			name:  "MaxSignId before",
			after: inText(listFile, "<ofd:Signature ", "<ofd:MaxSignId>2</ofd:MaxSignId><ofd:Signature "),
		},
		{
			name: "MaxSignId twice, with a letter",
			after: inText(listFile, "</ofd:Signatures>",
				"<ofd:MaxSignId>s4</ofd:MaxSignId><ofd:MaxSignId>4</ofd:MaxSignId></ofd:Signatures>"),
		},
		{name: "no Type", after: inText(listFile, ` Type="Seal"`, "")},
		{
			name: "the provider in elements",
			xml: xml(`<ofd:Provider ProviderName="t"/>`,
				`<ofd:Provider><ofd:ProviderName>t</ofd:ProviderName><ofd:Version>1</ofd:Version><ofd:Company>c</ofd:Company></ofd:Provider>`),
		},
		{
			name: "the provider last",
			xml: func(b []byte) []byte {
				const provider = `<ofd:Provider ProviderName="t"/>`
				return xml("</ofd:SignedInfo>", provider+"</ofd:SignedInfo>")(xml(provider, "")(b))
			},
		},
		{
			name: "the signed value first",
			xml: func(b []byte) []byte {
				const value = `<ofd:SignedValue>SignedValue.dat</ofd:SignedValue>`
				return xml("<ofd:SignedInfo>", value+"<ofd:SignedInfo>")(xml(value, "")(b))
			},
		},
		{
			name: "parameters, a stamp and more of the provider",
			xml: xml("<ofd:References ",
				`<ofd:Parameters><ofd:Parameter Name="a" Type="b">c</ofd:Parameter></ofd:Parameters><ofd:StampAnnot ID="1" PageRef="1" Boundary="1 1 40 40"/><ofd:ExtendData>x</ofd:ExtendData><ofd:References `),
		},
		{
			name: "check values in lines",
			xml: func(b []byte) []byte {
				return bytes.ReplaceAll(b, []byte("</ofd:CheckValue>"), []byte("\r\n</ofd:CheckValue>"))
			},
		},
		{name: "CheckMethod SM3 without a key", xml: xml("1.2.156.10197.1.401", "1.2.156.10197.1.401.1")},
		{name: "CheckMethod SM3 under the OID for a key", xml: xml("1.2.156.10197.1.401", "1.2.156.10197.1.401.2")},
		{name: "CheckMethod in small letters", xml: xml("1.2.156.10197.1.401", "sm3")},
		{name: "time in digits, without a zone", xml: xml("20241231160000Z", "20250101000000")},
		{name: "a mark of byte order", xml: func(b []byte) []byte { return append([]byte("\xef\xbb\xbf"), b...) }},
		{
			name: "XML in GBK",
			before: func(f ofdtest.Files) ofdtest.Files {
				f = inText("OFD.xml", "UTF-8", "GBK")(f)
				return f.WithFile("OFD.xml", []byte(inGBK(t, string(f.Data("OFD.xml")))))
			},
		},
		{
			name: "files of the signing tool",
			after: all(
				func(f ofdtest.Files) ofdtest.Files { return f.WithFile(folder+"signFilePaths.dat", []byte("x")) },
				func(f ofdtest.Files) ofdtest.Files { return f.WithFile("Doc_0/Signs/signFilePaths.dat", []byte("x")) },
			),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			files := ofdtest.Document("证照名称", "证照", "ZZBH", "1")
			if c.before != nil {
				files = c.before(files)
			}

			files = files.Sign(t, ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4), ModifyXML: c.xml})
			if c.after != nil {
				files = c.after(files)
			}

			r := verify(t, files.Zip(t), trusting(a))
			if len(r.Signatures) != 1 || r.Outcome() != sealcheck.Passed || !r.MetadataCovered {
				t.Fatalf("Verify = %d signatures, %v, metadata covered %v, want one that passes: %+v",
					len(r.Signatures), r.Outcome(), r.MetadataCovered, r.Signatures)
			}

			if got := r.Metadata.Items[0]; got.Name != "证照名称" || got.Value != "证照" {
				t.Errorf("the first line of metadata = %+v", got)
			}
		})
	}
}

// Open accepts the harmless deviations of common zip tools.
func TestZipVariants(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	const attachment = "Doc_0/Attachs/附件 一.xml"
	files := ofdtest.Document("ZZBH",
		"1").WithFile(attachment, []byte("<a/>")).Sign(t, ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4)})
	local := func(file []byte, change func(h []byte)) []byte {
		each(file, "PK\x03\x04", change)
		return file
	}

	noDescriptor := func(h []byte) { binary.LittleEndian.PutUint16(h[6:], binary.LittleEndian.Uint16(h[6:])&^8) }
	for name, file := range map[string][]byte{
		"paths in UTF-8":                 files.Zip(t),
		"paths in GBK":                   pack(t, files, zip.Deflate, true),
		"stored":                         pack(t, files, zip.Store, false),
		"nothing where the sizes belong": local(files.Zip(t), noDescriptor),
		"another CRC in each local header": local(pack(t, files, zip.Deflate, false), func(h []byte) {
			noDescriptor(h)
			h[14]++
		}),
		"folders as entries of their own":   withFolders(t, files),
		"flags that say nothing to readers": local(files.Zip(t), func(h []byte) { h[6] |= 2 }),
	} {
		p, err := ofd.Open(file, nil)
		if err != nil {
			t.Errorf("%s: Open = %v", name, err)
			continue
		}

		r, err := p.Verify(trusting(a))
		if err != nil || r.Outcome() != sealcheck.Passed ||
			!slices.Contains(r.Signatures[0].CoveredFiles, "/"+attachment) {
			t.Errorf("%s: Verify = %+v, %v, want passed with %s covered", name, r, err, attachment)
		}
	}
}

// A path in an extra field must match the header, because readers may use either.
func TestOtherPath(t *testing.T) {
	for path, good := range map[string]bool{"OFD.xml": true, "OFE.xml": false} {
		extra := binary.LittleEndian.AppendUint16([]byte{0x75, 0x70}, uint16(5+len(path)))
		extra = append(append(extra, 1, 0, 0, 0, 0), path...)
		var b bytes.Buffer
		w := zip.NewWriter(&b)
		e, err := w.CreateHeader(&zip.FileHeader{Name: "OFD.xml", Extra: extra})
		if err == nil {
			_, err = e.Write([]byte("<a/>"))
		}

		if err == nil {
			err = w.Close()
		}

		if err != nil {
			t.Fatal(err)
		}

		if _, err := ofd.Open(b.Bytes(), nil); (err == nil) != good {
			t.Errorf("Open with the path %s beside OFD.xml = %v, want it read: %v", path, err, good)
		}
	}
}

// pack builds an archive without the UTF-8 flag, optionally with GBK names.
func pack(t *testing.T, files ofdtest.Files, method uint16, gbk bool) []byte {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, file := range files {
		h := &zip.FileHeader{Name: file.Name, Method: method, NonUTF8: gbk}
		if gbk {
			h.Name = inGBK(t, file.Name)
		}

		e, err := w.CreateHeader(h)
		if err == nil {
			_, err = e.Write(file.Data)
		}

		if err != nil {
			t.Fatal(err)
		}
	}

	if err := w.Close(); err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

func inGBK(t *testing.T, text string) string {
	t.Helper()
	encoded, err := simplifiedchinese.GBK.NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}

	return encoded
}

func withFolders(t *testing.T, files ofdtest.Files) []byte {
	t.Helper()
	var longer ofdtest.Files
	made := map[string]bool{}
	for _, file := range files {
		for i, c := range file.Name {
			if folder := file.Name[:i+1]; c == '/' && !made[folder] {
				made[folder] = true
				longer = append(longer, ofdtest.File{Name: folder})
			}
		}

		longer = append(longer, file)
	}

	if !strings.HasSuffix(longer[1].Name, "/") {
		t.Fatal("no folder")
	}

	return longer.Zip(t)
}
