package access

// A Change describes province settings or removals that have come into force. An edited principal
// is both withdrawn and granted.
type Change struct {
	Source
	Granted, Withdrawn []Principal
}

// Observe calls f with the present principals, and then after each Set. f must neither block nor use t.
func (t *Tokens) Observe(f func(Change)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.observe = f
	t.report(nil)
}

// report tells the observer how the principals differ from earlier ones. The caller holds mu.
func (t *Tokens) report(earlier map[string]Principal) {
	if t.observe != nil {
		s := t.current.Load()
		t.observe(Change{s.Source, without(s.principals, earlier), without(earlier, s.principals)})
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
