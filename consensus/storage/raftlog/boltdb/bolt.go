// Package bolt stands in for github.com/boltdb/bolt, through a replace directive in go.work. That
// module was abandoned in 2018 and does not compile for loong64. raft-boltdb imports it only to
// migrate old files, which bbolt can read, so this package forwards the few names that raft-boltdb
// needs to bbolt.
package bolt

import (
	"os"

	"go.etcd.io/bbolt"
)

// Options is bbolt.Options.
type Options = bbolt.Options

// Open calls bbolt.Open.
func Open(path string, mode os.FileMode, options *Options) (*bbolt.DB, error) {
	return bbolt.Open(path, mode, options)
}
