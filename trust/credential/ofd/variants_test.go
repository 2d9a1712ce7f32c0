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

const signatureList = "Doc_0/Signs/Signatures.xml"

// replaceInFile replaces text in a file of the package.
func replaceInFile(name, old, with string) func(ofdtest.Files) ofdtest.Files {
	return func(f ofdtest.Files) ofdtest.Files {
		if !bytes.Contains(f.Data(name), []byte(old)) {
			panic(name + " has no " + old)
		}

		return f.WithFile(name, bytes.ReplaceAll(f.Data(name), []byte(old), []byte(with)))
	}
}

func renameFile(old, name string) func(ofdtest.Files) ofdtest.Files {
	return func(f ofdtest.Files) ofdtest.Files { return f.WithoutFile(old).WithFile(name, f.Data(old)) }
}

func applyAll(steps ...func(ofdtest.Files) ofdtest.Files) func(ofdtest.Files) ofdtest.Files {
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
	replaceAll := func(old, with string) func([]byte) []byte {
		return func(b []byte) []byte {
			if !bytes.Contains(b, []byte(old)) {
				t.Fatalf("the Signature.xml has no %s", old)
			}

			return bytes.ReplaceAll(b, []byte(old), []byte(with))
		}
	}

	for _, c := range []struct {
		name          string
		beforeSigning func(ofdtest.Files) ofdtest.Files
		signatureXML  func([]byte) []byte
		afterSigning  func(ofdtest.Files) ofdtest.Files
	}{
		{
			name:          "the older name space",
			beforeSigning: replaceInFile("OFD.xml", "/2016", ""),
			signatureXML:  replaceAll("/2016", ""),
			afterSigning:  replaceInFile(signatureList, "/2016", ""),
		},
		{
			name: "no name space",
			signatureXML: func(b []byte) []byte {
				withoutPrefixes := replaceAll("<ofd:", "<")(replaceAll("</ofd:", "</")(b))
				return replaceAll(` xmlns:ofd="http://www.ofdspec.org/2016"`, "")(withoutPrefixes)
			},
		},
		{
			name:          "the list in the document's folder",
			beforeSigning: replaceInFile("OFD.xml", "/"+signatureList, "Doc_0/Signatures.xml"),
			afterSigning:  renameFile(signatureList, "Doc_0/Signatures.xml"),
		},
		{
			name:          "the list without a slash in front",
			beforeSigning: replaceInFile("OFD.xml", "/"+signatureList, signatureList),
		},
		{
			name:          "two slashes in front",
			beforeSigning: replaceInFile("OFD.xml", "/"+signatureList, "//"+signatureList),
			afterSigning:  replaceInFile(signatureList, `BaseLoc="/`, `BaseLoc="//`),
		},
		{name: "the signature relative to the list", afterSigning: replaceInFile(signatureList, "/"+folder, "Sign_0/")},
		{
			name:         "the signature relative to the list, with a dot",
			afterSigning: replaceInFile(signatureList, "/"+folder, "./Sign_0/"),
		},
		{
			name:         "the signature relative to the document",
			afterSigning: replaceInFile(signatureList, "/"+folder, "Signs/Sign_0/"),
		},
		{name: "the signature relative to the root", afterSigning: replaceInFile(signatureList, "/"+folder, folder)},
		{
			name:         "the signed value from the root",
			signatureXML: replaceAll("<ofd:SignedValue>", "<ofd:SignedValue>/"+folder),
		},
		{
			name:         "the signed value relative to the root",
			signatureXML: replaceAll("<ofd:SignedValue>", "<ofd:SignedValue>"+folder),
		},
		{
			name: "MaxSignId before",
			afterSigning: replaceInFile(
				signatureList,
				"<ofd:Signature ",
				"<ofd:MaxSignId>2</ofd:MaxSignId><ofd:Signature ",
			),
		},
		{
			name: "MaxSignId twice, with a letter",
			afterSigning: replaceInFile(signatureList, "</ofd:Signatures>",
				"<ofd:MaxSignId>s4</ofd:MaxSignId><ofd:MaxSignId>4</ofd:MaxSignId></ofd:Signatures>"),
		},
		{name: "no Type", afterSigning: replaceInFile(signatureList, ` Type="Seal"`, "")},
		{
			name: "the provider in elements",
			signatureXML: replaceAll(`<ofd:Provider ProviderName="t"/>`,
				`<ofd:Provider><ofd:ProviderName>t</ofd:ProviderName><ofd:Version>1</ofd:Version><ofd:Company>c</ofd:Company></ofd:Provider>`),
		},
		{
			name: "the provider last",
			signatureXML: func(b []byte) []byte {
				const provider = `<ofd:Provider ProviderName="t"/>`
				return replaceAll("</ofd:SignedInfo>", provider+"</ofd:SignedInfo>")(replaceAll(provider, "")(b))
			},
		},
		{
			name: "the signed value first",
			signatureXML: func(b []byte) []byte {
				const value = `<ofd:SignedValue>SignedValue.dat</ofd:SignedValue>`
				return replaceAll("<ofd:SignedInfo>", value+"<ofd:SignedInfo>")(replaceAll(value, "")(b))
			},
		},
		{
			name: "parameters, a stamp and more of the provider",
			signatureXML: replaceAll("<ofd:References ",
				`<ofd:Parameters><ofd:Parameter Name="a" Type="b">c</ofd:Parameter></ofd:Parameters><ofd:StampAnnot ID="1" PageRef="1" Boundary="1 1 40 40"/><ofd:ExtendData>x</ofd:ExtendData><ofd:References `),
		},
		{
			name: "check values in lines",
			signatureXML: func(b []byte) []byte {
				return bytes.ReplaceAll(b, []byte("</ofd:CheckValue>"), []byte("\r\n</ofd:CheckValue>"))
			},
		},
		{
			name:         "CheckMethod SM3 without a key",
			signatureXML: replaceAll("1.2.156.10197.1.401", "1.2.156.10197.1.401.1"),
		},
		{
			name:         "CheckMethod SM3 under the OID for a key",
			signatureXML: replaceAll("1.2.156.10197.1.401", "1.2.156.10197.1.401.2"),
		},
		{name: "CheckMethod in small letters", signatureXML: replaceAll("1.2.156.10197.1.401", "sm3")},
		{name: "time in digits, without a zone", signatureXML: replaceAll("20241231160000Z", "20250101000000")},
		{
			name:         "a mark of byte order",
			signatureXML: func(b []byte) []byte { return append([]byte("\xef\xbb\xbf"), b...) },
		},
		{
			name: "XML in GBK",
			beforeSigning: func(f ofdtest.Files) ofdtest.Files {
				f = replaceInFile("OFD.xml", "UTF-8", "GBK")(f)
				return f.WithFile("OFD.xml", []byte(encodeGBK(t, string(f.Data("OFD.xml")))))
			},
		},
		{
			name: "files of the signing tool",
			afterSigning: applyAll(
				func(f ofdtest.Files) ofdtest.Files { return f.WithFile(folder+"signFilePaths.dat", []byte("x")) },
				func(f ofdtest.Files) ofdtest.Files { return f.WithFile("Doc_0/Signs/signFilePaths.dat", []byte("x")) },
			),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			files := ofdtest.Document("证照名称", "证照", "ZZBH", "1")
			if c.beforeSigning != nil {
				files = c.beforeSigning(files)
			}

			value := newSignedValue(t, a, ofdtest.FormV4)
			files = files.Sign(t, ofdtest.SignOptions{Value: value, ModifyXML: c.signatureXML})
			if c.afterSigning != nil {
				files = c.afterSigning(files)
			}

			r := mustVerify(t, files.Zip(t), trustOnly(a))
			if len(r.Signatures) != 1 {
				t.Fatalf("len(Signatures) = %v, want 1", len(r.Signatures))
			}

			if got := r.Outcome(); got != sealcheck.Passed {
				t.Fatalf("Outcome() = %v, want passed: %+v", got, r.Signatures)
			}

			if !r.MetadataCovered {
				t.Fatal("MetadataCovered = false, want true")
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
	files := ofdtest.Document("ZZBH", "1").
		WithFile(attachment, []byte("<a/>")).
		Sign(t, ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4)})
	editLocalHeaders := func(file []byte, change func(h []byte)) []byte {
		editZipRecords(file, "PK\x03\x04", change)
		return file
	}

	deflated := zipWithMethod(t, files, zip.Deflate, utf8Names)
	clearDescriptorFlag := func(h []byte) {
		binary.LittleEndian.PutUint16(h[localFlags:], binary.LittleEndian.Uint16(h[localFlags:])&^flagDescriptor)
	}
	for name, file := range map[string][]byte{
		"paths in UTF-8":                 files.Zip(t),
		"paths in GBK":                   zipWithMethod(t, files, zip.Deflate, gbkNames),
		"stored":                         zipWithMethod(t, files, zip.Store, utf8Names),
		"nothing where the sizes belong": editLocalHeaders(files.Zip(t), clearDescriptorFlag),
		"another CRC in each local header": editLocalHeaders(deflated, func(h []byte) {
			clearDescriptorFlag(h)
			h[localCRC]++
		}),
		"folders as entries of their own":   zipWithFolderEntries(t, files),
		"flags that say nothing to readers": editLocalHeaders(files.Zip(t), func(h []byte) { h[localFlags] |= 2 }),
	} {
		p, err := ofd.Open(file, nil)
		if err != nil {
			t.Errorf("%s: Open = %v", name, err)
			continue
		}

		r, err := p.Verify(trustOnly(a))
		if err != nil {
			t.Errorf("%s: Verify() = %v, want nil", name, err)
			continue
		}

		if got := r.Outcome(); got != sealcheck.Passed {
			t.Errorf("%s: Outcome() = %v, want passed", name, got)
			continue
		}

		if !slices.Contains(r.Signatures[0].CoveredFiles, "/"+attachment) {
			t.Errorf("%s: Signatures[0].CoveredFiles = %v, want it to contain %v",
				name, r.Signatures[0].CoveredFiles, "/"+attachment)
		}
	}
}

// A path in an extra field must match the header, because readers may use either.
func TestUnicodePathFieldMustMatchHeader(t *testing.T) {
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

// The encodings of file names for zipWithMethod.
const (
	utf8Names = false
	gbkNames  = true
)

// zipWithMethod builds an archive without the UTF-8 flag, optionally with GBK names.
func zipWithMethod(t *testing.T, files ofdtest.Files, method uint16, gbk bool) []byte {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, file := range files {
		h := &zip.FileHeader{Name: file.Name, Method: method, NonUTF8: gbk}
		if gbk {
			h.Name = encodeGBK(t, file.Name)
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

func encodeGBK(t *testing.T, text string) string {
	t.Helper()
	encoded, err := simplifiedchinese.GBK.NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}

	return encoded
}

func zipWithFolderEntries(t *testing.T, files ofdtest.Files) []byte {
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
