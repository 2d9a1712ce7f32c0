package strictjson_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

func TestUnmarshalResponse(t *testing.T) {
	const contact = `,"contact":{"address":"a"}`
	var want list
	if err := strictjson.Unmarshal([]byte(minimal(contact)), &want); err != nil {
		t.Fatal(err)
	}

	for text, ok := range map[string]bool{
		minimal(contact + `,"added":[null,-1.5e3,{"a":"b"}]`):                    true,
		minimal(`,"contact":{"added":null,"address":"a"}`):                       true,
		minimal(contact + `,"Name":"other","Ignored":"x"`):                       true,
		minimal(contact + `,"name":"other"`):                                     false,
		minimal(contact + `,"n\u0061me":"other"`):                                false,
		minimal(`,"contact":{"Address":"a"}`):                                    false,
		minimal(`,"contact":null`):                                               false,
		minimal(`,"byte":1.0`):                                                   false,
		minimal(`,"added":nul`):                                                  false,
		minimal(`,"added":01`):                                                   false,
		minimal(`,"added":` + strings.Repeat("[", 40) + strings.Repeat("]", 40)): false,
	} {
		var got list
		err := strictjson.UnmarshalResponse([]byte(text), &got)
		if (err == nil) != ok || (ok && !reflect.DeepEqual(got, want)) {
			t.Errorf("UnmarshalResponse(%s) = %+v, %v, want success = %v and no change by unknown members",
				text, got, err, ok)
		}
	}
}
