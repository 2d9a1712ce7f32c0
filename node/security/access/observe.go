package access

// A PrincipalsChange describes province settings or removals that have come into force. An edited
// principal is both withdrawn and granted.
type PrincipalsChange struct {
	SettingsInfo
	Granted, Withdrawn []Principal
}

// SetObserver calls f with the current principals, and again after each Set. f must neither block
// nor use t.
func (t *Tokens) SetObserver(f func(PrincipalsChange)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.observer = f
	t.notifyObserver(nil)
}

// notifyObserver tells the observer how the current principals differ from prev. The caller must
// hold mu.
func (t *Tokens) notifyObserver(prev map[string]Principal) {
	if t.observer != nil {
		s := t.current.Load()
		t.observer(
			PrincipalsChange{
				s.SettingsInfo,
				difference(s.principalsByDigest, prev),
				difference(prev, s.principalsByDigest),
			},
		)
	}
}

func difference(principals, exclude map[string]Principal) (rest []Principal) {
	for digest, p := range principals {
		if !exclude[digest].Equal(p) {
			rest = append(rest, p)
		}
	}

	return rest
}
