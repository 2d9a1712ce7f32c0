package draw

import (
	"errors"
	"path"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/verdict"
)

// ErrNotJudged is returned when a verdict is about a different credential, or did not find the
// signature to be a listed issuer's.
var ErrNotJudged = errors.New("no verdict has found a listed issuer's signature on the file")

// A Document is the signed part of an OFD file. It is not safe for concurrent use.
type Document struct {
	view     *ofd.View
	budget   *budget.Budget
	root     *xmlNode
	pageRefs []*xmlNode
	stamps   []*stamp

	sharedResources resources           // available to all pages
	xmlTrees        map[string]*xmlNode // by path; nil if unreadable
	fonts           map[string]*font    // by path; nil if unreadable
	images          map[string]*Image   // by path; nil if unreadable
}

type resources map[resourceID]*xmlNode

// A resourceID names a resource or template by its element's name and its ID.
type resourceID struct{ kind, id string }

// Open returns the pages of c, an OFD file, whose verdict is v. The verdict need not be valid,
// because a revoked licence can be shown too. The verdict decides which seals are drawn. The
// issuer's later signatures count only if c is from v.Document. All work on the document is charged
// to b, except that the budget under which c was read pays for verifying its signatures again.
//
// The error is ErrNotJudged or one of ofd.SignedView: ofd.ErrNotOFD, a budget error or a
// trust.Refusal.
func Open(c *credential.Credential, v *verdict.Verdict, b *budget.Budget) (*Document, error) {
	if c == nil || v == nil || v.Credential == nil || v.Credential.Digest != c.Digest {
		return nil, ErrNotJudged
	}

	// Only verdict.JudgeStandalone hands over the file of an unlisted signer.
	isListed := v.Issuer != nil && v.Outcome(verdict.StepSignature) == verdict.Passed
	if !isListed && v.Document() == nil {
		return nil, ErrNotJudged
	}

	doc, err := openSigned(c, b)
	if err != nil {
		return nil, err
	}

	issuerSealsOK, otherSealsOK := sealsPassed(v)
	for _, s := range doc.stamps {
		s.isMakerUnchecked = !isListed
		if (s.IsByIssuer && !issuerSealsOK) || (!s.IsByIssuer && !otherSealsOK) {
			s.Picture = nil
		}
	}

	return doc, nil
}

// OpenTrusted is Open for a file that the caller vouches for, such as a licence in its own store.
// No trust list is consulted: the signatures need only verify under the certificates that they
// carry. All of them count as the issuer's, so never show a stranger's file with it. The errors are
// those of ofd.Read and ofd.SignedView.
func OpenTrusted(file []byte, b *budget.Budget) (*Document, error) {
	c, err := ofd.Read(file, b)
	if err != nil {
		return nil, err
	}

	return openSigned(c.WithLastIssuerSignature(func(*credential.Credential) bool { return true }), b)
}

// hasProblem reports whether a step failed or was undecided. Without a trust list some steps are
// skipped, which is not a finding against a seal.
func hasProblem(v *verdict.Verdict, step verdict.Step) bool {
	outcome := v.Outcome(step)
	return outcome != verdict.Passed && outcome != verdict.Skipped
}

// sealsPassed reports whether v accepts the issuer's seals, and those of the older signatures. A
// verdict does not say which of the others is at fault, so they pass or fail together.
func sealsPassed(v *verdict.Verdict) (issuerSealsOK, otherSealsOK bool) {
	issuerSealsOK = !hasProblem(v, verdict.StepChain) && !hasProblem(v, verdict.StepStanding) && !v.HasSealProblem()
	return issuerSealsOK, issuerSealsOK && !hasProblem(v, verdict.StepFormat)
}

func openSigned(c *credential.Credential, b *budget.Budget) (*Document, error) {
	view, err := ofd.SignedView(c)
	if err != nil {
		return nil, err
	}

	return newDocument(view, b)
}

func newDocument(view *ofd.View, b *budget.Budget) (*Document, error) {
	doc := &Document{
		view:            view,
		budget:          b,
		sharedResources: resources{},
		xmlTrees:        map[string]*xmlNode{},
		fonts:           map[string]*font{},
		images:          map[string]*Image{},
	}
	for _, s := range view.Stamps {
		doc.stamps = append(
			doc.stamps,
			&stamp{Stamp: s, annotations: parseXML("", s.XML, b).findAll("SignedInfo", "StampAnnot")},
		)
	}

	doc.root = doc.loadXML(&xmlNode{}, view.Root)
	doc.pageRefs = doc.root.findAll("Pages", "Page")
	for _, n := range doc.root.findAll("CommonData", "*") {
		switch n.name {
		case "PublicRes", "DocumentRes":
			doc.addResources(doc.sharedResources, n)
		case "TemplatePage":
			doc.sharedResources[resourceID{n.name, n.attr("ID")}] = n
		}
	}

	if err := b.Err(); err != nil {
		return nil, err
	}

	if len(doc.pageRefs) == 0 {
		return nil, trust.Refuse(trust.Malformed, "the root of the document is unreadable or names no page")
	}

	return doc, nil
}

// PageCount returns the number of pages, which is at least 1.
func (d *Document) PageCount() int { return len(d.pageRefs) }

// loadXML returns the root element of the XML file that ref names, or nil. ref is resolved against
// the file that contains referrer.
func (d *Document) loadXML(referrer *xmlNode, ref string) *xmlNode {
	if referrer == nil || d.budget.Charge(1, budget.CostPerLookup) != nil {
		return nil
	}

	file, data := d.view.File(referrer.file, ref)
	if _, seen := d.xmlTrees[file]; !seen && file != "" {
		d.xmlTrees[file] = parseXML(file, data, d.budget)
	}

	return d.xmlTrees[file]
}

// addResources reads a list of resources. A missing list is not an error until an object needs one
// of its entries.
func (d *Document) addResources(dst resources, ref *xmlNode) {
	for _, n := range d.chargeNode(d.loadXML(ref, ref.trimmedText())).findAll("*", "*") {
		dst[resourceID{n.name, n.attr("ID")}] = n
	}
}

// chargeNode charges for reading n once more. It returns nil if the budget is spent.
func (d *Document) chargeNode(n *xmlNode) *xmlNode {
	if n == nil || d.budget.Charge(n.size, 2*budget.CostPerByte) != nil {
		return nil
	}

	return n
}

// resourceFile returns the file that a child of a resource names, or "" and nil. Depending on the
// vendor, the path is relative to the resource list's BaseLoc or to the list itself.
func (d *Document) resourceFile(ref *xmlNode) (file string, data []byte) {
	if ref == nil {
		return "", nil
	}

	base := d.xmlTrees[ref.file].attr("BaseLoc")
	if !strings.HasPrefix(ref.trimmedText(), "/") && d.budget.Charge(len(base), budget.CostPerByte) == nil {
		if file, data = d.view.File(ref.file, path.Join(base, ref.trimmedText())); file != "" {
			return file, data
		}
	}

	return d.view.File(ref.file, ref.trimmedText())
}
