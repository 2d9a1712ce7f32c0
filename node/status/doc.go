// Package status groups the features that publish, fetch or index statuses: the feed, offline packs, Token Status Lists and their keys.
package status
