// Package limit shares scarce resources, such as processor time and memory, among client addresses.
// Most routes need no token, so with a single global limit one client could use it up and lock out
// all others.
//
// A FairQueue is for short work: callers wait, and free slots go to the waiting addresses in
// round-robin order. Slots is for long work, such as a batch or a download: a request is admitted
// at once or refused, and when all slots are taken it may evict a request of an address that has
// more than its share or that is too slow. AddressGroup defines which clients count as one.
// MemoryBudget and MaxConcurrentFiles derive limits from the memory of the process. The request
// rate is limited elsewhere, by access.AddressFilter.
package limit
