package disk

import (
	"errors"
	"fmt"
)

// A CorruptionError reports a corrupt file.
type CorruptionError struct {
	Path string // the file, or its directory if the file is unknown
	Err  error  // the cause
}

// NewCorruptionError wraps err in a CorruptionError, unless it already contains one.
func NewCorruptionError(path string, err error) error {
	if IsCorrupt(err) {
		return err
	}

	return &CorruptionError{path, err}
}

// Error names the file.
func (e *CorruptionError) Error() string { return fmt.Sprintf("%s is corrupt: %v", e.Path, e.Err) }

// Unwrap returns the cause.
func (e *CorruptionError) Unwrap() error { return e.Err }

// IsCorrupt reports whether err contains a CorruptionError.
func IsCorrupt(err error) bool {
	var corruptionErr *CorruptionError
	return errors.As(err, &corruptionErr)
}
