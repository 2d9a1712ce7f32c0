package verdict_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

var (
	residenceEntry = national.CredentialType{
		Code:      residence,
		NameZH:    "居住证",
		NameEN:    "Residence permit",
		DefinedBy: "示例部",
	}
	healthEntry = national.CredentialType{
		Code:      health,
		NameZH:    "健康证",
		NameEN:    "Health certificate",
		DefinedBy: "示例部",
	}
)

func setCatalogue(w *world, entries ...national.CredentialType) {
	w.national.Catalogue = slices.SortedFunc(slices.Values(entries), func(a, b national.CredentialType) int {
		return strings.Compare(a.Code, b.Code)
	})
}

func addTypeNameField(w *world, name string) {
	w.cred.Fields = append(w.cred.Fields, credential.Claim{Name: "证照类型名称", Value: name})
}

func markTypeSensitive(w *world) {
	entry := residenceEntry
	entry.Sensitive = true
	setCatalogue(w, entry)
}

// The credential is a residence permit whose own fields state a title. The verdict prefers the
// catalogue's names, written here as Chinese/English, and notes a title of a different type.
func TestTheCatalogueNamesTheType(t *testing.T) {
	both := []national.CredentialType{residenceEntry, healthEntry}
	other := []national.CredentialType{healthEntry}
	for _, r := range []struct {
		name         string
		entries      []national.CredentialType
		title, want  string
		wantMismatch bool
	}{
		{name: "no title", entries: both, want: "居住证/Residence permit", wantMismatch: false},
		{
			name:         "local title",
			entries:      both,
			title:        "上海市居住证",
			want:         "居住证/Residence permit",
			wantMismatch: false,
		},
		{
			name:         "national title",
			entries:      both,
			title:        "中华人民共和国居住证",
			want:         "居住证/Residence permit",
			wantMismatch: false,
		},
		{
			name:         "title of another type",
			entries:      both,
			title:        "健康证",
			want:         "居住证/Residence permit",
			wantMismatch: true,
		},
		{
			name:         "unlisted type with its own title",
			entries:      other,
			title:        "上海市居住证",
			want:         "上海市居住证/",
			wantMismatch: false,
		},
		{name: "unlisted type with a listed title", entries: other, title: "健康证", want: "/", wantMismatch: true},
		{
			name:         "unlisted type with a disguised title",
			entries:      other,
			title:        "中华人民共和国 健\u200b康证",
			want:         "/",
			wantMismatch: true,
		},
		{
			name:         "unlisted type with a listed English title",
			entries:      other,
			title:        "HEALTH certificate",
			want:         "/",
			wantMismatch: true,
		},
		{name: "no catalogue", title: "健康证", want: "健康证/", wantMismatch: false},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			setCatalogue(w, r.entries...)
			addTypeNameField(w, r.title)
			v := w.judge()
			got := v.Credential.TypeName + "/" + v.Credential.TypeNameEN
			if got != r.want {
				t.Errorf("type names = %q, want %q", got, r.want)
			}

			if got := v.HasFinding(verdict.TypeNameMismatch); got != r.wantMismatch {
				t.Errorf("HasFinding(TypeNameMismatch) = %v, want %v", got, r.wantMismatch)
			}

			if v.Result != verdict.Valid {
				t.Errorf("verdict = %s %v, want valid", v.Result, findingsOf(v))
			}

			if got := receipt.New(shanghai, "node", v).Type; got != v.Credential.TypeName {
				t.Errorf("face %q: the receipt's type = %q, want %q", r.title, got, v.Credential.TypeName)
			}
		})
	}
}

// The credential is a residence permit (居住证), but its issuer may only issue health certificates.
func TestDetailsNameTheType(t *testing.T) {
	w := newWorld(t)
	setCatalogue(w, residenceEntry)
	w.policeAnchor().CredentialTypes = []string{health}
	if v := w.judge(); !v.HasFinding(verdict.TypeNotGranted) || !strings.Contains(v.Reasons[0].Detail, "居住证") {
		t.Errorf("reasons = %v, want type-not-granted with the type's name", v.Reasons)
	}
}

func TestAReceiptDoesNotNameAForgery(t *testing.T) {
	w := newWorld(t)
	setCatalogue(w, residenceEntry)
	w.cred.Signature[0] ^= 1
	if got := receipt.New(shanghai, "node", w.judge()).Type; got != "" {
		t.Errorf("the receipt's type = %q, want none", got)
	}
}

// The catalogue overrides the type names in a home province's answer. An unlisted type keeps its
// Chinese name, unless that is the name of a listed type.
func TestTheCatalogueNamesWhatAHomeShows(t *testing.T) {
	const (
		listed = "11100000000013127D001"
		local  = "11100000000013127D999"
	)
	w := newWorld(t)
	setCatalogue(w, national.CredentialType{
		Code:      listed,
		NameZH:    "居民身份证",
		NameEN:    "Identity card",
		DefinedBy: "公安部",
	})
	newLicence := func(code, name string) query.DisclosedLicence {
		return query.DisclosedLicence{
			Type:       code,
			TypeName:   name,
			TypeNameEN: "Passport",
			Authority:  "440100",
			Status:     "active",
		}
	}

	body := query.CodeAnswer{
		Licences: []query.DisclosedLicence{
			newLicence(listed, "护照"),
			newLicence(local, "居民身份证"),
			newLicence(local, "借书证"),
		},
	}
	view := w.view()
	v := verdict.JudgeHomeAnswer(
		view,
		verdict.Input{Now: now},
		verdict.HomeAnswer{},
		&query.Query{Home: shanghai},
		&query.Answer{Outcome: query.Answered, Body: must(json.Marshal(body))},
	)
	var got []string
	for _, l := range v.Home.Licences {
		got = append(got, l.TypeName+"/"+l.TypeNameEN)
	}

	if want := []string{"居民身份证/Identity card", "/", "借书证/"}; !slices.Equal(got, want) {
		t.Errorf("names = %q, want %q", got, want)
	}
}
