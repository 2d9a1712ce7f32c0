package signing

import "os"

// Replace makes the list in the envelope raw the pending one, in a single write. The caller decides
// whether another may be dropped.
func (l *Lifecycle[D]) Replace(raw []byte) (*Progress, error) { return l.savePending(raw) }

// Unpublish takes back the last published list, which no node may ever have received. It renames
// its file to *.void.
func (l *Lifecycle[D]) Unpublish() error {
	h := l.rules.Header(l.last)
	file := publishedFile(l.dir, h.Epoch, h.Number)
	if err := os.Rename(file, file+".void"); err != nil {
		return err
	}

	loaded, err := Load(l.dir, l.rules)
	if err == nil {
		*l = *loaded
	}

	return err
}
