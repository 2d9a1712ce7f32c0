// Package status groups the features that publish, fetch or index statuses: the feed, offline packs, CRLs, Token Status Lists and their keys.
package status
