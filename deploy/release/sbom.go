package main

import (
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// writeSBOM writes the components as a software bill of materials in CycloneDX format. One
// component depends on another if one of its linked packages imports the other.
func (b build) writeSBOM(w io.Writer) error {
	urls := map[string]string{}
	for _, c := range b.components {
		urls[c.path] = "pkg:golang/" + c.path + "@" + strings.ReplaceAll(c.version, "+", "%2B")
	}

	var components []cdx.Component
	var dependencies []cdx.Dependency
	for _, c := range b.components {
		licence := cdx.LicenseChoice{Expression: joinLicences(c.licences)}
		if !strings.Contains(licence.Expression, " ") {
			licence = cdx.LicenseChoice{License: &cdx.License{ID: licence.Expression}}
		}

		component := cdx.Component{
			BOMRef:     urls[c.path],
			Type:       cdx.ComponentTypeLibrary,
			Name:       c.path,
			Version:    c.version,
			PackageURL: urls[c.path],
			Licenses:   &cdx.Licenses{licence},
		}
		if c.sum != "" {
			component.Properties = &[]cdx.Property{{Name: "go.sum", Value: c.sum}}
		}

		dependencyURLs := []string{}
		for _, path := range slices.Sorted(maps.Keys(c.imports)) {
			dependencyURLs = append(dependencyURLs, urls[path])
		}

		components = append(components, component)
		dependencies = append(dependencies, cdx.Dependency{Ref: component.BOMRef, Dependencies: &dependencyURLs})
	}

	program := components[0]
	libraries := components[1:]
	program.Type = cdx.ComponentTypeApplication
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: b.commitTime.Format(time.RFC3339), Component: &program}
	bom.Components = &libraries
	bom.Dependencies = &dependencies
	return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).Encode(bom)
}
