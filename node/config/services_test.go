package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestInvalidRightsAndRequestersAreNamed(t *testing.T) {
	const office = `province: "310000", authority: 11310000002420084Y`
	const rest = `operations: [info], law: x`
	for _, c := range []struct{ services, want string }{
		{`requesters: [{` + office + `}]`, "requesters[0]: specify either"},
		{`requesters: [{` + office + `, misses: 5, blocked: true}]`, "requesters[0]: specify either"},
		{`requesters: [{` + office + `, misses: 15001}]`, "requesters[0].misses"},
		{`requesters: [{` + office + `, misses: 5}, {` + office + `, blocked: true}]`, "requesters[1].authority"},
		{`requesters: [{province: "*", authority: 11310000002420084Y, blocked: true}]`, "requesters[0].province"},
		{`requesters: [{province: "310000", authority: 11310000002420084X, blocked: true}]`, "requesters[0].authority"},
		{`rights: [{province: "310000", authorities: [], ` + rest + `}]`, "rights[0].authority"},
		{`rights: [{province: "310000", authorities: ["*"], ` + rest + `}]`, "rights[0].authorities[0]"},
		{`rights: [{` + office + `, authorities: [11310000002420084Y], ` + rest + `}]`, "rights[0]: specify either"},
		{`rights: [{` + office + `, operations: [copy, original], law: x}]`, "rights[0].types"},
		{`rights: [{` + office + `, operations: [original], law: x}]`, "rights[0].operations"},
	} {
		_, err := ParseShared([]byte("services: {" + c.services + "}"))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("ParseShared(%s) = %v, want an error about %s", c.services, err, c.want)
		}
	}
}
