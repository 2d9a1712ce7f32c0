// Package services implements the commands for a province's licence store, the system from which a
// node fetches credentials when another province queries them. `hutong store` is a small licence
// store, and `hutong adapter` connects a store that has its own interface.
package services
