// Package query groups the features that need an answer from the issuing province: queries, sharing and objections.
package query
