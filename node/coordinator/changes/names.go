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

// findForeignNames finds the new or renamed anchors that could be mistaken for an authority of
// another member. Anchors that could be mistaken for a ministry come first.
func findForeignNames(member *national.Province, oldList, newList *list.List) []finding {
	var ministryFindings, provinceFindings []finding
	oldAnchors := anchorsByID(oldList)
	for i := range newList.Anchors {
		anchor := &newList.Anchors[i]
		if oldAnchor := oldAnchors[anchor.ID]; oldAnchor != nil && sameIdentity(oldAnchor, anchor) {
			continue
		}

		switch owner, nameOrCode := foreignOwner(member, anchor); owner {
		case "":
		case identifier.CentralBodies:
			ministryFindings = append(ministryFindings, finding{
				api.WarnForeignName,
				phrase.New("anchor %s has %s, which belongs to a ministry or another central body",
					anchor.ID, nameOrCode),
			})
		default:
			zh, _, _ := identifier.ProvinceName(owner)
			provinceFindings = append(provinceFindings, finding{
				api.WarnForeignName,
				phrase.New("anchor %s has %s, which belongs to %s (%s)", anchor.ID, nameOrCode, zh, owner),
			})
		}
	}

	return append(ministryFindings, provinceFindings...)
}

func sameIdentity(a, b *list.Anchor) bool {
	return a.Name == b.Name && a.Authority == b.Authority && bytes.Equal(a.Certificate, b.Certificate) &&
		slices.Equal(a.Roles, b.Roles) && slices.Equal(a.Subjects, b.Subjects)
}

func canIssue(a *list.Anchor) bool {
	return a.HasRole(list.RoleIssuer) || a.HasRole(list.RoleCopyMaker)
}

// foreignOwner returns the other member to which a name or code of the anchor belongs, and that
// name or code. It returns "" if there is none.
func foreignOwner(member *national.Province, anchor *list.Anchor) (trust.Province, phrase.Text) {
	allowedOwner := member.Code
	if member.HasAuthorityGrant(anchor.Authority) { // the coordinator lets the member list this outside authority
		allowedOwner, _ = identifier.HomeProvince(anchor.Authority)
	}

	isForeign := func(owner trust.Province) bool { return owner != "" && owner != member.Code && owner != allowedOwner }
	name := phrase.New("the name %s", anchor.Name)
	if !canIssue(anchor) { // CAs, timestamp services and seal makers serve the whole country
		if isForeign(identifier.CentralBodies) &&
			slices.Contains(centralBodyNames, strings.TrimPrefix(normaliseName(anchor.Name), countryPrefix)) {
			return identifier.CentralBodies, name
		}

		return "", phrase.Text{}
	}

	if owner := ownerOfName(anchor.Name, member.Code); isForeign(owner) {
		return owner, name
	}

	codes := append([]string{anchor.Authority}, anchor.Subjects...)
	if c, err := certs.Parse(anchor.Certificate); err == nil && !c.IsCA {
		if owner := ownerOfName(c.DisplayName(), member.Code); isForeign(owner) {
			return owner, phrase.New("a certificate for %s", c.DisplayName())
		}

		codes = append(codes, review.OwnerOf(c).Code)
	}

	for _, code := range codes {
		owner, _ := identifier.HomeProvince(code)
		isForeign := owner != "" && owner != member.Code
		if isForeign && !member.HasAuthorityGrant(code) {
			return owner, phrase.New("the code %s", code)
		}
	}

	return "", phrase.Text{}
}

const countryPrefix = "中华人民共和国"

// toSimplified converts the traditional characters that occur in the best-known names.
var toSimplified = strings.NewReplacer(
	"國", "国", "華", "华", "務", "务", "總", "总", "東", "东", "廣", "广", "蘇", "苏", "廳", "厅", "稅", "税",
	"財", "财",
)

// normaliseName reduces a name to its letters, so that spaces, punctuation and invisible characters
// cannot disguise it.
func normaliseName(name string) string {
	return toSimplified.Replace(strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) || unicode.Is(unicode.Other_Default_Ignorable_Code_Point, r) {
			return -1
		}

		return unicode.ToLower(r)
	}, norm.NFKC.String(name)))
}

