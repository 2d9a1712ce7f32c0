//go:build integration

package tier

func init() { enabled[Integration] = true }
