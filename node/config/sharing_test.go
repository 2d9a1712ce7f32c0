package config

import (
	"strings"
	"testing"
)

func TestSharingAndStoreAreChecked(t *testing.T) {
	for text, key := range map[string]string{
		`api: {sharing: {prefix: license}}`:              "api.sharing.prefix",
		`api: {sharing: {errors: head}}`:                 "api.sharing.errors",
		`api: {sharing: {clientKeys: {hall: "04ab"}}}`:   "api.sharing.clientKeys.hall",
		`store: {dialect: soap}`:                         "store.dialect",
		`store: {address: "http://10.0.0.1/CertShare"}`:  "store.plainHTTP",
		`store: {address: "https://a.example/?token=x"}`: "store.address",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v, want a problem with %s", text, err, key)
		}
	}
}
