package daemon

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestAuthorityFileAsEditorsSaveIt(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	plain := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	windows := strings.ReplaceAll(plain, "\n", "\r\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ca.crt")
	load := func(content string) (*http.Client, error) {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return (&acmeFlags{authority: file}).client()
	}
	for name, content := range map[string]string{"plain": plain, "with a mark": "\ufeff" + windows, "UTF-16": utf16} {
		client, err := load(content)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		response, err := client.Get(server.URL)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		response.Body.Close()
	}
	if _, err := load("text"); err == nil || !strings.Contains(err.Error(), "--acme_ca_file: no certificate in "+file) {
		t.Errorf("a file without a certificate: %v", err)
	}
}
