package config

import (
	"strings"
	"testing"
)

func TestSharingAndStoreAreChecked(t *testing.T) {
	for text, key := range map[string]string{
		`api: {sharing: {prefix: license}}`:                  "api.sharing.prefix",
		`api: {sharing: {errors: head}}`:                     "api.sharing.errors",
		`api: {sharing: {clientKeys: {hall: "04ab"}}}`:       "api.sharing.clientKeys.hall",
		`stores: [{}, {types: [A]}]`:                         "never asked",
		`stores: [{patterns: [a]}, {patterns: [a]}]`:         "a code goes to one store",
		`stores: [{dialect: certshare, localNumbers: true}]`: "need the dialect adapter",
		`stores: [{maxCalls: -1}]`:                           "stores[0].maxCalls",
		`stores: [{dialect: soap}]`:                          "stores[0].dialect",
		`stores: [{address: "http://10.0.0.1/CertShare"}]`:   "plainHTTP",
		`stores: [{address: "https://a.example/?token=x"}]`:  "stores[0].address",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v, want a problem with %s", text, err, key)
		}
	}
}