// branchOfficePattern matches the names of the local offices that some central bodies have, such as
// 国家税务总局杭州市税务局.
var branchOfficePattern = regexp.MustCompile(
	`^(国家税务总局.{2,}税务分?局|中国人民银行.{2,}[分支]行|国家(金融监督管理总局|外汇管理局).{2,}(监管局|分局)|国家统计局.{2,}调查总?队)`)

// ownerOfName returns the member that a name in listingMember's trust list appears to belong to, or
// "".
func ownerOfName(name string, listingMember trust.Province) trust.Province {
	originalName := name
	name = strings.TrimPrefix(normaliseName(name), countryPrefix)
	// Central bodies are located all over the country; 北京大学 is an example.
	if listingMember == identifier.CentralBodies {
		return provinceByPrefix(name, false)
	}

	if strings.Contains(name, "ministryof") {
		return identifier.CentralBodies
	}

	for _, body := range centralBodyNames {
		_, rest, found := strings.Cut(name, body)
		switch {
		case !found:
		case strings.HasSuffix(body, "部") &&
			strings.Count(name, body) == strings.Count(originalName, body+"门")+strings.Count(originalName, body+"队"):
			// 民政部门 is any office of civil affairs
		case branchOfficePattern.MatchString(name) && strings.HasPrefix(name, body):
			return provinceByPrefix(rest, true)
		default:
			return identifier.CentralBodies
		}
	}

	if p := provinceByPrefix(strings.TrimPrefix(name, "中国"), true); p != "" {
		return p
	}

	for offset := range name { // a prefix must not hide a province's name
		p := provinceByPrefix(name[offset:], false)
		if zh, _, _ := identifier.ProvinceName(p); p != "" && strings.HasPrefix(name[offset:], zh) {
			return p
		}
	}

	return ""
}

func startsWithAnyRune(s, runes string) bool {
	return strings.IndexAny(s, runes) == 0
}

// provinceByPrefix returns the province whose name, or the name of one of whose cities, is a prefix
// of name. It returns "" if there is none. With allowShort, a government office may also begin with
// a province's name without its suffix, as in 浙江公安厅.
func provinceByPrefix(name string, allowShort bool) trust.Province {
	for end := range name + "." { // the dot makes the whole name a candidate
		prefix := name[:end]
		rest := name[end:]
		if p := provincesByPlaceName()[prefix]; p != "" && !startsWithAnyRune(rest, "场") { // 朝阳市场监督管理所 is not in 朝阳市
			return p
		}

		// 海南藏族自治州 and 河南蒙古族自治县 are in 青海, and 河北区 is in 天津.
		p := provincesByShortName()[prefix]
		if p != "" && allowShort && officeSuffixPattern.MatchString(rest) && !startsWithAnyRune(rest, "藏蒙州县区镇乡路街") {
			return p
		}
	}

	return ""
}

var officeSuffixPattern = regexp.MustCompile(`(厅|局|政府|委员会|委)$`)

// provincesByPlaceName maps the full names of provinces and cities to the province.
var provincesByPlaceName = sync.OnceValue(func() map[string]trust.Province {
	byName := map[string]trust.Province{}
	for _, p := range identifier.Provinces() {
		zh, _, _ := identifier.ProvinceName(p)
		if p != identifier.CentralBodies {
			byName[zh] = p
		}

		for city := range strings.FieldsSeq(cityNamesByProvince[p]) {
			byName[city+"市"] = p
		}
	}

	return byName
})

var provincesByShortName = sync.OnceValue(func() map[string]trust.Province {
	byName := map[string]trust.Province{}
	suffix := regexp.MustCompile(`(省|市|(壮族|回族|维吾尔)?自治区|特别行政区)$`)
	for _, p := range identifier.Provinces() {
		zh, _, _ := identifier.ProvinceName(p)
		if p != identifier.CentralBodies {
			byName[suffix.ReplaceAllString(zh, "")] = p
		}
	}

	return byName
})
