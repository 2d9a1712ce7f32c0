package formats

import "unsafe"

// unsafeBytes returns the bytes of text without copying. Callers must not modify them. Files have
// up to 32 MiB, and copying one of 300 KiB would take a third of the verdict's time.
func unsafeBytes(text string) []byte { return unsafe.Slice(unsafe.StringData(text), len(text)) }
