package draw

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/verdict"
)

// ErrNotJudged is returned when a verdict is about another credential, or did not find the
// signature to be a listed issuer's.
var ErrNotJudged = errors.New("no verdict has found a listed issuer's signature on the file")

// A Document is the signed part of an OFD file. It is not safe for concurrent use.
type Document struct {
	files  *ofd.View
	budget *budget.Budget
	root   *node
	pages  []*node
	stamps []*stamp

	shared resources         // of all pages
	trees  map[string]*node  // by path; nil if unreadable
	fonts  map[string]*font  // by path; nil if unreadable
	images map[string]*Image // likewise
}

type resources map[resourceID]*node

// A resourceID names a resource or template by its element's name and its ID.
type resourceID struct{ kind, id string }

// Open returns the pages of c, an OFD file, on which v is the verdict. v need not be valid: a
// revoked licence has a page too. It decides which seals are drawn. The issuer's later signatures
// count only if c is from v.Document. All work on the document is charged to b, except that the
// budget under which c was read pays for verifying its signatures again.
//
// The error is ErrNotJudged or one of ofd.Signed: ofd.ErrOtherFormat, a budget error or a
// trust.Refusal.
func Open(c *credential.Credential, v *verdict.Verdict, b *budget.Budget) (*Document, error) {
	if c == nil || v == nil || v.Credential == nil || v.Credential.Digest != c.Digest {
		return nil, ErrNotJudged
	}

	// Only verdict.JudgeAlone hands over the file of an unlisted signer. Its seals are not drawn.
	isListed := v.Issuer != nil && passed(v, verdict.StepSignature)
	if !isListed && v.Document() == nil {
		return nil, ErrNotJudged
	}

	d, err := openSigned(c, b)
	if err != nil {
		return nil, err
	}

	issuers, others := sealsPassed(v)
	for _, s := range d.stamps {
		if (s.IsByIssuer && !issuers) || (!s.IsByIssuer && !others) {
			s.Picture = nil
		}
	}

	return d, nil
}

// OpenOwn is Open for a file that the caller vouches for, such as a licence in its own store. No
// trust list is consulted: the signatures need only verify under the certificates that they carry.
// All of them count as the issuer's, so never show a stranger's file with it. The errors are those
// of ofd.Read and ofd.Signed.
func OpenOwn(file []byte, b *budget.Budget) (*Document, error) {
	c, err := ofd.Read(file, b)
	if err != nil {
		return nil, err
	}

	return openSigned(c.Extend(func(*credential.Credential) bool { return true }), b)
}

func passed(v *verdict.Verdict, step verdict.Step) bool {
	return slices.ContainsFunc(v.Checks, func(c verdict.Check) bool {
		return c.Step == step && c.Outcome == verdict.Passed
	})
}

// sealsPassed reports whether v accepts the issuer's seals, and those of the older signatures. A
// verdict does not say which of the others is at fault, so they pass or fail together.
func sealsPassed(v *verdict.Verdict) (issuers, others bool) {
	issuers = passed(v, verdict.StepChain) &&
		passed(v, verdict.StepStanding) &&
		!slices.ContainsFunc(v.Reasons, func(r verdict.Reason) bool {
			return r.Outcome != verdict.Passed &&
				(strings.HasPrefix(string(r.Finding), "seal-") || r.Finding == verdict.TimeStampInvalid)
		})

	return issuers, issuers && passed(v, verdict.StepFormat)
}

func openSigned(c *credential.Credential, b *budget.Budget) (*Document, error) {
	files, err := ofd.SignedView(c)
	if err != nil {
		return nil, err
	}

	return open(files, b)
}

func open(files *ofd.View, b *budget.Budget) (*Document, error) {
	d := &Document{
		files:  files,
		budget: b,
		shared: resources{},
		trees:  map[string]*node{},
		fonts:  map[string]*font{},
		images: map[string]*Image{},
	}
	for _, s := range files.Stamps {
		d.stamps = append(d.stamps, &stamp{Stamp: s, places: parse("", s.XML, b).all("SignedInfo", "StampAnnot")})
	}

	d.root = d.load(&node{}, files.Root)
	d.pages = d.root.all("Pages", "Page")
	for _, n := range d.root.all("CommonData", "*") {
		switch n.name {
		case "PublicRes", "DocumentRes":
			d.addResources(d.shared, n)
		case "TemplatePage":
			d.shared[resourceID{n.name, n.attr("ID")}] = n
		}
	}

	if err := b.Err(); err != nil {
		return nil, err
	}

	if len(d.pages) == 0 {
		return nil, trust.Refuse(trust.Malformed, "the root of the document is unreadable or names no page")
	}

	return d, nil
}

// Pages returns the number of pages, which is at least 1.
func (d *Document) Pages() int { return len(d.pages) }

// load returns the root element of the XML file that ref names in the file of from, or nil.
func (d *Document) load(from *node, ref string) *node {
	if from == nil || d.budget.Charge(1, budget.Lookup) != nil {
		return nil
	}

	file, data := d.files.File(from.file, ref)
	if _, seen := d.trees[file]; !seen && file != "" {
		d.trees[file] = parse(file, data, d.budget)
	}

	return d.trees[file]
}

// addResources reads a list of resources. A missing list is no fault until an object needs one of
// its entries.
func (d *Document) addResources(to resources, ref *node) {
	for _, n := range d.use(d.load(ref, ref.value())).all("*", "*") {
		to[resourceID{n.name, n.attr("ID")}] = n
	}
}

// use charges for reading n once more. It returns nil if the budget is spent.
func (d *Document) use(n *node) *node {
	if n == nil || d.budget.Charge(n.size, 2*budget.Byte) != nil {
		return nil
	}

	return n
}

// resourceFile returns the file that a child of a resource names, or "" and nil. Vendors count from
// the list's BaseLoc or from the list.
func (d *Document) resourceFile(ref *node) (file string, data []byte) {
	if ref == nil {
		return "", nil
	}

	base := d.trees[ref.file].attr("BaseLoc")
	if !strings.HasPrefix(ref.value(), "/") && d.budget.Charge(len(base), budget.Byte) == nil {
		if file, data = d.files.File(ref.file, path.Join(base, ref.value())); file != "" {
			return file, data
		}
	}

	return d.files.File(ref.file, ref.value())
}
