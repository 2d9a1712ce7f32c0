package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The files of a node's or a mirror's directory, which is the content of its bundle. There are no
// subdirectories, so that the directory can be a Kubernetes Secret. KeyKind, Connection and
// Store.File name the others.
const (
	File         = "node.yaml"
	NationalFile = "national.json" // the list that nationalPin names
	SettingsFile = "settings.json" // the signed settings of the province at the time of packing

	PeerKey            = "peer.pem"    // identifies the node to other provinces
	ClusterCertificate = "cluster.pem" // mutual TLS between the members
	ClusterKey         = "cluster-key.pem"
	ClusterCA          = "cluster-ca.pem"
	HTTPSCertificate   = "https.pem" // the leaf, then its intermediates; it switches HTTPS on
	HTTPSKey           = "https-key.pem"
	TLCPCA             = "tlcp-ca.pem" // the CAs of the other side, and revoked keys
	OIDCSecret         = "oidc.secret" // none for a public client
	OIDCCA             = "oidc-ca.pem" // default: the system's CAs

	MirrorToken   = "mirror.token"    // goes only to mirror.home
	UpstreamToken = "upstream.token"  // for upstreams whose api.followers does not list the mirror
	UpstreamCA    = "upstream-ca.pem" // default: the system's CAs; SM2 CAs select TLCP
	MirrorPair    = "tlcp-mirror.pem" // the mirror as a TLCP client
)

// LaterNationalFile returns the name of a national list that follows NationalFile, such as
// national-2.json.
func LaterNationalFile(sequence uint64) string { return fmt.Sprintf("national-%d.json", sequence) }

// The files that `hutong node install` adds to the directory.
const (
	// lists the files of the bundle
	ManifestFile = "manifest.json"
	// one line: the directory on this machine that has the data directory, unless File sets dataDir
	DataHomeFile = "data-home"
	// exists while the files are being replaced
	IncompleteFile = ".incomplete"
)

// The places of an installed node or mirror.
const (
	InstallDir      = "/etc/hutong"
	InstallDataDir  = "/var/lib/hutong/data"
	PassphraseFile  = "/run/hutong/passphrase"
	KeyServerSocket = "/run/hutong-keys/socket"
)

// The ports of a node that has its machine to itself. A node with another cluster port keeps the
// distances.
const (
	ClusterPort    = 7100
	FederationPort = 7200
	APIPort        = 8100
)

// A KeyKind is a kind of key that is replaced from time to time. Its files are numbered from 1, and
// the highest number is the newest.
type KeyKind string

// The kinds of numbered keys. A node uses only the newest audit and operator key, and all keys of
// the other kinds.
const (
	HeadKey       KeyKind = "head"
	SubjectKey    KeyKind = "subject"
	EncryptionKey KeyKind = "encryption"
	StorageKey    KeyKind = "storage"
	SecretKey     KeyKind = "secret"
	AuditKey      KeyKind = "audit"
	OperatorKey   KeyKind = "operator"
)

// File returns the name of the n-th key, such as head-2.pem.
func (k KeyKind) File(n int) string { return fmt.Sprintf("%s-%d.pem", k, n) }

// Number returns the number of the key at path, or 0 if File does not produce its name.
func (k KeyKind) Number(path string) int {
	name := filepath.Base(path)
	n, _ := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(name, string(k)+"-"), ".pem"))
	if n < 1 || k.File(n) != name {
		return 0
	}

	return n
}

// Find returns the paths of the keys in dir, oldest first. A missing directory has none.
func (k KeyKind) Find(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}

	for _, e := range entries {
		if k.Number(e.Name()) > 0 {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}

	slices.SortFunc(paths, func(a, b string) int { return k.Number(a) - k.Number(b) })
	return paths, nil
}

// A Connection is a kind of connection that can use TLCP.
type Connection string

// The connections.
const (
	ClusterConnection    Connection = "cluster"
	FederationConnection Connection = "federation"
	APIConnection        Connection = "api"
	ConsoleConnection    Connection = "console"
	StoresConnection     Connection = "stores"
)

// Pair returns the name of the file with the connection's certificates; see tlcpcert.Beside for its
// keys. The console and the stores use the pair of the API unless they have their own.
func (c Connection) Pair() string { return "tlcp-" + string(c) + ".pem" }

// CA returns the name of the optional file that replaces TLCPCA for the connection. The federation
// never uses TLCPCA: its file adds to the provinces' CAs under the national roots.
func (c Connection) CA() string { return "tlcp-" + string(c) + "-ca.pem" }

var layoutName = regexp.MustCompile(
	`^(node\.yaml|(national(-[1-9][0-9]*)?|settings)\.json|` +
		`(mirror|upstream|store-[\w-]+)\.token|oidc\.secret|` +
		`((head|subject|encryption|storage|secret|audit|operator)-[1-9][0-9]*|peer|cluster(-key|-ca)?|https(-key)?|(oidc|upstream|tlcp)-ca|` +
		`store-[\w-]+-(key|ca)|tlcp-(cluster|federation|api|console|stores|mirror)(-ca|-sign-key|-encrypt-key)?)\.pem)$`,
)

// IsFile reports whether a node or a mirror would read a file of this name in its directory.
func IsFile(name string) bool { return layoutName.MatchString(name) }

// Path returns the path of a file in the configuration's directory.
func (c *Config) Path(name string) string { return filepath.Join(c.Dir, name) }

// Has reports whether the configuration's directory has a file. A file that cannot be examined
// counts, so that opening it fails and no protection is silently off.
func (c *Config) Has(name string) bool {
	_, err := os.Lstat(c.Path(name))
	return c.Dir != "" && !os.IsNotExist(err)
}
