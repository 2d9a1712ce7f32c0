package main

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// Most vectors about trust data differ from the usual data in one document. These functions define
// them by the code that this document gets, which is accepted or a refusal, and by its edits.

// expecting defines a vector that passes if code is accepted.
func expecting(code trust.RefusalCode, name, description string, steps func(*world)) definition {
	return definition{name, code == accepted, description, steps}
}

// firstNational edits the first national list.
func firstNational(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return expecting(code, name, description, func(w *world) {
		w.national(code, edits...)
		if code != accepted {
			w.wantUnavailable()
			return
		}

		w.head(accepted)
		w.wantStanding("fresh")
	})
}

// nextNational edits the second national list, which follows Shanghai's first head.
func nextNational(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return expecting(code, name, description, func(w *world) {
		w.begin()
		w.national(code, edits...)
		w.wantStanding("fresh")
	})
}

// firstList edits the first trust list.
func firstList(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return expecting(code, name, description, func(w *world) {
		w.national(accepted)
		w.list(edits...)
		w.head(code)
		w.wantFreshIf(code)
	})
}

// firstHead edits the first head.
func firstHead(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return expecting(code, name, description, func(w *world) {
		w.national(accepted)
		w.head(code, edits...)
		w.wantFreshIf(code)
	})
}

// wantFreshIf expects fresh data if the province's first head was accepted, and otherwise none.
func (p *province) wantFreshIf(code trust.RefusalCode) {
	if code == accepted {
		p.wantStanding("fresh")
	} else {
		p.wantUnavailable()
	}
}

// wantCountingIf expects that the usual anchor counts, or is rejected with code.
func (p *province) wantCountingIf(code trust.RefusalCode) {
	if code == accepted {
		p.wantAnchor(anchorID, vector.Counts, "")
	} else {
		p.wantAnchor(anchorID, vector.Rejected, code)
	}
}

// all combines edits.
func all(edits ...edit) edit { return func(d *draft) { d.apply(edits) } }

// inEntry sets a member of the first province's entry in a national list.
func inEntry(path string, value any) edit { return set("provinces.0."+path, value) }

// inAnchor sets a member of the first anchor of a trust list.
func inAnchor(path string, value any) edit { return set("anchors.0."+path, value) }
