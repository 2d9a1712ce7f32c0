//go:build integration

package packs

const MaxPacks = maxConcurrentSends
