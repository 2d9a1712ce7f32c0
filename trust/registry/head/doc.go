// Package head implements heads. A province's cluster signs a head at least every headInterval, to pin its trust list and status log
// and to prove that it is alive. A head combines the timestamp and snapshot of TUF 1.0 with the checkpoint of a transparency log.
// docs/formats/head.md specifies the format.
//
// Read validates a single head, Verified defines the order of the further checks, and Contradicts detects every equivocation that two
// heads alone can prove. The package does not fetch or compare the pinned data, and it reads no clock.
package head
