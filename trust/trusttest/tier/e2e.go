//go:build e2e

package tier

func init() { enabled[E2E] = true }
