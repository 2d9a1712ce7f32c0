package files

import (
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// After a restart the directory has the whole log, and followers would get nothing while a Writer
// checked it. So Run reads only the small files, which give the shape of the tree, and checks each
// large one when it first copies it. Followers verify every file, so corruption can only delay
// them.

// maxRootsFileBytes exceeds the size of any subtree's file that has roots, which take 34 bytes
// each.
const maxRootsFileBytes = 64 << mirrorfile.MaxLevelsPerFile

// canDeferCheck reports whether Run may assume, without reading it, that a part in the directory is
// a file of leaves.
func (w *Writer) canDeferCheck(partName string) bool {
	n, err := mirrorfile.ParseName(partName)
	mayHaveLeaves := err == nil && n.Kind == mirrorfile.KindSubtree && n.Node.Level <= mirrorfile.MaxLeafFileLevel
	if !w.isContinuous || !mayHaveLeaves {
		return false
	}

	info, err := os.Lstat(filepath.Join(w.cfg.Dir, partName))
	return err == nil && info.Mode().IsRegular() && info.Size() > maxRootsFileBytes
}

// storedChildren returns the children of a subtree if they can be determined from the directory. To
// determine them, the source would read up to mirrorfile.MaxSubtreeLeafBytes of the log, even for a file
// of roots.
func (w *Writer) storedChildren(partName string, n statuslog.Node) (children []statuslog.Node, ok bool) {
	if w.canDeferCheck(partName) {
		return nil, true
	}

	raw, err := readRegularFile(filepath.Join(w.cfg.Dir, partName), maxRootsFileBytes)
	if err != nil {
		return nil, false
	}

	subtree, err := mirrorfile.ReadSubtree(n, raw)
	if err != nil {
		return nil, false
	}

	return subtree.Children(n), true
}

// repairIfCorrupt replaces the file of an unchecked part with raw, unless it is intact.
func (w *Writer) repairIfCorrupt(file *sentFile, raw []byte) error {
	if !file.needsCheck {
		return nil
	}

	_, err := w.sweeper.dir.readIntact(file.name, file.name)
	if err != nil {
		w.walker.forget(file.name) // Corruption may have made a file of roots look like a file of leaves.
		err = w.writeFile(file.name, raw)
	}

	file.needsCheck = err != nil
	return err
}
