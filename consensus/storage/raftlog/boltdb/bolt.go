// Package bolt replaces github.com/boltdb/bolt, which was abandoned in 2018 and does not compile for loong64. raft-boltdb imports it
// only to migrate old files, which bbolt can read.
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
