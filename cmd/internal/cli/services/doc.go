// Package services has the commands for a province's licence store, the system from which a node
// fetches credentials when another province queries them. `hutong store` is a small such store, and
// `hutong adapter` concerns a store with an interface of its own.
package services
