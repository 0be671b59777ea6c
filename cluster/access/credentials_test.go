package access_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
)

func write(t *testing.T, content string, mode os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestCredentialFileFormats reads a principal from files in all formats and encodings.
func TestCredentialFileFormats(t *testing.T) {
	const json = "{\n  \"credentials\": [\n    {\"principal\": \"ann\", \"secret\": \"pässword\"},\n    {\"principal\": \"bob\", \"secret\": \"2 words\"}\n  ]\n}\n"
	utf16 := []byte("\xff\xfe")
	for _, r := range json {
		utf16 = append(utf16, byte(r), byte(r>>8))
	}
	for name, content := range map[string]string{
		"JSON": json, "with a mark": "\ufeff" + json, "of Windows": strings.ReplaceAll(json, "\n", "\r\n"), "in UTF-16": string(utf16),
		"lines": "ann pässword\nbob x\n", "lines of Windows": "\ufeffann\tpässword\r\n\r\nbob  x\r\n", "no last line end": "ann pässword",
	} {
		known, err := access.ReadCredentials(write(t, content, 0o600), zerolog.Nop())
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if !known.Check("ann", "pässword") || known.Check("ann", "password") || known.Check("ann", "") || known.Check("eve", "") {
			t.Errorf("%s: wrong credentials were accepted", name)
		}
	}
}

// TestWrongCredentials checks that errors contain the position of the mistake, and never a secret.
func TestWrongCredentials(t *testing.T) {
	for content, want := range map[string]string{
		"":     "is empty",
		" \n ": "is empty",
		"{\"credentials\": [\n{\"principal\": \"ann\", \"secret\": \"hidden\"},\n{\"principal\": hidden}]}": "line 3: invalid JSON",
		`{"credentials": [{"principal": "ann", "secret": "hidden"}, {"secret": "hidden"}]}`:                 `credentials[1]: "principal" is missing`,
		`{"credentials": [{"principal": "ann"}]}`:                                                           `credentials[0]: "secret" is missing`,
		`{"credentials": [{"principal": "a:b", "secret": "hidden"}]}`:                                       "contains a colon",
		`{"credentials": [{"principal": "ann ", "secret": "hidden"}]}`:                                      "has leading or trailing blanks",
		`{"credentials": [{"principal": "ann", "secret": 5}]}`:                                              "wrong type",
		`{"principal": "ann", "secret": "hidden"}`:                                                          "no credentials found; expected",
		"ann hidden\nbob hidden hidden\n":                                                                   "line 2 has 3 words",
	} {
		_, err := access.ReadCredentials(write(t, content, 0o600), zerolog.Nop())
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: got %v, want …%s…", content, err, want)
		}
	}
}

// If the secret itself is given instead of a path, it doesn't appear in the log.
func TestSecretInsteadOfFile(t *testing.T) {
	for _, secret := range []string{"ann:hidden", "hidden", `{"principal": "ann", "secret": "hidden"}`, strings.Repeat("hidden", 100)} {
		_, credentials := access.ReadCredentials(secret, zerolog.Nop())
		_, credential := access.ReadCredential(secret, zerolog.Nop())
		_, key := access.ReadTokens("file://"+secret, zerolog.Nop())
		for _, err := range []error{credentials, credential, key} {
			if err == nil || strings.Contains(err.Error(), "hidden") || !strings.Contains(err.Error(), "expected the path of a file") {
				t.Errorf("%.50s: %v", secret, err)
			}
		}
	}
	if _, err := access.ReadCredential("/not/there", zerolog.Nop()); err == nil || !strings.Contains(err.Error(), "/not/there") {
		t.Errorf("the error lacks the path: %v", err)
	}
}

func TestOneCredential(t *testing.T) {
	for content, want := range map[string]string{
		"\r\n{\"principal\": \"ann\", \"secret\": \"hidden\"}": "ann <nil>", "ann hidden\r\n": "ann <nil>",
		"ann hidden\nbob hidden": "found 2 credentials", `{"principal": "ann"}`: `"secret" is missing`,
	} {
		one, err := access.ReadCredential(write(t, content, 0o600), zerolog.Nop())
		if got := fmt.Sprintf("%+v %v %#v", one, err, one); !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("%q: got %s, want …%s…", content, got, want)
		}
	}
}

// TestFilePermissions checks that a file that other users can read is accepted with a warning.
func TestFilePermissions(t *testing.T) {
	for mode, warned := range map[os.FileMode]bool{0o600: false, 0o400: false, 0o644: true, 0o640: false, 0o660: true} {
		var log bytes.Buffer
		if _, err := access.ReadCredentials(write(t, "ann hidden", mode), zerolog.New(&log)); err != nil {
			t.Error(err)
		}
		if strings.Contains(log.String(), "chmod 600") != warned || strings.Contains(log.String(), "hidden") {
			t.Errorf("%v: the log has %q", mode, &log)
		}
	}
}

func TestWarnsOnceAboutMode(t *testing.T) {
	file := t.TempDir() + "/credential"
	if err := errors.Join(os.WriteFile(file, []byte("ann secret"), 0o600), os.Chmod(file, 0o644)); err != nil {
		t.Fatal(err)
	}
	var logged strings.Builder
	for _, log := range []zerolog.Logger{zerolog.Nop(), zerolog.New(&logged), zerolog.New(&logged)} {
		if _, err := access.ReadCredential(file, log); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Count(logged.String(), "chmod 600") != 1 {
		t.Errorf("the log is:\n%s", &logged)
	}
}
