package pebbledb

// MinCacheSize returns the size in bytes of a cache that has 8 MiB for blocks. Pebble charges two
// memtables to the cache: the one in use, and one that it flushes or keeps for reuse. Once they
// have grown, a cache of only their size keeps nothing, and every read goes to the files.
func MinCacheSize(memTableSize uint64) int64 { return 2*int64(memTableSize) + 8<<20 }
