package files

import (
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// After a restart the directory has the whole log, and followers would get nothing while a Writer
// checked it. So Run reads only the small files, which give the shape of the tree, and checks each
// large one when it first copies it. Followers verify every file, so damage can only delay them.

// maxRootsBytes exceeds the size of any subtree's file that has roots, which take 34 bytes each.
const maxRootsBytes = 64 << delta.MaxStride

// checksLater reports whether Run takes a part in the directory for a file of leaves without
// reading it.
func (w *Writer) checksLater(part string) bool {
	n, err := delta.ParseName(part)
	mayHaveLeaves := err == nil && n.Kind == delta.KindSubtree && n.Node.Level <= delta.MaxRunLevel
	if !w.running || !mayHaveLeaves {
		return false
	}

	info, err := os.Lstat(filepath.Join(w.cfg.Dir, part))
	return err == nil && info.Mode().IsRegular() && info.Size() > maxRootsBytes
}

// storedChildren returns the children of a subtree if the directory tells them. The source would
// read up to delta.MaxRunBytes of the log for that, even for a file of roots.
func (w *Writer) storedChildren(part string, n statuslog.Node) (children []statuslog.Node, ok bool) {
	if w.checksLater(part) {
		return nil, true
	}

	raw, err := readRegular(filepath.Join(w.cfg.Dir, part), maxRootsBytes)
	if err != nil {
		return nil, false
	}

	subtree, err := delta.ReadSubtree(n, raw)
	if err != nil {
		return nil, false
	}

	return subtree.Children(n), true
}

// repair replaces the file of an unchecked part with raw, unless it is intact.
func (w *Writer) repair(s *sending, raw []byte) error {
	if !s.unchecked {
		return nil
	}

	_, err := w.sweeper.dir.read(s.name, s.name)
	if err != nil {
		w.walker.forget(s.name) // damage may have made a file of roots look like one of leaves
		err = w.write(s.name, raw)
	}

	s.unchecked = err != nil
	return err
}
