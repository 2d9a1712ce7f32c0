package copies

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"

	"github.com/beevik/etree"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

const (
	entryFile = "/OFD.xml"
	namespace = "http://www.ofdspec.org/2016"
)

// copyFieldPattern matches the names of the copy's fields in GB/T 36903, 5.4.
var copyFieldPattern = regexp.MustCompile(`(?i)^(加注件|certificate[ _-]?copy|jzj(zzsj|zzz|zzsy|yxqjzsj)$)`)

var errStructure = errors.New("the file must contain one document in one version, with readable pages and resources")

// A draft is a copy before sealing.
type draft struct {
	original    *ofd.Package
	paths       []string                  // the paths of the copy's files
	editedRoots map[string]*etree.Element // root elements by path
	body        *etree.Element            // DocBody of the entry file
	stampAnnots []string                  // the positions of the original's seal
	lastID      uint64                    // the highest object ID in use
}

// newDraft returns the content that lockingSig covers, with the watermark on every page.
func newDraft(pkg *ofd.Package, lockingSig *ofd.Signature, watermark []string) (*draft, error) {
	d := &draft{original: pkg, paths: pkg.ContentPaths(lockingSig), editedRoots: map[string]*etree.Element{}}
	entryRoot, _ := d.editFile("/", entryFile)
	signatureRoot := d.parseFile(lockingSig.File)
	if entryRoot == nil ||
		signatureRoot == nil ||
		len(entryRoot.SelectElements("DocBody")) != 1 ||
		entryRoot.FindElement("DocBody/Versions/Version") != nil {
		return nil, errStructure
	}

	d.body = entryRoot.SelectElement("DocBody")
	ensureChild(d.body, "Signatures").SetText("/" + ofdbuild.SignatureListFile)
	for _, stamp := range signatureRoot.FindElements("SignedInfo/StampAnnot") {
		stamp.Space = "ofd"
		d.stampAnnots = append(d.stampAnnots, string(serialize(stamp)))
	}

	return d, d.watermarkPages(watermark)
}

// parseFile returns the root element of one of the original's files, or nil.
func (d *draft) parseFile(path string) *etree.Element {
	data, _ := d.original.File(path)
	doc := etree.NewDocument()
	doc.ReadSettings.CharsetReader = func(label string, r io.Reader) (io.Reader, error) {
		if _, ok := charset.Lookup(label); !ok {
			return r, nil // the decoder rejects invalid UTF-8
		}

		return charset.NewXMLReader(label, r)
	}

	if doc.ReadFromBytes(data) != nil {
		return nil
	}

	return doc.Root()
}

// editFile returns the root element and path of the file that ref names relative to base, or nil.
// Changes to the element become part of the copy.
func (d *draft) editFile(base, ref string) (*etree.Element, string) {
	path, found := d.original.Resolve(base, ref)
	if !found || !slices.Contains(d.paths, path) {
		return nil, ""
	}

	if d.editedRoots[path] == nil {
		d.editedRoots[path] = d.parseFile(path)
	}

	return d.editedRoots[path], path
}

func (d *draft) newID() string {
	d.lastID++
	return strconv.FormatUint(d.lastID, 10)
}

// seal returns the OFD file with this metadata.
func (d *draft) seal(items []ofd.MetadataItem, sealer Sealer, now trust.Time) ([]byte, error) {
	for _, name := range []string{"CustomData", "CuslomData"} { // package ofd reads both, at any depth
		for _, oldItem := range d.editedRoots[entryFile].FindElements(".//" + name) {
			oldItem.Parent().RemoveChild(oldItem)
		}
	}

	metadata := ensureChild(ensureChild(d.body, "DocInfo"), "CustomDatas")
	for _, item := range items {
		addChild(metadata, "CustomData", "Name", item.Name).SetText(item.Value)
	}

	files := ofdbuild.Files{}
	for _, path := range d.paths {
		data, _ := d.original.File(path)
		if root := d.editedRoots[path]; root != nil {
			data = append([]byte(xml.Header), serialize(root)...)
		}

		files = append(files, ofdbuild.File{Name: path[1:], Data: data})
	}

	files = files.WithFile(
		ofdbuild.SignatureListFile,
		[]byte(`<ofd:Signatures xmlns:ofd="`+namespace+`"></ofd:Signatures>`),
	)
	files, err := files.Seal(sealer.Seal, sealer.Key, sealer.Certificate, now, d.stampAnnots...)
	if err != nil {
		return nil, err
	}

	file, err := files.Zip()
	if err != nil {
		return nil, err
	}

	_, report, err := openAndVerify(file, now)
	if err != nil || len(report.Signatures) != 1 || !isLockingSignature(&report.Signatures[0]) {
		return nil, ErrInvalidSealer
	}

	return file, nil
}

func serialize(e *etree.Element) []byte {
	var b bytes.Buffer
	e.WriteTo(&b, &etree.WriteSettings{CanonicalText: true, CanonicalAttrVal: true})
	return b.Bytes()
}

// addChild appends an element in its parent's namespace. attributes alternates names and values.
func addChild(parent *etree.Element, name string, attributes ...string) *etree.Element {
	e := parent.CreateElement(name)
	e.Space = parent.Space
	for pair := range slices.Chunk(attributes, 2) {
		e.CreateAttr(pair[0], pair[1])
	}

	return e
}

// ensureChild returns the first child with this name, which it adds if necessary.
func ensureChild(parent *etree.Element, name string) *etree.Element {
	if e := parent.SelectElement(name); e != nil {
		return e
	}

	return addChild(parent, name)
}
