package config

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestSharedSettingsAreChecked(t *testing.T) {
	for text, key := range map[string]string{
		`api: {sharing: {prefix: license}}`:                   "api.sharing.prefix",
		`api: {sharing: {errors: head}}`:                      "api.sharing.errors",
		`api: {sharing: {clientKeys: {hall: "04ab"}}}`:        "api.sharing.clientKeys.hall",
		`stores: [{}, {types: [A]}]`:                          "never be queried",
		`stores: [{patterns: [a]}, {patterns: [a]}]`:          "a code can be sent to only one store",
		`stores: [{dialect: certshare, localNumbers: true}]`:  "dialect: must be adapter if",
		`stores: [{maxCalls: -1}]`:                            "stores[0].maxCalls",
		`stores: [{dialect: soap}]`:                           "stores[0].dialect",
		`stores: [{address: "http://10.0.0.1/CertShare"}]`:    "plainHTTP",
		`stores: [{address: "https://a.example/?token=x"}]`:   "stores[0].address",
		`stores: [{address: "http://127.0.0.1", tlcp: true}]`: "TLCP needs an https",
		`stores: [{name: ../a}]`:                              "stores[0].name",
		`stores: [{name: "2"}, {}]`:                           "stores[1].name",
		`api: {allow: [127.0.0.0/8, 10.31.0.0/99]}`:           "api.allow[1]",
		`api: {rate: {perSecond: 1}}`:                         "api.rate",
		`crls: {allow: [10.0.0.1]}`:                           "crls.allow[0]",
		`crls: {proxy: "http://proxy.example:3128"}`:          "crls.proxy: this setting is specific to each node",
		`federation: {allow: [10.0.0.0/99]}`:                  "federation.allow[0]",
		`api: {listen: ":8100"}`:                              "api.listen: this setting is specific to each node",
		`tlcp: {connections: [api]}`:                          "tlcp.connections: this setting is specific to each",
		`records: {postgres: "postgres://u:pw@db/r"}`:         "remove the password",
		`records: {postgres: "postgres://db/r?password=pw"}`:  "remove the password",
	} {
		if _, err := ParseShared([]byte(text)); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v, want a problem with %s", text, err, key)
		}
	}
}

// TestShared checks that the example settings survive rendering, get the node's file paths when
// they are applied, and give way to the defaults when empty settings are applied. The example has
// two stores: housing, which uses TLCP, and library.
func TestHolderProvincesAreChecked(t *testing.T) {
	for entry, want := range map[string]string{
		`"310000": [11100000000013338W011]`: "",
		`"3100": [11100000000013338W011]`:   "holderProvinces: invalid value",
		`"*": [11100000000013338W011]`:      "holderProvinces: invalid value",
		`"310000": []`:                      "holderProvinces.310000: missing",
		`"310000": null`:                    "holderProvinces.310000: missing",
		`"310000": ["*"]`:                   "holderProvinces.310000: invalid value",
	} {
		_, err := ParseShared([]byte("api: {sharing: {holderProvinces: {" + entry + "}}}"))
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("ParseShared(%s) = %v, want %q", entry, err, want)
		}
	}
}

// An unused setting must not change the signed settings.
func TestUnusedHolderProvincesAreNotSigned(t *testing.T) {
	for _, text := range []string{"api: {sharing: {}}", "api: {sharing: {holderProvinces: {}}}"} {
		shared, err := ParseShared([]byte(text))
		if err != nil {
			t.Fatal(err)
		}

		const want = "api:\n  sharing: {}\n"
		if got, err := shared.Render(); err != nil || string(got) != want {
			t.Errorf("Render() of %s = %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestShared(t *testing.T) {
	shared := trusttest.Must(ParseShared(trusttest.Must(os.ReadFile("../../configs/settings.yaml"))))
	text := trusttest.Must(shared.Render())
	nodeYAML := strings.Replace(exampleNodeYAML(t), "# tlcp:", "tlcp: {signMessages: [stores]}", 1)
	local := trusttest.Must(loadWithEmptyFiles(t, nodeYAML, "store-library-ca.pem", OIDCSecretFile))
	cfg := *local
	again := *local
	applyErr := errors.Join(
		cfg.ApplySharedSettings(shared),
		again.ApplySharedSettings(trusttest.Must(ParseShared(text))),
	)
	if applyErr != nil {
		t.Fatal(applyErr)
	}

	if differences := cfg.SharedSettings().Differences(again.SharedSettings()); len(differences) > 0 {
		t.Errorf("Render() loses %q:\n%s", differences, text)
	}

	differences := local.SharedSettings().Differences(cfg.SharedSettings())
	if !slices.Contains(differences, "stores") || slices.Contains(differences, "records.keep") {
		t.Errorf("Differences() = %q, want stores and no default", differences)
	}

	housing := cfg.Stores[0]
	library := cfg.Stores[1]
	if *housing.TLCP != (TLCP{CA: cfg.Path(TLCPCAFile), SignMessages: true}) {
		t.Errorf("housing.TLCP = %+v, want the node's CA file and SignMessages", housing.TLCP)
	}

	if want := cfg.Path("store-library-ca.pem"); library.CAFile != want {
		t.Errorf("library.CAFile = %v, want %v", library.CAFile, want)
	}

	if want := cfg.Path("store-library.token"); library.TokenFile != want {
		t.Errorf("library.TokenFile = %v, want %v", library.TokenFile, want)
	}

	if want := cfg.Path(OIDCSecretFile); cfg.API.OIDC.ClientSecretFile != want {
		t.Errorf("cfg.API.OIDC.ClientSecretFile = %v, want %v", cfg.API.OIDC.ClientSecretFile, want)
	}

	if shared.Stores[0].TokenFile+shared.API.OIDC.ClientSecretFile != "" {
		t.Error("ApplySharedSettings changed its argument")
	}

	err := cfg.ApplySharedSettings(trusttest.Must(ParseShared(nil)))
	if err != nil || len(cfg.SharedSettings().Differences(local.SharedSettings())) > 0 {
		t.Errorf("ApplySharedSettings(nothing) = %v and leaves %q, want the defaults",
			err, cfg.SharedSettings().Differences(local.SharedSettings()))
	}
}
