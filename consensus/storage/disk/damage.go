package disk

import (
	"errors"
	"fmt"
)

// A DamagedError reports a corrupt file.
type DamagedError struct {
	Path string // the file, or its directory if the file is unknown
	Err  error  // the cause
}

// Damaged wraps err in a DamagedError, unless it already contains one.
func Damaged(path string, err error) error {
	if IsDamaged(err) {
		return err
	}

	return &DamagedError{path, err}
}

// Error names the file.
func (e *DamagedError) Error() string { return fmt.Sprintf("%s is damaged: %v", e.Path, e.Err) }

// Unwrap returns the cause.
func (e *DamagedError) Unwrap() error { return e.Err }

// IsDamaged reports whether err contains a DamagedError.
func IsDamaged(err error) bool {
	var damaged *DamagedError
	return errors.As(err, &damaged)
}
