// Package limit shares scarce resources among client addresses, so that one client cannot lock out the others.
//
// A Queue makes short work wait for its turn. Slots admit long work at once or not at all, and evict whoever holds too much or is too
// slow. Address says which clients count as one. The rate of requests is the business of access.AddressFilter.
package limit
