package changes

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// foreignNames finds the new or renamed anchors that pass for an authority of another member. Those
// that pass for a ministry are first.
func foreignNames(member *national.Province, old, next *list.List) []finding {
	var ministries, others []finding
	listed := byID(old)
	for i := range next.Anchors {
		a := &next.Anchors[i]
		if was := listed[a.ID]; was != nil && sameIdentity(was, a) {
			continue
		}

		switch owner, what := foreignOwner(member, a); owner {
		case "":
		case identifier.CentralBodies:
			ministries = append(ministries, finding{
				api.WarnForeignName,
				phrase.New("anchor %s has %s, which belongs to a ministry or another central body", a.ID, what),
			})
		default:
			zh, _, _ := identifier.ProvinceName(owner)
			others = append(others, finding{
				api.WarnForeignName,
				phrase.New("anchor %s has %s, which belongs to %s (%s)", a.ID, what, zh, owner),
			})
		}
	}

	return append(ministries, others...)
}

func sameIdentity(a, b *list.Anchor) bool {
	return a.Name == b.Name && a.Authority == b.Authority && bytes.Equal(a.Certificate, b.Certificate) &&
		slices.Equal(a.Roles, b.Roles) && slices.Equal(a.Subjects, b.Subjects)
}

func issues(a *list.Anchor) bool { return a.HasRole(list.RoleIssuer) || a.HasRole(list.RoleCopyMaker) }

// foreignOwner returns the other member to which a name or code of the anchor belongs, and that
// name or code. It returns "" if there is none.
func foreignOwner(member *national.Province, a *list.Anchor) (trust.Province, phrase.Text) {
	allowed := member.Code
	if member.HasAuthorityGrant(a.Authority) { // the coordinator lets it list this outside authority
		allowed, _ = identifier.HomeProvince(a.Authority)
	}

	foreign := func(owner trust.Province) bool { return owner != "" && owner != member.Code && owner != allowed }
	name := phrase.New("the name %s", a.Name)
	if !issues(a) { // CAs, time stampers and seal makers serve the whole country
		if foreign(identifier.CentralBodies) &&
			slices.Contains(centralBodies, strings.TrimPrefix(plain(a.Name), republic)) {
			return identifier.CentralBodies, name
		}

		return "", phrase.Text{}
	}

	if owner := ownerOfName(a.Name, member.Code); foreign(owner) {
		return owner, name
	}

	codes := append([]string{a.Authority}, a.Subjects...)
	if c, err := certs.Parse(a.Certificate); err == nil && !c.IsCA {
		if owner := ownerOfName(c.DisplayName(), member.Code); foreign(owner) {
			return owner, phrase.New("a certificate for %s", c.DisplayName())
		}

		codes = append(codes, review.OwnerOf(c).Code)
	}

	for _, code := range codes {
		if owner, _ := identifier.HomeProvince(code); owner != "" && owner != member.Code && !member.HasAuthorityGrant(code) {
			return owner, phrase.New("the code %s", code)
		}
	}

	return "", phrase.Text{}
}

const republic = "中华人民共和国"

// simplified covers the traditional characters of the best-known names.
var simplified = strings.NewReplacer(
	"國", "国", "華", "华", "務", "务", "總", "总", "東", "东", "廣", "广", "蘇", "苏", "廳", "厅", "稅", "税",
	"財", "财",
)

// plain returns the letters of a name, so that spaces, punctuation and invisible characters
// disguise nothing.
func plain(name string) string {
	return simplified.Replace(strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) || unicode.Is(unicode.Other_Default_Ignorable_Code_Point, r) {
			return -1
		}

		return unicode.ToLower(r)
	}, norm.NFKC.String(name)))
}

// branch matches the names of the local offices that some central bodies have, such as
// 国家税务总局杭州市税务局.
var branch = regexp.MustCompile(
	`^(国家税务总局.{2,}税务分?局|中国人民银行.{2,}[分支]行|国家(金融监督管理总局|外汇管理局).{2,}(监管局|分局)|国家统计局.{2,}调查总?队)`,
)

// ownerOfName returns the member that a name points to when lister lists it, or "".
func ownerOfName(name string, lister trust.Province) trust.Province {
	written := name
	name = strings.TrimPrefix(plain(name), republic)
	if lister == identifier.CentralBodies { // its bodies are all over the country, as 北京大学 is
		return placeAtStart(name, false)
	}

	if strings.Contains(name, "ministryof") {
		return identifier.CentralBodies
	}

	for _, body := range centralBodies {
		_, rest, found := strings.Cut(name, body)
		switch {
		case !found:
		case strings.HasSuffix(body, "部") &&
			strings.Count(name, body) == strings.Count(written, body+"门")+strings.Count(written, body+"队"):
			// 民政部门 is any office of civil affairs
		case branch.MatchString(name) && strings.HasPrefix(name, body):
			return placeAtStart(rest, true)
		default:
			return identifier.CentralBodies
		}
	}

	if p := placeAtStart(strings.TrimPrefix(name, "中国"), true); p != "" {
		return p
	}

	for at := range name { // a prefix must not hide a province's name
		p := placeAtStart(name[at:], false)
		if zh, _, _ := identifier.ProvinceName(p); p != "" && strings.HasPrefix(name[at:], zh) {
			return p
		}
	}

	return ""
}

func startsWithAny(s, runes string) bool {
	return strings.IndexAny(s, runes) == 0
}

// placeAtStart returns the province of the province's or city's name with which name begins, or "".
// With short, a government office may also begin with a province's name without its suffix, as in
// 浙江公安厅.
func placeAtStart(name string, short bool) trust.Province {
	for end := range name + "." { // the dot makes the whole name a candidate
		start := name[:end]
		rest := name[end:]
		if p := places()[start]; p != "" && !startsWithAny(rest, "场") { // 朝阳市场监督管理所 is not in 朝阳市
			return p
		}

		// 海南藏族自治州 and 河南蒙古族自治县 are in 青海, and 河北区 is in 天津.
		p := shortProvinces()[start]
		if p != "" && short && office.MatchString(rest) && !startsWithAny(rest, "藏蒙州县区镇乡路街") {
			return p
		}
	}

	return ""
}

var office = regexp.MustCompile(`(厅|局|政府|委员会|委)$`)

// places maps the full names of provinces and cities to the province.
var places = sync.OnceValue(func() map[string]trust.Province {
	all := map[string]trust.Province{}
	for _, p := range identifier.Provinces() {
		zh, _, _ := identifier.ProvinceName(p)
		if p != identifier.CentralBodies {
			all[zh] = p
		}

		for city := range strings.FieldsSeq(cities[p]) {
			all[city+"市"] = p
		}
	}

	return all
})

var shortProvinces = sync.OnceValue(func() map[string]trust.Province {
	all := map[string]trust.Province{}
	suffix := regexp.MustCompile(`(省|市|(壮族|回族|维吾尔)?自治区|特别行政区)$`)
	for _, p := range identifier.Provinces() {
		zh, _, _ := identifier.ProvinceName(p)
		if p != identifier.CentralBodies {
			all[suffix.ReplaceAllString(zh, "")] = p
		}
	}

	return all
})
