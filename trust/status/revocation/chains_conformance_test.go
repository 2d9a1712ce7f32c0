//go:build integration

package revocation_test

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// A chainCase is a case of a public suite: DER certificates and CRLs, a time and the expected result.
type chainCase struct {
	id            string
	leaf          []byte
	others, roots [][]byte
	crls          [][]byte
	at            trust.Time
	valid         bool
	host          string // that the suite compares with the leaf; "": none
	usage         []string
	depth         *int // the most CAs between leaf and root that the suite allows
}

// validate evaluates a case as a verdict does. It requires a valid path with no certificate revoked
// by an importable CRL.
func (c *chainCase) validate() error {
	parse := func(all [][]byte) (read []*certs.Certificate) {
		for _, der := range all {
			if one, err := certs.Parse(der); err == nil { // skip unparsable certificates
				read = append(read, one)
			}
		}

		return read
	}

	leaf, err := certs.Parse(c.leaf)
	if err != nil {
		return err
	}

	others := parse(c.others)
	pool := certs.NewPool(parse(c.roots), others)
	path, err := pool.FindPath(leaf, certs.PathOptions{InForceAt: c.at}, budget.New(budget.Second, nil))
	if err != nil {
		return err
	}

	if !hasUsableKey(leaf) {
		return certs.ErrKeyAlgorithm
	}

	// Any certificate that chains to the same roots may sign CRLs under its name.
	anchors := []*list.AcceptedAnchor{{Anchor: list.Anchor{Authority: police}, Path: path}}
	for _, ca := range others {
		pathOptions := certs.PathOptions{InForceAt: c.at, FirstIsCertificateIssuer: true}
		if above, err := pool.FindPath(ca, pathOptions, nil); err == nil {
			anchors = append(anchors, &list.AcceptedAnchor{Anchor: list.Anchor{Authority: police}, Path: above})
		}
	}

	log := newFakeLog()
	hasIssuerCRL := len(c.crls) == 0 // a list of the leaf's CA, where there are any
	var importErr error
	for _, der := range c.crls {
		crl, err := certs.ParseCRL(der)
		if err == nil {
			err = importCRL(crl, anchors, log, c.at)
		}

		hasIssuerCRL = hasIssuerCRL || (err == nil && !crl.IsDelta && crl.Issuer() == leaf.Issuer())
		importErr = errors.Join(importErr, err)
	}

	for _, one := range path {
		state := statuslog.Fold(log.entries[statuslog.CertificateSubject(one.Issuer(), one.SerialDER)], c.at)
		if state.Status != 0 && state.Status != statuslog.StatusValid {
			return fmt.Errorf("%s: %s", one.SubjectText, state.Status)
		}
	}

	if !hasIssuerCRL {
		return fmt.Errorf("no list of the issuer: %w", importErr)
	}

	return nil
}

func importCRL(crl *certs.CRL, anchors []*list.AcceptedAnchor, log *fakeLog, at trust.Time) error {
	checked, err := revocation.Check(crl, &national.Document{}, anchors, police, log, at, time.Minute)
	if err != nil {
		return err
	}

	p, err := checked.Plan(log, 1000)
	if err == nil {
		log.append(p.Events...)
	}

	return err
}

