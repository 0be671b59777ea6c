package operator

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// These endpoints, which Mesos doesn't have, access the inside of a running container. They require the permission to run
// commands there, which could do the same.

// parseContainer parses an ID with the IDs of its parents: executor.task.
func parseContainer(text string) (id *mesos.ContainerID) {
	for value := range strings.SplitSeq(text, ".") {
		id = &mesos.ContainerID{Value: &value, Parent: id}
	}
	return id
}

// inside returns the container of a request, and the access to it. It returns nil after it has responded, because there is
// no such container, the client may not run commands there, or the containerizer doesn't support the access.
func (a *Agent) inside(w http.ResponseWriter, r *http.Request) (*mesos.ContainerID, ContainerAccess) {
	text := web.Query(r).Get("container_id")
	if text == "" {
		web.BadRequest("Expecting 'container_id=value' in query.\n").Send(w)
		return nil, nil
	}
	id := parseContainer(text)
	session := &agentv1.Call_LaunchNestedContainerSession{ContainerId: &mesos.ContainerID{Value: new("inside"), Parent: id}}
	if refusal := a.authorize(r, &agentv1.Call{Type: agentv1.Call_LAUNCH_NESTED_CONTAINER_SESSION.Enum(), LaunchNestedContainerSession: session}); refusal != nil {
		refusal.Send(w)
		return nil, nil
	}
	if _, err := a.Containers.Status(r.Context(), id); err != nil {
		notFound(id).Send(w)
		return nil, nil
	}
	access, ok := a.Containers.(ContainerAccess)
	if !ok {
		web.Refuse(http.StatusNotImplemented, "The containerizer of this agent doesn't support access to ports and files in containers.").Send(w)
		return nil, nil
	}
	return id, access
}

// Forward handles POST /forward?container_id&port with the header Upgrade: tcp. It connects the client to a port of the
// container.
func (a *Agent) Forward(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodPost) {
		return
	}
	port, err := strconv.ParseUint(web.Query(r).Get("port"), 10, 16)
	if err != nil || port == 0 || r.Header.Get("Upgrade") != "tcp" {
		web.BadRequest("Expecting 'port=number' in query, and the header 'Upgrade: tcp'.\n").Send(w)
		return
	}
	id, inside := a.inside(w, r)
	if inside == nil {
		return
	}
	to, err := inside.Dial(r.Context(), id, uint16(port))
	if err != nil {
		web.Refuse(http.StatusBadGateway, "Failed to connect to the container: "+err.Error()).Send(w)
		return
	}
	defer to.Close()
	web.Long(w, r)
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		web.Refuse(http.StatusInternalServerError, err.Error()).Send(w)
		return
	}
	defer client.Close()
	defer access.OnRevocation(r, func() { client.Close(); to.Close() })()
	client.SetDeadline(time.Time{})
	if _, err := io.WriteString(client, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"); err != nil {
		return
	}
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		io.Copy(to, buffered)
		closeWrite(to)
	}()
	if _, err := io.Copy(client, to); err == nil {
		closeWrite(client)
		<-sent // The client can still send after the end of the response.
	}
}

// closeWrite ends one direction of a connection.
func closeWrite(connection net.Conn) {
	if half, ok := connection.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	} else {
		connection.Close()
	}
}

// File handles GET and PUT /container-file?container_id&path, which read and write a file. For PUT, name is the name of
// the file if the path is a directory, and mode are its permissions in octal. GET returns them in the header Troupe-Mode.
func (a *Agent) File(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet, http.MethodPut) {
		return
	}
	query := web.Query(r)
	mode, err := strconv.ParseUint(query.Get("mode"), 8, 12)
	if err != nil && query.Has("mode") || query.Get("path") == "" {
		web.BadRequest("Expecting 'path=value' in query, and an octal number as 'mode'.\n").Send(w)
		return
	}
	if err != nil {
		mode = 0o644
	}
	id, access := a.inside(w, r)
	if access == nil {
		return
	}
	sandbox := a.executorIn(id).GetDirectory()
	if r.Method == http.MethodPut {
		web.Long(w, r)
		if err := access.WriteFile(id, sandbox, query.Get("path"), query.Get("name"), fs.FileMode(mode), r.Body); err != nil {
			refusalOfFile(err).Send(w)
			return
		}
		web.Empty(w, http.StatusOK)
		return
	}
	file, err := access.OpenFile(id, sandbox, query.Get("path"))
	if err != nil {
		refusalOfFile(err).Send(w)
		return
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		refusalOfFile(err).Send(w)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Troupe-Mode", strconv.FormatUint(uint64(info.Mode().Perm()), 8))
	web.SendFile(w, file, info.Size())
}

func refusalOfFile(err error) *web.Refusal {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return web.Refuse(http.StatusNotFound, err.Error())
	case errors.Is(err, fs.ErrPermission):
		return web.Refuse(http.StatusForbidden, err.Error())
	}
	return web.BadRequest("%s", err.Error())
}

// executorIn returns the executor to which a container belongs; nil if there is none.
func (a *Agent) executorIn(id *mesos.ContainerID) *local.LocalExecutorChanged {
	root := view.RootOf(id).GetValue()
	executors, _ := a.View.Executors(nil)
	for _, executor := range executors {
		if executor.ContainerId.GetValue() == root {
			return executor
		}
	}
	return nil
}
