package access

import "github.com/hutong-project/hutong/trust"

// A Change describes a version of the token file that has come into force. An edited principal is both withdrawn and granted.
type Change struct {
	File               trust.Digest // SM3 of the file
	Granted, Withdrawn []Principal
}

// Observe calls f with the present principals, and then after each reload. f must neither block nor use t.
func (t *Tokens) Observe(f func(Change)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.observe = f
	t.report(nil)
}

// report tells the observer how the principals differ from earlier ones. The caller holds mu.
func (t *Tokens) report(earlier map[string]Principal) {
	if t.observe != nil {
		t.observe(Change{t.digest, without(t.principals, earlier), without(earlier, t.principals)})
	}
}

func without(all, others map[string]Principal) (rest []Principal) {
	for digest, p := range all {
		if !others[digest].Equal(p) {
			rest = append(rest, p)
		}
	}
	return rest
}
