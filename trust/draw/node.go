package draw

import (
	"encoding/xml"
	"math"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd"
)

// A node is an XML element. Its methods accept nil.
type node struct {
	name, text string
	file       string // path in the package
	attrs      []xml.Attr
	kids       []*node
	size       int // about its bytes with all descendants; each use is charged for them
}

// parse returns the root element of a file, or nil.
func parse(file string, data []byte, b *budget.Budget) *node {
	open := []*node{{}}
	err := ofd.ScanPage(data, b, func(name string, attrs []xml.Attr) {
		n := &node{name: name, file: file, attrs: attrs, size: 16}
		for _, a := range attrs {
			n.size += 16 + len(a.Value)
		}

		open = append(open, n)
	}, func(text string) {
		n := open[len(open)-1]
		parent := open[len(open)-2]
		n.text = text
		n.size = n.size + len(text)
		parent.kids = append(parent.kids, n)
		parent.size = parent.size + n.size
		open = open[:len(open)-1]
	})
	if err != nil {
		return nil
	}

	return open[0].kids[0]
}

func (n *node) attr(name string) string {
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

// flag returns an attribute of type xs:boolean.
func (n *node) flag(name string, otherwise bool) bool {
	if v, err := strconv.ParseBool(n.attr(name)); err == nil {
		return v
	}

	return otherwise
}

// all returns the descendants along a path of names; "*" is any name.
func (n *node) all(names ...string) (found []*node) {
	if n == nil {
		return nil
	}

	if len(names) == 0 {
		return []*node{n}
	}

	for _, k := range n.kids {
		if k.name == names[0] || names[0] == "*" {
			found = append(found, k.all(names[1:]...)...)
		}
	}

	return found
}

// one returns the first of all, or nil.
func (n *node) one(names ...string) *node {
	if found := n.all(names...); len(found) > 0 {
		return found[0]
	}

	return nil
}

func (n *node) value() string {
	if n == nil {
		return ""
	}

	return strings.TrimSpace(n.text)
}

// first returns an attribute of the first node that has it.
func first(name string, chain ...*node) string {
	for _, n := range chain {
		if v := n.attr(name); v != "" {
			return v
		}
	}

	return ""
}

// number reads a decimal number, or a hexadecimal one after "#". It returns otherwise for NaN and
// for values beyond ±10⁷.
func number(s string, otherwise float64) float64 {
	if digits, hex := strings.CutPrefix(s, "#"); hex {
		s = "0x" + digits + "p0"
	}

	if s == "" || len(s) > 40 {
		return otherwise
	}

	if v, err := strconv.ParseFloat(s, 64); err == nil && math.Abs(v) < 1e7 {
		return v
	}

	return otherwise
}

// numbers reads at most limit numbers. "g 3 v" means v three times.
func numbers(s string, limit int) (list []float64) {
	repeat := 1
	counting := false
	for word := range strings.FieldsSeq(s) {
		switch {
		case len(list) == limit:
			return list
		case word == "g":
			counting = true
		case counting:
			repeat = int(number(word, 0))
			counting = false
		default:
			for v := number(word, 0); repeat > 0 && len(list) < limit; repeat-- {
				list = append(list, v)
			}

			repeat = 1
		}
	}

	return list
}

// opacity returns the attribute Alpha, from 0 to 1.
func (n *node) opacity() float64 { return unit(number(n.attr("Alpha"), 255) / 255) }

func unit(v float64) float64 { return min(1, max(0, v)) }
