// Package chromium opens pages in Chromium without a window, for tests and benchmarks of the web UI.
package chromium

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
)

// Page is the only page of a browser, controlled with the DevTools protocol: JSON messages separated by zero bytes.
type Page struct {
	// Thrown is called for each exception in the page; nil: they are ignored.
	Thrown func(details json.RawMessage)

	command *exec.Cmd
	to      *os.File
	from    *os.File
	buffer  *bufio.Reader
	session string
	serial  int
}

// Open starts Chromium, which stores its data in dir and writes its log to log. It runs until Close is called. The error
// is exec.ErrNotFound if Chromium is not installed.
func Open(dir string, log io.Writer) (*Page, error) { return OpenWith(dir, log) }

// OpenWith is like Open, with flags for Chromium that replace those with the same names.
func OpenWith(dir string, log io.Writer, flags ...string) (*Page, error) {
	program, err := exec.LookPath("chromium")
	if err != nil {
		return nil, err
	}
	fromCaller, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	from, toCaller, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, fromCaller.Close(), to.Close())
	}
	// The browser only loads pages of this machine, and the sandbox doesn't work as root.
	command := exec.Command(program, "--headless", "--no-sandbox", "--disable-gpu", "--log-level=3", "--disable-dev-shm-usage", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-default-apps",
		// Without extensions and the browser's own pages, a start needs less than half of the CPU time.
		"--disable-extensions", "--disable-component-extensions-with-background-pages",
		"--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI,InitialWebUI,SpareRendererForSitePerProcess",
		"--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1", "--user-data-dir="+dir, "--remote-debugging-pipe")
	command.Args = append(append(command.Args, flags...), "about:blank")
	command.ExtraFiles = []*os.File{fromCaller, toCaller} // file descriptors 3 and 4, as Chromium expects
	command.Stderr = log
	err = command.Start()
	fromCaller.Close()
	toCaller.Close()
	if err != nil {
		return nil, errors.Join(err, to.Close(), from.Close())
	}
	p := &Page{command: command, to: to, from: from, buffer: bufio.NewReader(from)}
	if err := p.attach(); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// attach creates the page. Later commands apply to it.
func (p *Page) attach() error {
	var target struct{ TargetID string }
	if err := p.Call("Target.createTarget", map[string]any{"url": "about:blank"}, &target); err != nil {
		return err
	}
	var attached struct{ SessionID string }
	if err := p.Call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached); err != nil {
		return err
	}
	p.session = attached.SessionID
	return p.Call("Runtime.enable", nil, nil)
}

// Close ends the browser.
func (p *Page) Close() {
	p.Call("Browser.close", nil, nil)
	p.command.Wait()
	p.to.Close()
	p.from.Close()
}

// Call sends a command and decodes its result.
func (p *Page) Call(method string, params map[string]any, into any) error {
	p.serial++
	message := map[string]any{"id": p.serial, "method": method, "params": params}
	if domain, _, _ := strings.Cut(method, "."); p.session != "" && domain != "Browser" && domain != "SystemInfo" {
		message["sessionId"] = p.session
	}
	encoded, err := json.Marshal(message)
	if err != nil {
		return err
	}
	if _, err := p.to.Write(append(encoded, 0)); err != nil {
		return err
	}
	for {
		text, err := p.buffer.ReadBytes(0)
		if err != nil {
			return fmt.Errorf("%s: %w", method, err)
		}
		var answer struct {
			ID     int
			Method string
			Params json.RawMessage
			Result json.RawMessage
			Error  *struct{ Message string }
		}
		if err := json.Unmarshal(text[:len(text)-1], &answer); err != nil {
			return err
		}
		switch {
		case answer.Method == "Runtime.exceptionThrown":
			if p.Thrown != nil {
				p.Thrown(answer.Params)
			}
		case answer.ID != p.serial:
		case answer.Error != nil:
			return errors.New(answer.Error.Message)
		case into == nil:
			return nil
		default:
			return json.Unmarshal(answer.Result, into)
		}
	}
}
