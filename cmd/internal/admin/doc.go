// Package admin groups the work of each role with its offline keys: the coordinator, the province and the authority.
package admin
