// Package services groups the features that offices and citizens use beyond a verdict: questions, sharing, objections and records of use.
package services
