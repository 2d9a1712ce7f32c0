package main

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// Most vectors about trust data differ from the default data in a single document. These functions
// define such a vector by the edits to that document and the code that it should get, which is
// either accepted or a refusal code.

// defineCase defines a vector that passes if code is accepted.
func defineCase(code trust.RefusalCode, name, description string, steps func(*world)) definition {
	return definition{name, code == accepted, description, steps}
}

// firstNational defines a vector that edits the first national list.
func firstNational(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return defineCase(code, name, description, func(w *world) {
		w.offerNational(code, edits...)
		if code != accepted {
			w.wantUnavailable()
			return
		}

		w.offerHead(accepted)
		w.wantStanding("fresh")
	})
}

// nextNational defines a vector that edits the second national list, which follows Shanghai's first
// head.
func nextNational(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return defineCase(code, name, description, func(w *world) {
		w.offerDefaults()
		w.offerNational(code, edits...)
		w.wantStanding("fresh")
	})
}

// firstList defines a vector that edits the first trust list.
func firstList(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return defineCase(code, name, description, func(w *world) {
		w.offerNational(accepted)
		w.signList(edits...)
		w.offerHead(code)
		w.wantFreshIf(code)
	})
}

// firstHead defines a vector that edits the first head.
func firstHead(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return defineCase(code, name, description, func(w *world) {
		w.offerNational(accepted)
		w.offerHead(code, edits...)
		w.wantFreshIf(code)
	})
}

// wantFreshIf expects fresh data if the province's first head was accepted, and no data otherwise.
func (p *province) wantFreshIf(code trust.RefusalCode) {
	if code == accepted {
		p.wantStanding("fresh")
	} else {
		p.wantUnavailable()
	}
}

// wantAnchorCode expects the default anchor to count if code is accepted, and otherwise to be
// rejected with code.
func (p *province) wantAnchorCode(code trust.RefusalCode) {
	if code == accepted {
		p.wantAnchor(anchorID, vector.Counts, "")
	} else {
		p.wantAnchor(anchorID, vector.Rejected, code)
	}
}

// combine returns an edit that applies all the edits in order.
func combine(edits ...edit) edit { return func(d *draft) { d.apply(edits) } }

// setEntry sets a member of the first province's entry in a national list.
func setEntry(path string, value any) edit { return set("provinces.0."+path, value) }

// setAnchor sets a member of the first anchor of a trust list.
func setAnchor(path string, value any) edit { return set("anchors.0."+path, value) }
