// Command generate compiles all .proto files in messages/ and cmd/examples/ to Go.
//
// It parses the files itself and passes them to the version of protoc-gen-go in go.mod, so no other programs need to be
// installed, and the output is the same on all machines. With -check, it writes nothing and fails if a generated file
// is outdated.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

const module = "github.com/troupe-project/troupe"

func main() {
	root := flag.String("root", "messages", "folder whose .proto files are compiled; imports are relative to it")
	check := flag.Bool("check", false, "don't write files; fail if a generated file is outdated or obsolete")
	flag.Parse()
	err := run(*root, *check)
	if err == nil && *root == "messages" {
		err = run("cmd/examples", *check)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func run(root string, check bool) error {
	sources, err := findFiles(root, ".proto")
	if err != nil {
		return err
	}
	request, err := compile(root, sources)
	if err != nil {
		return err
	}
	generated, err := runPlugin(request)
	if err != nil {
		return err
	}
	// The module prefix corresponds to the root of this repository.
	want := make(map[string]string, len(generated))
	for _, file := range generated {
		want[strings.TrimPrefix(file.GetName(), module+"/")] = file.GetContent()
	}
	if root == "messages" { // our codec doesn't support messages of other modules
		if want[codecFile], err = generateCodec(request); err != nil {
			return err
		}
		files, err := protodesc.NewFiles(&descriptorpb.FileDescriptorSet{File: request.ProtoFile})
		if err != nil {
			return err
		}
		if want[schemaFile], want[definitionsPage], err = schema(files); err != nil {
			return err
		}
		want[problemsPage], want[labelsPage] = writeProblems(), writeLabels()
	}
	if check {
		return checkFresh(root, want)
	}
	for path, content := range want {
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// findFiles returns the files in root with that suffix, relative to root.
func findFiles(root, suffix string) ([]string, error) {
	var found []string
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasSuffix(path, suffix) {
			relative, _ := filepath.Rel(root, path)
			found = append(found, filepath.ToSlash(relative))
		}
		return err
	})
	return found, err
}

// compile parses the sources with their comments, and returns the request that protoc would send to a plugin:
// dependencies first.
func compile(root string, sources []string) (*pluginpb.CodeGeneratorRequest, error) {
	compiler := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{root}}),
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := compiler.Compile(context.Background(), sources...)
	if err != nil {
		return nil, err
	}
	request := &pluginpb.CodeGeneratorRequest{FileToGenerate: sources}
	seen := map[string]bool{}
	var add func(file protoreflect.FileDescriptor)
	add = func(file protoreflect.FileDescriptor) {
		if seen[file.Path()] {
			return
		}
		seen[file.Path()] = true
		for i := range file.Imports().Len() {
			add(file.Imports().Get(i).FileDescriptor)
		}
		descriptor := protodesc.ToFileDescriptorProto(file)
		if carrier, ok := file.(interface {
			FileDescriptorProto() *descriptorpb.FileDescriptorProto
		}); ok {
			descriptor = carrier.FileDescriptorProto()
		}
		request.ProtoFile = append(request.ProtoFile, descriptor)
	}
	for _, file := range files {
		add(file)
	}
	return request, nil
}

func runPlugin(request *pluginpb.CodeGeneratorRequest) ([]*pluginpb.CodeGeneratorResponse_File, error) {
	input, err := proto.Marshal(request)
	if err != nil {
		return nil, err
	}
	var output bytes.Buffer
	plugin := exec.Command("go", "tool", "protoc-gen-go")
	plugin.Stdin, plugin.Stdout, plugin.Stderr = bytes.NewReader(input), &output, os.Stderr
	if err := plugin.Run(); err != nil {
		return nil, fmt.Errorf("run protoc-gen-go: %w", err)
	}
	var response pluginpb.CodeGeneratorResponse
	if err := proto.Unmarshal(output.Bytes(), &response); err != nil {
		return nil, fmt.Errorf("read the answer of protoc-gen-go: %w", err)
	}
	if response.Error != nil {
		return nil, errors.New(response.GetError())
	}
	return response.File, nil
}

// checkFresh compares the files on disk with the generated ones, in both directions: a .pb.go without its .proto would
// keep obsolete messages registered.
func checkFresh(root string, want map[string]string) error {
	onDisk, err := findFiles(root, ".pb.go")
	if err != nil {
		return err
	}
	var stale []string
	for _, relative := range onDisk {
		path := filepath.ToSlash(filepath.Join(root, relative))
		if _, ok := want[path]; !ok {
			stale = append(stale, path+" (its .proto file doesn't exist)")
		}
	}
	for path, content := range want {
		if have, err := os.ReadFile(path); err != nil || string(have) != content {
			stale = append(stale, path)
		}
	}
	if len(stale) > 0 {
		return fmt.Errorf("outdated generated files, run `task generate`:\n  %s", strings.Join(stale, "\n  "))
	}
	return nil
}
