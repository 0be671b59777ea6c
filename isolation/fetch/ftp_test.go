package fetch

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// ftpServer serves a directory to a user and prints its address. The file "silent" stands for a server that hangs.
const ftpServer = `
import sys, logging, time
from pyftpdlib.authorizers import DummyAuthorizer
from pyftpdlib.handlers import FTPHandler
from pyftpdlib.servers import FTPServer
logging.basicConfig(level=logging.ERROR)
class Handler(FTPHandler):
    def ftp_RETR(self, file):
        if file.endswith("silent"): return
        return super().ftp_RETR(file)
Handler.authorizer = DummyAuthorizer()
Handler.authorizer.add_user("user", "p w", sys.argv[1])
Handler.authorizer.add_anonymous(sys.argv[1])
server = FTPServer(("127.0.0.1", 0), Handler)
print("%s:%d" % server.address, flush=True)
server.serve_forever()
`

func TestFTP(t *testing.T) {
	hosttest.Long(t)
	const python = "/usr/bin/python3"
	if exec.Command(python, "-c", "import pyftpdlib").Run() != nil {
		hosttest.Need(t, "an FTP server (package python3-pyftpdlib)")
	}
	directory := t.TempDir()
	for name, content := range map[string]string{"a b.txt": "text\n", "silent": "", "app.tar": string(tarOf(usual))} {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	server := exec.CommandContext(t.Context(), python, "-c", ftpServer, directory)
	server.Stderr = t.Output()
	output, err := server.StdoutPipe()
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Wait() }) // The context of the test kills it.
	address, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	address = strings.TrimSpace(address)

	archive, text := uri("ftp://user:p%20w@"+address+"/app.tar"), uri("ftp://"+address+"/a%20b.txt")
	archive.Extract, text.OutputFile = new(true), new("b.txt")
	k := newTask(t, archive, text)
	k.fetch(newFetcher(t, nil))
	k.wantFile("dir/file", "hello\n", 0o644)
	k.wantFile("b.txt", "text\n", 0o644)

	impatient := newFetcher(t, func(o *Options) { o.StallTimeout = 100 * time.Millisecond })
	for path, want := range map[string]string{
		"user:wrong@" + address + "/app.tar": "log in to the FTP server: 530 ",
		address + "/missing":                 "the FTP server returned 550 ",
	} {
		if err := newFetcher(t, nil).Fetch(t.Context(), newTask(t, uri("ftp://"+path)).order); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", path, err, want)
		}
	}
	if err := impatient.Fetch(t.Context(), newTask(t, uri("ftp://"+address+"/silent")).order); err == nil || !strings.Contains(err.Error(), "the download made no progress") {
		t.Errorf("error of a hanging server: %v", err)
	}
}
