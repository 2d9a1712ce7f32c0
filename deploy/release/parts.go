package main

import (
	"debug/buildinfo"
	"io"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// parts writes a CycloneDX list of the modules that the linker recorded in the binary.
func (b build) parts(w io.Writer) error {
	info, err := buildinfo.ReadFile(b.binary)
	if err != nil {
		return err
	}
	parts := []cdx.Component{module("stdlib", strings.TrimPrefix(info.GoVersion, "go"))}
	for _, m := range info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		if strings.HasPrefix(m.Path, "./") { // replaced by Hutong's own code
			continue
		}
		part := module(m.Path, m.Version)
		part.Properties = &[]cdx.Property{{Name: "go.sum", Value: m.Sum}}
		parts = append(parts, part)
	}
	program := module(info.Main.Path, "v"+b.version)
	program.Type = cdx.ComponentTypeApplication
	list := cdx.NewBOM()
	list.Metadata, list.Components = &cdx.Metadata{Timestamp: b.time.Format(time.RFC3339), Component: &program}, &parts
	return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).Encode(list)
}

func module(path, version string) cdx.Component {
	url := "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")
	return cdx.Component{Type: cdx.ComponentTypeLibrary, Name: path, Version: version, PackageURL: url}
}
