package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/lint/internal/imports"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Each actor has a test that its state can be saved in an image. Otherwise its recordings could only start with its
// life.
func TestEveryActorChecksItsImage(t *testing.T) {
	folders, err := os.ReadDir("../../actors")
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range folders {
		name := folder.Name()
		if !folder.IsDir() || name == imports.SharedRules || imports.DomainActor("github.com/troupe-project/troupe/actors/"+name) == "" {
			continue
		}
		if _, err := os.Stat(filepath.Join("../../actors", name, "image_test.go")); err != nil {
			t.Errorf("actors/%s has no image_test.go: write one like that of actors/registrar (or, if it is no actor, name the folder in "+
				"`around` of cmd/lint/internal/imports/imports.go)", name)
		}
	}
}

var (
	sentMessage     = regexp.MustCompile(`(?:\b(?:Send|Reply|Ask|After)\(.*?|\bFact: )&((?:local|wire)\.\w+)\{`)
	receivedMessage = regexp.MustCompile(`(?:case |, |\.\(|\[)\*((?:local|wire)\.\w+)`)
)

// Actors ignore unknown messages, so a type that is missing in a Receive method would be silently lost.
func TestSentMessagesHaveReceivers(t *testing.T) {
	hosttest.Long(t)
	sentIn, received := map[string]string{}, map[string]bool{}
	for _, folder := range []string{"actors", "cluster", "cmd", "isolation"} {
		err := filepath.WalkDir(filepath.Join("../..", folder), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, match := range sentMessage.FindAllStringSubmatch(string(text), -1) {
				sentIn[match[1]] = strings.TrimPrefix(path, "../../")
			}
			if strings.Contains(path, "actors/simulation/") {
				return err // in which other packages only observe messages
			}
			for _, match := range receivedMessage.FindAllStringSubmatch(string(text), -1) {
				received[match[1]] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(sentIn) < 100 {
		t.Errorf("found only %d messages: is the pattern outdated?", len(sentIn))
	}
	for message, file := range sentIn {
		if !received[message] {
			t.Errorf("%s sends %s, and nobody receives it: add a case to the Receive of the actor that it is for, and for a fact to "+
				"`apply` of the view (cluster/api/view)", file, message)
		}
	}
}
