package draw

import (
	"encoding/xml"
	"math"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd"
)

// An xmlNode is an XML element. Its methods accept nil.
type xmlNode struct {
	name, text string
	file       string // path in the package
	attrs      []xml.Attr
	children   []*xmlNode
	size       int // approximate size in bytes, including descendants; charged on each use
}

// parseXML returns the root element of a file, or nil.
func parseXML(file string, data []byte, b *budget.Budget) *xmlNode {
	stack := []*xmlNode{{}}
	err := ofd.ScanPage(data, b, func(name string, attrs []xml.Attr) {
		n := &xmlNode{name: name, file: file, attrs: attrs, size: 16}
		for _, a := range attrs {
			n.size += 16 + len(a.Value)
		}

		stack = append(stack, n)
	}, func(text string) {
		n := stack[len(stack)-1]
		parent := stack[len(stack)-2]
		n.text = text
		n.size += len(text)
		parent.children = append(parent.children, n)
		parent.size += n.size
		stack = stack[:len(stack)-1]
	})
	if err != nil {
		return nil
	}

	return stack[0].children[0]
}

func (n *xmlNode) attr(name string) string {
	if n == nil {
		return ""
	}

	for _, a := range n.attrs {
		if a.Name.Local == name && a.Name.Space != "xmlns" {
			return strings.TrimSpace(a.Value)
		}
	}

	return ""
}

// boolAttr returns an attribute of type xs:boolean.
func (n *xmlNode) boolAttr(name string, fallback bool) bool {
	if v, err := strconv.ParseBool(n.attr(name)); err == nil {
		return v
	}

	return fallback
}

// findAll returns the descendants along a path of names; "*" is any name.
func (n *xmlNode) findAll(names ...string) (matches []*xmlNode) {
	if n == nil {
		return nil
	}

	if len(names) == 0 {
		return []*xmlNode{n}
	}

	for _, child := range n.children {
		if child.name == names[0] || names[0] == "*" {
			matches = append(matches, child.findAll(names[1:]...)...)
		}
	}

	return matches
}

// find returns the first result of findAll, or nil.
func (n *xmlNode) find(names ...string) *xmlNode {
	if matches := n.findAll(names...); len(matches) > 0 {
		return matches[0]
	}

	return nil
}

func (n *xmlNode) trimmedText() string {
	if n == nil {
		return ""
	}

	return strings.TrimSpace(n.text)
}

// firstAttr returns an attribute of the first node that has it.
func firstAttr(name string, chain ...*xmlNode) string {
	for _, n := range chain {
		if v := n.attr(name); v != "" {
			return v
		}
	}

	return ""
}

// parseNumber reads a decimal number, or a hexadecimal one after "#". It returns fallback for NaN
// and for values beyond ±10⁷.
func parseNumber(s string, fallback float64) float64 {
	if digits, isHex := strings.CutPrefix(s, "#"); isHex {
		s = "0x" + digits + "p0"
	}

	if s == "" || len(s) > 40 {
		return fallback
	}

	if v, err := strconv.ParseFloat(s, 64); err == nil && math.Abs(v) < 1e7 {
		return v
	}

	return fallback
}

// parseNumbers reads at most limit numbers. "g 3 v" means v three times.
func parseNumbers(s string, limit int) (list []float64) {
	repeatCount := 1
	expectCount := false
	for word := range strings.FieldsSeq(s) {
		switch {
		case len(list) == limit:
			return list
		case word == "g":
			expectCount = true
		case expectCount:
			repeatCount = int(parseNumber(word, 0))
			expectCount = false
		default:
			for v := parseNumber(word, 0); repeatCount > 0 && len(list) < limit; repeatCount-- {
				list = append(list, v)
			}

			repeatCount = 1
		}
	}

	return list
}

// opacity returns the attribute Alpha, from 0 to 1.
func (n *xmlNode) opacity() float64 { return clampUnit(parseNumber(n.attr("Alpha"), 255) / 255) }

func clampUnit(v float64) float64 { return min(1, max(0, v)) }
