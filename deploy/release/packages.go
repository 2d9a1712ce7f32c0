package main

import (
	"io"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

func (b build) writePackages() error {
	// The scripts need useradd, the unit needs kill, and hutong-passphrase needs openssl.
	if err := b.writePackage(deb.Default, "/lib/systemd/system", "systemd", "passwd", "procps", "openssl"); err != nil {
		return err
	}

	// The RPM distributions disagree on the name of useradd's package.
	return b.writePackage(
		rpm.DefaultRPM,
		"/usr/lib/systemd/system",
		"systemd",
		"/usr/sbin/useradd",
		"util-linux",
		"openssl",
	)
}

func (b build) writePackage(format nfpm.Packager, unitDir string, depends ...string) error {
	const (
		scriptDir = "deploy/release/scripts/"
		docDir    = "/usr/share/doc/hutong/"
	)
	var licences []string
	for _, c := range b.components {
		licences = append(licences, c.licences...)
	}

	info := &nfpm.Info{
		Name:        "hutong",
		Version:     b.version,
		Release:     "1",
		Arch:        b.arch,
		MTime:       b.commitTime,
		Section:     "net",
		License:     joinLicences(licences),
		Maintainer:  "The Hutong project",
		Homepage:    "https://github.com/hutong-project/hutong",
		Description: "互通：电子证照跨省核验节点 (verifies electronic credentials across provinces)",
	}
	info.Depends = depends
	info.RPM.BuildHost = "hutong"

	// Every version of rpm and dpkg can read gzip.
	info.RPM.Compression = "gzip"
	info.Deb.Compression = "gzip"
	info.Scripts = nfpm.Scripts{
		PreInstall:  scriptDir + "preinstall",
		PostInstall: scriptDir + "postinstall",
		PreRemove:   scriptDir + "preremove",
		PostRemove:  scriptDir + "postremove",
	}
	info.Contents = files.Contents{
		{Source: b.binary, Destination: "/usr/bin/hutong"},
		{Source: "deploy/hutong-passphrase", Destination: "/usr/sbin/hutong-passphrase"},
		{Source: "deploy/hutong.service", Destination: unitDir + "/hutong.service"},
		{Source: "deploy/hutong-keys.service", Destination: unitDir + "/hutong-keys.service"},
		{Source: "deploy/hutong-passphrase.service", Destination: unitDir + "/hutong-passphrase.service"},
		{Source: "deploy/hutong-sync.service", Destination: unitDir + "/hutong-sync.service"},
		{Destination: "/usr/share/hutong", Type: files.TypeDir},
		{Source: "deploy/prometheus/rules.yml", Destination: "/usr/share/hutong/rules.yml"},
		{Source: "deploy/grafana/hutong.json", Destination: "/usr/share/hutong/grafana.json"},
		{Source: "deploy/nginx/hutong.conf", Destination: "/usr/share/hutong/nginx.conf"},
		{Source: "deploy/ansible/update.yml", Destination: "/usr/share/hutong/update.yml"},
		{Source: "deploy/hutong-verify.conf", Destination: "/usr/share/hutong/hutong-verify.conf"},
		{Destination: docDir, Type: files.TypeDir},
		{Source: b.noticesFile(), Destination: noticesPath},
		{Source: "*.md", Destination: docDir},
		{Source: "docs", Destination: docDir + "docs", Type: files.TypeTree},
		{Source: "configs", Destination: docDir + "configs", Type: files.TypeTree},
	}
	if b.jar != "" { // hutong issuer sync looks for it at this path
		info.Contents = append(info.Contents,
			&files.Content{Source: b.jar, Destination: "/usr/share/hutong/hutong-client.jar"})
	}

	info = nfpm.WithDefaults(info) // turns 2.0.0-rc.1 into 2.0.0~rc.1, which dpkg and rpm sort before 2.0.0
	path := filepath.Join(filepath.Dir(b.binary), format.ConventionalFileName(info))
	return writeFile(path, func(w io.Writer) error { return format.Package(info, w) })
}
