//go:build encrypted

package consensus

func init() { encrypted = true }
