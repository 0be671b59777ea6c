package router

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
)

// The files in the directory of a router.
const (
	namespaceFile   = "/ns"
	socketFile      = "/socket"
	logFile         = "/log"
	tableFile       = "/table"
	attachmentsFile = "/attachments"
)

const savedFormat = 1

// savePause returns the time for which changes are combined. It grows with the table, because each save writes all of it.
func (r *Router) savePause() time.Duration {
	const perHost, least, limit = 200 * time.Millisecond, time.Second, 10 * time.Second
	r.mu.Lock()
	defer r.mu.Unlock()
	return min(max(time.Duration(len(r.table.Hosts))*perHost, least), limit)
}

// load reads the files of the previous agent. They are obsolete if the namespace is gone, as after a reboot.
func (r *Router) load() {
	if !r.exists {
		os.Remove(r.options.Dir + tableFile)
		os.Remove(r.options.Dir + attachmentsFile)
		return
	}
	table, tableErr := readSaved(r.options.Dir + tableFile)
	containers, err := readSaved(r.options.Dir + attachmentsFile)
	if err := errors.Join(tableErr, err); err != nil {
		r.options.Log.Error().Err(err).Msg("failed to read the saved state of the router")
	}
	r.agentID = table.GetAgentId()
	r.table.Apply(table.GetTable())
	r.attachments = slices.DeleteFunc(containers.GetAttachments(), func(a *local.Attachment) bool {
		_, err := os.Stat(a.Namespace)
		return errors.Is(err, os.ErrNotExist)
	})
}

// readSaved returns nil if the file doesn't exist.
func readSaved(file string) (*local.SavedRouter, error) {
	content, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	saved := &local.SavedRouter{}
	if err == nil {
		err = proto.Unmarshal(content, saved)
	}
	if err == nil && saved.Format != savedFormat {
		err = fmt.Errorf("it has the format %d, and this version reads %d", saved.Format, savedFormat)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	return saved, nil
}

func writeSaved(file string, saved *local.SavedRouter) error {
	saved.Format = savedFormat
	content, err := proto.Marshal(saved)
	if err != nil {
		return err
	}
	return host.ReplaceUntilReboot(file, content)
}

func (r *Router) saveAttachments() error {
	return writeSaved(r.options.Dir+attachmentsFile, &local.SavedRouter{Attachments: r.attachments})
}

// saveTables saves the table after changes, until the router is closed.
func (r *Router) saveTables() {
	for failed := false; r.awaitUnsaved(); {
		err := r.saveTable()
		if err != nil && !failed {
			r.options.Log.Warn().Err(err).Msg("failed to save the table of the router; retrying")
		}
		if failed = err != nil; !r.pause(r.savePause()) {
			return
		}
	}
}

func (r *Router) awaitUnsaved() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.await(r.ctx, func() bool { return r.unsaved })
}

func (r *Router) saveTable() error {
	r.mu.Lock()
	if !r.unsaved {
		r.mu.Unlock()
		return nil
	}
	saved := &local.SavedRouter{AgentId: r.agentID, Table: r.table.Snapshot()}
	r.unsaved = false
	r.mu.Unlock()
	err := writeSaved(r.options.Dir+tableFile, saved)
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.unsaved = true
	}
	return err
}

// loadKey reads the private key, which has the format of `wg genkey`. It replaces a missing or damaged one: the agent
// reports the public key after every start.
func loadKey(file string) (wgtypes.Key, error) {
	key, err := readKey(file)
	if err == nil {
		return key, nil
	}
	rand.Read(key[:])
	// Tasks must be able to enter the work directory.
	return key, durable.File{Path: file, Mode: 0o600, FolderMode: 0o755}.Write([]byte(key.String() + "\n"))
}

func readKey(file string) (wgtypes.Key, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return wgtypes.Key{}, err
	}
	return wgtypes.ParseKey(strings.TrimSpace(string(text)))
}
