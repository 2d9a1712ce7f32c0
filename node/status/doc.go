// Package status groups the features that publish, fetch or index statuses: the feed, offline packs, CRLs and subject keys.
package status
