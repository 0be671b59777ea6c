package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/version"
)

// writeSBOM writes a bill of materials in the format CycloneDX. It lists the Go modules in any of the binaries, Go's
// standard library and the libraries of the web UI.
func (r release) writeSBOM(path string, binaries []string) error {
	libraries, err := webLibraries()
	if err != nil {
		return err
	}
	for _, binary := range binaries {
		info, err := buildinfo.ReadFile(binary)
		if err != nil {
			return err
		}
		libraries = append(libraries, library("golang", "stdlib", strings.TrimPrefix(info.GoVersion, "go")))
		for _, module := range info.Deps {
			if module.Replace != nil {
				module = module.Replace
			}
			libraries = append(libraries, library("golang", module.Path, module.Version))
		}
	}
	byURL := map[string]cdx.Component{}
	for _, one := range libraries {
		byURL[one.PackageURL] = one
	}
	var components []cdx.Component
	for _, url := range slices.Sorted(maps.Keys(byURL)) {
		components = append(components, byURL[url])
	}
	troupe := library("golang", "github.com/troupe-project/troupe", "v"+version.Number)
	troupe.Type = cdx.ComponentTypeApplication
	troupe.Licenses = &cdx.Licenses{{License: &cdx.License{ID: "Apache-2.0"}}}
	troupe.Properties = &[]cdx.Property{{Name: "commit", Value: r.commit}}
	bill := cdx.NewBOM()
	bill.Metadata = &cdx.Metadata{Timestamp: r.date.Format(time.RFC3339), Component: &troupe}
	bill.Components = &components
	var out bytes.Buffer
	if err := cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bill, cdx.SpecVersion1_5); err != nil {
		return err
	}
	return os.WriteFile(path, out.Bytes(), 0o644)
}

// library returns a component with its package URL, by which scanners find vulnerabilities.
func library(ecosystem, name, number string) cdx.Component {
	escape := strings.NewReplacer("@", "%40", "+", "%2B").Replace
	url := "pkg:" + ecosystem + "/" + escape(name) + "@" + escape(number)
	return cdx.Component{Type: cdx.ComponentTypeLibrary, Name: name, Version: number, PackageURL: url, BOMRef: url}
}

// npmOrigin matches the first line of a script that was copied from an npm package.
var npmOrigin = pattern.Of(`^.*unmodified file of (\S+) (\S+)`)

// webLibraries returns the npm packages from which the web UI contains files.
func webLibraries() (libraries []cdx.Component, err error) {
	scripts, err := filepath.Glob("cluster/webui/static/*/*.js")
	if err != nil {
		return nil, err
	}
	for _, script := range scripts {
		content, err := os.ReadFile(script)
		if err != nil {
			return nil, err
		}
		origin := npmOrigin().FindSubmatch(content)
		if origin == nil {
			return nil, fmt.Errorf("%s: the first line must say \"unmodified file of PACKAGE VERSION\"", script)
		}
		libraries = append(libraries, library("npm", string(origin[1]), string(origin[2])))
	}
	return libraries, nil
}
