// Package publish groups the features through which a node hands out its data: the signed lists
// (lists), status changes for other systems' databases (feed), files for mirrors (mirrorfiles),
// and the addresses of the province's servers (addresses). Package settingsync spreads the tokens
// and shared configuration that the operator has signed among the province's nodes.
package publish
