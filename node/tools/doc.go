// Package tools groups what runs beside a node, not in it: an authority's connector, the licence store, the key server and the doctor.
package tools
