//go:build long

package tier

func init() { enabled[Long] = true }
