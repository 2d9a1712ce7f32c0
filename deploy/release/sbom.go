package main

import (
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// sbom writes the parts as a software bill of materials in CycloneDX. One part depends on another
// if a linked package imports it.
func (b build) sbom(w io.Writer) error {
	urls := map[string]string{}
	for _, p := range b.parts {
		urls[p.path] = "pkg:golang/" + p.path + "@" + strings.ReplaceAll(p.version, "+", "%2B")
	}

	var components []cdx.Component
	var dependencies []cdx.Dependency
	for _, p := range b.parts {
		licence := cdx.LicenseChoice{Expression: conjunction(p.licences)}
		if !strings.Contains(licence.Expression, " ") {
			licence = cdx.LicenseChoice{License: &cdx.License{ID: licence.Expression}}
		}

		component := cdx.Component{
			BOMRef:     urls[p.path],
			Type:       cdx.ComponentTypeLibrary,
			Name:       p.path,
			Version:    p.version,
			PackageURL: urls[p.path],
			Licenses:   &cdx.Licenses{licence},
		}
		if p.sum != "" {
			component.Properties = &[]cdx.Property{{Name: "go.sum", Value: p.sum}}
		}

		imported := []string{}
		for _, path := range slices.Sorted(maps.Keys(p.imports)) {
			imported = append(imported, urls[path])
		}

		components = append(components, component)
		dependencies = append(dependencies, cdx.Dependency{Ref: component.BOMRef, Dependencies: &imported})
	}

	program := components[0]
	libraries := components[1:]
	program.Type = cdx.ComponentTypeApplication
	list := cdx.NewBOM()
	list.Metadata = &cdx.Metadata{Timestamp: b.time.Format(time.RFC3339), Component: &program}
	list.Components = &libraries
	list.Dependencies = &dependencies
	return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).Encode(list)
}