func readPKITS(t *testing.T) (cases []*chainCase) {
	dir := filepath.Join(conformance.Dir(t), "chains")
	data, err := os.ReadFile(filepath.Join(dir, "pkits.json"))
	if errors.Is(err, os.ErrNotExist) {
		t.Fatal("the folder has no cases of PKITS")
	}

	var file struct {
		TrustAnchor    string
		ValidationTime trust.Time
		Cases          []struct {
			ID, EndEntity       string
			Intermediates, CRLs []string
			Valid               bool
		}
	}
	if err == nil {
		err = json.Unmarshal(data, &file)
	}

	if err != nil {
		t.Fatal(err)
	}

	read := func(kind string, names ...string) (all [][]byte) {
		for _, name := range names {
			der, err := os.ReadFile(filepath.Join(dir, "pkits", kind, name))
			if err != nil {
				t.Fatal(err)
			}

			all = append(all, der)
		}

		return all
	}

	for _, c := range file.Cases {
		cases = append(cases, &chainCase{
			id:     c.ID,
			leaf:   read("certs", c.EndEntity)[0],
			others: read("certs", c.Intermediates...),
			roots:  read("certs", file.TrustAnchor),
			crls:   read("crls", append([]string{"TrustAnchorRootCRL.crl"}, c.CRLs...)...),
			at:     file.ValidationTime,
			valid:  c.Valid,
		})
	}

	return cases
}

func readLimbo(t *testing.T) (cases []*chainCase) {
	data, err := os.ReadFile(filepath.Join(conformance.Dir(t), "chains", "x509-limbo.json"))
	if errors.Is(err, os.ErrNotExist) {
		t.Fatal("the folder has no cases of x509-limbo")
	}

	var file struct {
		TestCases []struct {
			ID     string                        `json:"id"`
			Roots  []string                      `json:"trusted_certs"`
			Others []string                      `json:"untrusted_intermediates"`
			Leaf   string                        `json:"peer_certificate"`
			At     string                        `json:"validation_time"`
			Usage  []string                      `json:"extended_key_usage"`
			Result string                        `json:"expected_result"`
			Depth  *int                          `json:"max_chain_depth"`
			CRLs   []string                      `json:"crls"`
			Peer   *struct{ Kind, Value string } `json:"expected_peer_name"`
		}
	}
	if err == nil {
		err = json.Unmarshal(data, &file)
	}

	if err != nil {
		t.Fatal(err)
	}

	der := func(texts ...string) (all [][]byte) {
		for _, text := range texts {
			block, _ := pem.Decode([]byte(text))
			if block == nil {
				t.Fatalf("no PEM: %.40q", text)
			}

			all = append(all, block.Bytes)
		}

		return all
	}

	for _, c := range file.TestCases {
		one := &chainCase{
			id:     c.ID,
			leaf:   der(c.Leaf)[0],
			others: der(c.Others...),
			roots:  der(c.Roots...),
			crls:   der(c.CRLs...),
			at:     now,
			valid:  c.Result == "SUCCESS",
			usage:  c.Usage,
			depth:  c.Depth,
		}
		if c.Peer != nil && (c.Peer.Kind == "DNS" || c.Peer.Kind == "IP") {
			one.host = c.Peer.Value
		}

		if c.At != "" {
			at, err := time.Parse(time.RFC3339Nano, c.At)
			if err != nil {
				t.Fatal(err)
			}

			one.at = trust.TimeOf(at)
		}

		cases = append(cases, one)
	}

	return cases
}

// Each certificate chain of the PKITS and x509-limbo suites is validated, and the result is
// compared with what the suite expects. Each difference must be explained by an applicable rule of
// docs/evidence/tests.md.
func TestConformanceChains(t *testing.T) {
	documented := documentedRules(t)
	for suite, cases := range map[string][]*chainCase{"PKITS": readPKITS(t), "x509-limbo": readLimbo(t)} {
		t.Run(suite, func(t *testing.T) {
			agreed := 0
			countByRule := map[string]int{}
			for _, c := range cases {
				err := c.validate()
				if (err == nil) == c.valid {
					agreed++
					continue
				}

				rule := c.deviationRule(err == nil)
				countByRule[rule]++
				if !documented[rule] {
					t.Errorf("%s: %v, want valid: %v, and no rule of docs/evidence/tests.md says why (%q)",
						c.id, err, c.valid, rule)
				}
			}

			t.Logf("%s: %d of %d agree; the others by rule: %v", suite, agreed, len(cases), countByRule)
		})
	}
}
