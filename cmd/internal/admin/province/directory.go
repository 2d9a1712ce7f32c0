package province

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// allNodes is the section of SettingsFile with the settings that go into the node.yaml of every node.
const allNodes = "all"

// firstSettings returns the SettingsFile of a new province.
func firstSettings(node string, allow []string) []byte {
	ranges := "# api:\n#   allow: [10.31.0.0/16]\n"
	if len(allow) > 0 {
		quoted := make([]string, len(allow))
		for i, r := range allow {
			quoted[i] = strconv.Quote(r)
		}

		ranges = "api:\n  allow: [" + strings.Join(quoted, ", ") + "]\n"
	}

	return []byte(`# The settings of all nodes. After a change: hutong province publish
# 所有节点的设置。修改后运行：hutong province publish

# The clients' networks, beside the nodes and mirrors themselves. 客户端网段（节点和镜像自身除外）。
` + ranges + `
# Production needs PostgreSQL for the records of use. 生产环境须用 PostgreSQL 保存用证记录。
# records:
#   postgres: postgres://hutong@db.example/hutong?passfile=/etc/hutong/pgpass

# The settings of single nodes or mirrors. After a change: hutong province pack, then hutong node install
# 单个节点或镜像的设置。修改后运行：hutong province pack，然后 hutong node install
# nodes:
#   all: {log: {level: info}}
#   ` + node + `: {disk: {cacheMiB: 1024}}
`)
}

// draftSettings is the content of SettingsFile.
type draftSettings struct {
	shared *config.SharedSettings
	own    map[string][]byte // YAML, by node id, name or allNodes
}

// topLevel matches a line that starts a section of a YAML file.
var topLevel = regexp.MustCompile(`^[^\s#]`)

// parseSettings reads the section nodes and the rest apart. Each sees the other's lines as empty,
// so errors have the file's line numbers.
func parseSettings(data []byte) (*draftSettings, error) {
	text, err := config.DecodeText(data)
	if err != nil {
		return nil, err
	}

	var shared, nodes []byte
	into := &shared
	other := &nodes
	for line := range bytes.Lines(text) {
		if topLevel.Match(line) && bytes.HasPrefix(line, []byte("nodes:")) != (into == &nodes) {
			into, other = other, into
		}

		*into = append(*into, line...)
		*other = append(*other, '\n')
	}

	d := &draftSettings{own: map[string][]byte{}}
	if d.shared, err = config.ParseShared(shared); err != nil {
		return nil, err
	}

	if d.shared.Audit.Readers != nil {
		return nil, errors.New("audit.readers: remove it, and run `hutong province key rotate audit --readers FILE`")
	}

	var sections struct{ Nodes map[string]map[string]any }
	if err := config.Decode(nodes, &sections); err != nil {
		return nil, err
	}

	for name, section := range sections.Nodes {
		if d.own[name], err = yaml.Marshal(section); err != nil {
			return nil, err
		}
	}

	return d, nil
}

func (p *Province) draftSettings() (*draftSettings, error) {
	return keydir.ParseFile(p.path(SettingsFile), parseSettings)
}

// SharedSettings returns the checked draft of the settings that are equal on all nodes, as YAML. It
// adds the readers of the audit logs, and lets api.allow admit the nodes and mirrors.
func (p *Province) SharedSettings() (string, error) {
	d, err := p.draftSettings()
	if err != nil {
		return "", err
	}

	all, err := p.machines()
	if err != nil {
		return "", err
	}

	d.shared.Audit.Readers = p.AuditReaders
	d.shared.API.Allow = allowed(d.shared.API.Allow, all...)
	text, err := d.shared.Render()
	return string(text), err
}

// ServerCA returns the PEM certificates with which a client verifies the nodes. It is empty if they
// serve plain HTTP.
func (p *Province) ServerCA() (string, error) { return p.serverCA(p.dir) }

func (s *State) serverCA(dir string) (string, error) {
	file := HTTPSCAFile
	if s.uses(APIConnection) {
		file = TLCPCAFile
	} else if s.PlainHTTP {
		return "", nil
	}

	text, err := keydir.Read(filepath.Join(dir, file))
	return string(text), err
}

// Profile returns a profile for the province's nodes.
func (p *Province) Profile(name, token string) (*profile.Profile, error) {
	ca, err := p.ServerCA()
	return &profile.Profile{Name: name, Province: p.Code, Nodes: p.URLs(), CA: ca, Token: token}, err
}

// writeFirstProfile creates the operator's token. With a key server, the profile has it only in
// wrapped form.
func (p *Province) writeFirstProfile(protector keyfile.Protector) error {
	const name = "operator"
	token, err := access.Add(p.TokensFile(), access.Principal{Name: name, Role: access.RoleOperator})
	if err == nil && protector.KeyServer != nil {
		var wrapped []byte
		wrapped, err = protector.Encrypt(p.path(profile.File), []byte(token))
		token = string(wrapped)
	}

	if err != nil {
		return err
	}

	own, err := p.Profile(name, token)
	if err != nil {
		return err
	}

	return profile.Write(p.path(profile.File), own)
}

// updateProfile gives the operator's profile the addresses and the CA of next. It leaves a profile
// with other addresses than the nodes' alone, because the operator has then written it.
func (p *Province) updateProfile(next *State) error {
	own, err := profile.Read(p.path(profile.File))
	if errors.Is(err, fs.ErrNotExist) || (err == nil && !slices.Equal(own.Nodes, p.URLs())) {
		return nil
	}

	if err != nil {
		return err
	}

	ca, err := next.serverCA(p.dir)
	if err != nil || (own.CA == ca && slices.Equal(own.Nodes, next.URLs())) {
		return err
	}

	own.CA = ca
	own.Nodes = next.URLs()
	if err := profile.Write(p.path(profile.File), own); err != nil {
		return fmt.Errorf("writing %s: %w", profile.File, err)
	}

	return nil
}
