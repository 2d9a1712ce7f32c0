// Package offline groups the formats that carry signed data as files: bases and deltas for mirrors, and packs for phones.
package offline
