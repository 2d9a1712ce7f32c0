package sdjwt

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// The names that RFC 9901 reserves.
const (
	digestsName = "_sd"
	hashName    = "_sd_alg"
	itemName    = "..."
)

// A disclosure is an object field or array item that the holder reveals.
type disclosure struct {
	name  string // field name
	item  bool   // an array item, which has no name
	value strictjson.Value
	used  bool
}

// A discloser replaces digests with their disclosures (RFC 9901 section 7.1, steps 3 and 4).
type discloser struct {
	shown     map[string]*disclosure // by digest
	seen      map[string]bool        // all digests seen so far
	withheld  int
	hidesTop  bool
	selective map[string]bool
}

func (t *Token) disclose(payload *strictjson.Value, texts [][]byte) error {
	t.Hash = SHA256
	if v, found := payload.Member(hashName); found {
		t.Hash = HashName(v.Text)
		if v.Kind != strictjson.String || hashes[t.Hash] == nil {
			return trust.Refuse(trust.Malformed, "_sd_alg is not a supported hash such as %s, %s, %s or %s", SHA256, SHA384, SHA512, SM3)
		}
	}
	d := &discloser{shown: make(map[string]*disclosure, len(texts)), seen: map[string]bool{}, selective: map[string]bool{}}
	for i, text := range texts {
		shown, err := readDisclosure(text, i)
		if err != nil {
			return err
		}
		digest := t.Hash.sum(text)
		if d.shown[digest] != nil {
			return trust.Refuse(trust.Malformed, "disclosure %d appears twice", i)
		}
		d.shown[digest] = shown
	}
	claims, err := d.object(payload, true)
	if err != nil {
		return err
	}
	for _, shown := range d.shown {
		if !shown.used {
			return trust.Refuse(trust.Malformed, "a disclosure matches no digest")
		}
	}
	t.Claims, t.Disclosed, t.Withheld = claims, len(texts), d.withheld
	t.selective, t.hidesTop = d.selective, d.hidesTop
	return nil
}

// readDisclosure reads [salt, name, value] or [salt, value].
func readDisclosure(text []byte, i int) (*disclosure, error) {
	if len(text) > MaxDisclosure {
		return nil, trust.Refuse(trust.TooLarge, "disclosure %d has %d bytes, at most %d", i, len(text), MaxDisclosure)
	}
	data, err := jws.Decode(text, "a disclosure")
	if err != nil {
		return nil, err
	}
	v, err := strictjson.ReadValue(data)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "disclosure %d is not JSON, has a duplicate field, or is nested too deeply", i)
	}
	if v.Kind != strictjson.Array || len(v.Items) != 2 && len(v.Items) != 3 || v.Items[0].Kind != strictjson.String {
		return nil, trust.Refuse(trust.Malformed, "disclosure %d is neither [salt, name, value] nor [salt, value]", i)
	}
	d := &disclosure{item: len(v.Items) == 2, value: v.Items[len(v.Items)-1]}
	if d.item {
		return d, nil
	}
	if v.Items[1].Kind != strictjson.String {
		return nil, trust.Refuse(trust.Malformed, "the name in disclosure %d is not a string", i)
	}
	d.name = v.Items[1].Text
	if d.name == digestsName || d.name == itemName {
		return nil, trust.Refuse(trust.Malformed, "disclosure %d has a reserved name", i)
	}
	return d, nil
}

// lookup marks a digest as seen and returns its disclosure, or nil if it is withheld.
func (d *discloser) lookup(digest *strictjson.Value) (*disclosure, error) {
	if digest.Kind != strictjson.String {
		return nil, trust.Refuse(trust.Malformed, "a digest is not a string")
	}
	if d.seen[digest.Text] {
		return nil, trust.Refuse(trust.Malformed, "a digest appears twice in the credential")
	}
	if len(d.seen) == MaxDigests {
		return nil, trust.Refuse(trust.TooLarge, "more than %d digests", MaxDigests)
	}
	d.seen[digest.Text] = true
	shown := d.shown[digest.Text]
	if shown == nil {
		d.withheld++
		return nil, nil
	}
	shown.used = true
	return shown, nil
}

// value returns v with all nested disclosures applied. The JSON depth limit and MaxDisclosures bound the recursion.
func (d *discloser) value(v *strictjson.Value) (strictjson.Value, error) {
	switch v.Kind {
	case strictjson.Object:
		return d.object(v, false)
	case strictjson.Array:
		return d.array(v)
	}
	return *v, nil
}

func (d *discloser) object(v *strictjson.Value, top bool) (strictjson.Value, error) {
	out := strictjson.Value{Kind: strictjson.Object, Members: make([]strictjson.Member, 0, len(v.Members))}
	taken := make(map[string]bool, len(v.Members))
	var digests []strictjson.Value
	for i := range v.Members {
		m := &v.Members[i]
		switch {
		case m.Name == digestsName:
			if m.Value.Kind != strictjson.Array {
				return out, trust.Refuse(trust.Malformed, "_sd is not an array")
			}
			digests = m.Value.Items
			continue
		case m.Name == itemName:
			return out, trust.Refuse(trust.Malformed, "the reserved name ... appears outside a hidden array item")
		case m.Name == hashName && top:
			continue
		}
		digestsBefore := len(d.seen)
		value, err := d.value(&m.Value)
		if err != nil {
			return out, err
		}
		if top && len(d.seen) > digestsBefore {
			d.selective[m.Name] = true
		}
		taken[m.Name] = true
		out.Members = append(out.Members, strictjson.Member{Name: m.Name, Value: value})
	}
	for i := range digests {
		shown, err := d.lookup(&digests[i])
		if err != nil {
			return out, err
		}
		if shown == nil {
			d.hidesTop = d.hidesTop || top
			continue
		}
		if shown.item {
			return out, trust.Refuse(trust.Malformed, "an array item's disclosure is used for an object field")
		}
		if taken[shown.name] || top && shown.name == hashName {
			return out, trust.Refuse(trust.Malformed, "a disclosure repeats an existing field name")
		}
		value, err := d.value(&shown.value)
		if err != nil {
			return out, err
		}
		taken[shown.name] = true
		if top {
			d.selective[shown.name] = true
		}
		out.Members = append(out.Members, strictjson.Member{Name: shown.name, Value: value})
	}
	return out, nil
}

func (d *discloser) array(v *strictjson.Value) (strictjson.Value, error) {
	out := strictjson.Value{Kind: strictjson.Array, Items: make([]strictjson.Value, 0, len(v.Items))}
	for i := range v.Items {
		item := &v.Items[i]
		if digest, hidden := item.Member(itemName); hidden {
			if len(item.Members) != 1 {
				return out, trust.Refuse(trust.Malformed, "a hidden item has fields other than ...")
			}
			shown, err := d.lookup(digest)
			if err != nil {
				return out, err
			}
			if shown == nil {
				continue
			}
			if !shown.item {
				return out, trust.Refuse(trust.Malformed, "an object field's disclosure is used for an array item")
			}
			item = &shown.value
		}
		value, err := d.value(item)
		if err != nil {
			return out, err
		}
		out.Items = append(out.Items, value)
	}
	return out, nil
}
