package sdjwt

import "testing"

func TestWithholdingImprovesNothing(t *testing.T) {
	const header, iat, list = `{"alg":"ES256","typ":"dc+sd-jwt"}`, `["salt","iat",5]`, `["salt","status_list",{"idx":1,"uri":"u"}]`
	hide := func(disclosure string) string { return `"_sd":["` + digestOf(disclosure) + `"]` }
	for name, test := range map[string]struct {
		claims string
		shown  []string
		want   string
	}{
		"iat shown":                 {`"exp":9,` + hide(iat), []string{iat}, "complete"},
		"iat withheld":              {`"exp":9,"nbf":1,` + hide(iat), nil, "dates withheld"},
		"exp withheld":              {`"iat":5,` + hide(`["salt","exp",9]`), nil, "dates withheld"},
		"another claim withheld":    {`"iat":5,"exp":9,` + hide(list), nil, "complete"},
		"no dates, a nested digest": {`"address":{` + hide(list) + `}`, nil, "complete"},
		"the status list shown":     {`"iat":5,"exp":9,"status":{` + hide(list) + `}`, []string{list}, "rejected"},
		"the status list withheld":  {`"iat":5,"exp":9,"status":{` + hide(list) + `}`, nil, "rejected"},
	} {
		token, err := Parse([]byte(raw(header, `{"vct":"permit",`+test.claims+`}`, test.shown...)))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := "complete"
		if c, err := token.Credential(); err != nil {
			got = "rejected"
		} else if c.DatesWithheld {
			got = "dates withheld"
		}
		if got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}
