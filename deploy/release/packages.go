package main

import (
	"io"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

func (b build) packages() error {
	// The scripts need useradd, the unit needs kill, and hutong-passphrase needs openssl.
	if err := b.pack(deb.Default, "/lib/systemd/system", "systemd", "passwd", "procps", "openssl"); err != nil {
		return err
	}

	// The RPM distributions disagree on the name of useradd's package.
	return b.pack(rpm.DefaultRPM, "/usr/lib/systemd/system", "systemd", "/usr/sbin/useradd", "util-linux", "openssl")
}

func (b build) pack(format nfpm.Packager, units string, depends ...string) error {
	const (
		scripts = "deploy/release/scripts/"
		doc     = "/usr/share/doc/hutong/"
	)
	var licences []string
	for _, p := range b.parts {
		licences = append(licences, p.licences...)
	}

	info := &nfpm.Info{
		Name:        "hutong",
		Version:     b.version,
		Release:     "1",
		Arch:        b.arch,
		MTime:       b.time,
		Section:     "net",
		License:     conjunction(licences),
		Maintainer:  "The Hutong project",
		Homepage:    "https://github.com/hutong-project/hutong",
		Description: "互通：电子证照跨省核验节点 (verifies electronic credentials across provinces)",
	}
	info.Depends = depends
	info.RPM.BuildHost = "hutong"

	// every rpm and dpkg reads it
	info.RPM.Compression = "gzip"
	info.Deb.Compression = "gzip"
	info.Scripts = nfpm.Scripts{
		PreInstall:  scripts + "preinstall",
		PostInstall: scripts + "postinstall",
		PreRemove:   scripts + "preremove",
		PostRemove:  scripts + "postremove",
	}
	info.Contents = files.Contents{
		{Source: b.binary, Destination: "/usr/bin/hutong"},
		{Source: "deploy/hutong-passphrase", Destination: "/usr/sbin/hutong-passphrase"},
		{Source: "deploy/hutong.service", Destination: units + "/hutong.service"},
		{Source: "deploy/hutong-keys.service", Destination: units + "/hutong-keys.service"},
		{Source: "deploy/hutong-passphrase.service", Destination: units + "/hutong-passphrase.service"},
		{Destination: "/usr/share/hutong", Type: files.TypeDir},
		{Source: "deploy/prometheus/rules.yml", Destination: "/usr/share/hutong/rules.yml"},
		{Source: "deploy/grafana/hutong.json", Destination: "/usr/share/hutong/grafana.json"},
		{Source: "deploy/nginx/hutong.conf", Destination: "/usr/share/hutong/nginx.conf"},
		{Source: "deploy/hutong-verify.conf", Destination: "/usr/share/hutong/hutong-verify.conf"},
		{Destination: doc, Type: files.TypeDir},
		{Source: b.noticesFile(), Destination: noticesPath},
		{Source: "*.md", Destination: doc},
		{Source: "docs", Destination: doc + "docs", Type: files.TypeTree},
		{Source: "configs", Destination: doc + "configs", Type: files.TypeTree},
	}
	info = nfpm.WithDefaults(info) // turns 1.0.0-rc.1 into 1.0.0~rc.1, which dpkg and rpm sort before 1.0.0
	path := filepath.Join(filepath.Dir(b.binary), format.ConventionalFileName(info))
	return write(path, func(w io.Writer) error { return format.Package(info, w) })
}
