// Package trust defines the value types that all of Hutong's signed formats share: digests, key
// ids, province codes, times in whole seconds, and refusals.
//
// Each Chinese province runs a cluster that verifies the electronic credentials of all provinces.
// The packages below trust are the rules by which it does so. A coordinator signs the national list
// of the member provinces (registry/national). Each province signs a trust list of its issuing
// authorities (registry/list), keeps a Merkle log of their revocations (status/statuslog), and
// regularly signs a head over both (registry/head). The packages below credential parse the
// credentials, and package verdict judges one against that data.
//
// The rules take bytes and a time and return values, without network, disk or clock. A node, a
// mirror and the command line therefore reach the same result from the same data.
//
// A Refusal is the error for input that breaks a rule; its code names the rule. Digest, KeyID and
// Subject are distinct types, so that one 32-byte value cannot be passed for another.
package trust
