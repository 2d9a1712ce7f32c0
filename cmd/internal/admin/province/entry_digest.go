package province

import (
	"cmp"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// EntryDigest returns the digest that the province reads out to the coordinator and the signers. Unlike
// the digest of the request's file, it can also be computed from the national list alone.
func (r *Request) EntryDigest() trust.Digest {
	return EntryDigest(&national.Province{
		Code:          r.Code,
		ListKeys:      r.ListKeys,
		ListThreshold: r.ListThreshold,
		HeadKeys:      r.HeadKeys,
		CAKey:         r.CAKey,
		Peers:         r.Peers,
		API:           r.API,
	})
}

// EntryDigest covers the code, keys and addresses that an entry of the national list has taken from a
// request. It leaves out the names, which a signer can read, and what the coordinator decides.
// People compare it between releases, so its encoding must not change.
func EntryDigest(entry *national.Province) trust.Digest {
	text := fmt.Appendf(nil, "hutong/v1/entry/%s/%d\n", entry.Code, entry.ListThreshold)
	addLine := func(label string, value []byte) { text = fmt.Appendf(text, "%s %x\n", label, value) }
	for _, k := range entry.ListKeys {
		addLine("list", k.Key.Bytes())
	}

	for _, k := range entry.HeadKeys {
		addLine("head", k.Key.Bytes())
	}

	if entry.CAKey != nil {
		addLine("ca", entry.CAKey.Bytes())
	}

	// Under the coordinator's own root, a certificate takes the place of the key.
	if caCert, err := certs.Parse(entry.CACertificate); err == nil {
		addLine("ca", caCert.RawSPKI)
	}

	for _, peer := range entry.Peers {
		addLine("peer", []byte(peer.ID))
		for _, address := range peer.Addrs {
			addLine("address", []byte(address))
		}
	}

	endpoints := cmp.Or(entry.API, new(national.API))
	for _, address := range endpoints.URLs {
		addLine("url", []byte(address))
	}

	for _, der := range endpoints.CAs {
		addLine("api-ca", der)
	}

	return sm3.Sum(text)
}
