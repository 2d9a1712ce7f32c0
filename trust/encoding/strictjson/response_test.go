package strictjson_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// UnmarshalResponse ignores unknown fields, but still rejects duplicate, missing and malformed
// ones. validJSON appends its argument to an object with all required fields, including "name".
func TestUnmarshalResponse(t *testing.T) {
	const contact = `,"contact":{"address":"a"}`
	var want list
	if err := strictjson.Unmarshal([]byte(validJSON(contact)), &want); err != nil {
		t.Fatal(err)
	}

	for text, ok := range map[string]bool{
		validJSON(contact + `,"added":[null,-1.5e3,{"a":"b"}]`):                    true,
		validJSON(`,"contact":{"added":null,"address":"a"}`):                       true,
		validJSON(contact + `,"Name":"other","Ignored":"x"`):                       true,
		validJSON(contact + `,"name":"other"`):                                     false,
		validJSON(contact + `,"n\u0061me":"other"`):                                false,
		validJSON(`,"contact":{"Address":"a"}`):                                    false,
		validJSON(`,"contact":null`):                                               false,
		validJSON(`,"byte":1.0`):                                                   false,
		validJSON(`,"added":nul`):                                                  false,
		validJSON(`,"added":01`):                                                   false,
		validJSON(`,"added":` + strings.Repeat("[", 40) + strings.Repeat("]", 40)): false,
	} {
		var got list
		err := strictjson.UnmarshalResponse([]byte(text), &got)
		if (err == nil) != ok || (ok && !reflect.DeepEqual(got, want)) {
			t.Errorf("UnmarshalResponse(%s) = %+v, %v, want success = %v and no change by unknown members",
				text, got, err, ok)
		}
	}
}
