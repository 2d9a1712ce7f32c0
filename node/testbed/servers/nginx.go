package servers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/testbed/httpstest"
)

// An NginxSite describes what nginx serves.
type NginxSite struct {
	ConfigFile string   // path of deploy/nginx/hutong.conf
	Nodes      []string // host:port of each node
	Path       string   // such as /hutong; empty means the root
	Port       int      // 0 means any free port
}

// Nginx is Debian's nginx with the configuration that the project ships. It connects to the nodes
// from 127.0.0.1, and its file cache serves only that address.
type Nginx struct {
	*process
	URL             string // https://127.0.0.1:PORT, with the path
	CertificateFile string // PEM, self-signed
	AccessLogFile   string
}

// nginxMainConfig replaces Debian's nginx.conf. A single process runs as the calling user, who need
// not be root.
const nginxMainConfig = `daemon off; master_process off; pid nginx.pid; error_log stderr;
events {}
http {
	access_log off;
	client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; scgi_temp_path temp; uwsgi_temp_path temp;
	include hutong.conf;
}`

// Start starts nginx. It changes only what an operator would: addresses, file names, the path, and
// plain HTTP to the nodes.
func (s NginxSite) Start(ctx context.Context) (_ *Nginx, err error) {
	program, err := findProgram("nginx", "nginx-light")
	if err != nil {
		return nil, err
	}

	shippedConfig, err := os.ReadFile(s.ConfigFile)
	if err != nil {
		return nil, err
	}

	if s.Port == 0 {
		ports, err := freeports.Allocate(1)
		if err != nil {
			return nil, err
		}

		s.Port = ports[0]
	}

	dir, err := os.MkdirTemp("", "nginx")
	if err != nil {
		return nil, err
	}

	address := fmt.Sprintf("127.0.0.1:%d", s.Port)
	n := &Nginx{
		URL:             "https://" + address + s.Path,
		CertificateFile: filepath.Join(dir, "hutong.crt"),
		AccessLogFile:   filepath.Join(dir, "hutong.log"),
	}
	siteConfig := strings.NewReplacer(
		"listen 443 ",
		"listen "+address+" ",
		"proxy_pass https:",
		"proxy_pass http:",
		"proxy_ssl_",
		"# proxy_ssl_",
		"/etc/nginx/",
		dir+"/",
		"/var/log/nginx/",
		dir+"/",
		"/var/lib/nginx/",
		dir+"/",
		"# 10.31.8.0/24 ",
		"127.0.0.1/32 ",
		"location / {",
		"location "+s.Path+"/ {",
	).Replace(string(shippedConfig))
	serverLines := regexp.MustCompile(`(?m)(?:^ +server 10\.\S+( .*\n))+`)
	siteConfig = serverLines.ReplaceAllString(siteConfig, "server "+strings.Join(s.Nodes, "${1}server ")+"${1}")
	err = errors.Join(
		httpstest.WriteCertificate(n.CertificateFile, filepath.Join(dir, "hutong.key"), "127.0.0.1"),
		os.WriteFile(filepath.Join(dir, "hutong.conf"), []byte(siteConfig), 0o600),
		os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(nginxMainConfig), 0o600))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	cmd := exec.Command(program, "-p", dir, "-c", filepath.Join(dir, "nginx.conf"), "-e", "stderr")
	n.process, err = startProcess(ctx, dir, cmd, syscall.SIGTERM, newListeningCheck(address))
	if err != nil {
		return nil, err
	}

	return n, nil
}
