package signing

import "os"

// ReplacePending makes the list in the envelope raw the pending one, in a single write. The caller
// decides whether an existing pending list may be dropped.
func (l *Lifecycle[D]) ReplacePending(raw []byte) (*Progress, error) { return l.savePending(raw) }

// Unpublish retracts the last published list and renames its file to *.void. The list must never
// have reached a node.
func (l *Lifecycle[D]) Unpublish() error {
	header := l.kind.Header(l.lastPublished)
	file := publishedFile(l.dir, header.Epoch, header.Number)
	if err := os.Rename(file, file+".void"); err != nil {
		return err
	}

	lifecycle, err := Load(l.dir, l.kind)
	if err == nil {
		*l = *lifecycle
	}

	return err
}
