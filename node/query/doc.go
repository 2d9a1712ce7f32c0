// Package query groups the features that need an answer from the issuing province: questions, sharing and objections.
package query
