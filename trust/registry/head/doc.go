// Package head implements heads, the signed statements by which a province publishes its current state.
//
// If no revocation arrives from a province, a verifier cannot tell whether there was none or
// whether they are being withheld. Each province's cluster therefore signs a head at least every
// headInterval, with the time, the digest of its trust list, and the size and Merkle root of its
// status log. A head is thus the signed tree head of RFC 6962, combined with the timestamp and
// snapshot of TUF 1.0. Heads are numbered within an epoch. Only the national list can start a new
// epoch, for example after a key was stolen.
//
// Read validates a single head, Verified defines the order of the remaining checks, and Contradicts
// detects every equivocation that two heads alone can prove. The package does not fetch or compare
// the pinned data, and it reads no clock. docs/spec.md specifies the format.
package head
