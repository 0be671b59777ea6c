package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"go/token"
	"go/types"
	"os"
	"strings"

	"golang.org/x/tools/go/gcexportdata"
)

// The baseline is the compressed export data of one artificial package, which declares every exported object of the
// module under the name "X PATH NAME". Export data of the real packages would repeat the types that they share, and take
// 5 MB.
const artificial = "baseline"

func writeBaseline(path string, api []*types.Package) error {
	all := types.NewPackage(artificial, artificial)
	for _, p := range api {
		prefix := "X " + p.Path() + " "
		all.Scope().Insert(types.NewVar(token.NoPos, all, prefix, types.Typ[types.Bool])) // for a package without exports
		for _, name := range p.Scope().Names() {
			if object := p.Scope().Lookup(name); object.Exported() {
				declare(all, prefix+name, object)
			}
		}
	}
	var content bytes.Buffer
	compressor := gzip.NewWriter(&content)
	if err := errors.Join(gcexportdata.Write(compressor, nil, all), compressor.Close()); err != nil {
		return err
	}
	return os.WriteFile(path, content.Bytes(), 0o644)
}

func readBaseline(path string) (api []*types.Package, err error) {
	compressed, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	content, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	byPath := map[string]*types.Package{}
	all, err := gcexportdata.Read(content, token.NewFileSet(), byPath, artificial)
	if err != nil {
		return nil, err
	}
	for _, encoded := range all.Scope().Names() { // sorted, so a package precedes its objects
		path, name, _ := strings.Cut(strings.TrimPrefix(encoded, "X "), " ")
		if byPath[path] == nil {
			byPath[path] = types.NewPackage(path, "")
		}
		if name == "" {
			api = append(api, byPath[path])
		} else {
			declare(byPath[path], name, all.Scope().Lookup(encoded))
		}
	}
	return api, nil
}

// declare adds a copy of an object to a package, unless the name exists. A type becomes a variable of this type: reading
// the variable declares the type in its own package.
func declare(p *types.Package, name string, object types.Object) {
	switch object := object.(type) {
	case *types.Const:
		p.Scope().Insert(types.NewConst(token.NoPos, p, name, object.Type(), object.Val()))
	case *types.Func:
		p.Scope().Insert(types.NewFunc(token.NoPos, p, name, object.Signature()))
	default:
		p.Scope().Insert(types.NewVar(token.NoPos, p, name, object.Type()))
	}
}
