package imageapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// `docker save` writes all layers, which takes seconds for each 100 MB. Only a push can leave out some, so an engine on this computer
// pushes its builds to the command.

// pushFlags returns the flags of a push to a receiver. canReach is false for an engine on another computer.
func (e engine) pushFlags(ctx context.Context) (flags []string, canReach bool) {
	switch {
	case runtime.GOOS != "linux": // The engine is in a virtual machine.
		return nil, false
	case e.isPodman(ctx):
		return []string{"--tls-verify=false"}, os.Getenv("CONTAINER_HOST")+os.Getenv("CONTAINER_CONNECTION") == ""
	}
	host, _ := exec.CommandContext(ctx, string(e), "context", "inspect", "--format={{.Endpoints.docker.Host}}").Output()
	return nil, strings.HasPrefix(string(host), "unix://")
}

// export returns an archive of a built image that can lack the layers that are stored.
func (r *Result) export(ctx context.Context, isStored func(diffID v1.Hash) bool, files *Scratch) (archive, error) {
	flags, canReach := r.pushFlags()
	if !canReach {
		return nil, errors.New("the engine is on another computer")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	target := &receiver{scratch: files, wanted: map[string]bool{}, files: archive{}}
	server := &http.Server{Handler: target.handler()}
	defer server.Close()
	needed := slices.DeleteFunc(slices.Clone(r.image.diffIDs), isStored)
	target.wantsAll = len(needed) == len(r.image.diffIDs)
	for _, digest := range append(needed, r.image.id) {
		target.want(blobName(digest))
	}
	go server.Serve(listener)
	name := listener.Addr().String() + "/" + receiverRepository
	if err := r.engine.run(ctx, io.Discard, "tag", "--", r.tag, name); err != nil {
		return nil, err
	}
	defer r.engine.run(context.WithoutCancel(ctx), io.Discard, "rm", "--", name)
	return target.receive(r.image, needed, func() error {
		return r.engine.run(ctx, io.Discard, slices.Concat([]string{"push"}, flags, []string{"--", name})...)
	})
}

// maxPushes suffices for the manifest, the configuration, and the two forms in which Podman can know a layer.
const maxPushes = 4

// receive repeats a push until the needed layers have arrived. An engine can know a layer by the digest of a compressed form, which only
// its manifest reveals.
func (r *receiver) receive(image localImage, needed []v1.Hash, push func() error) (archive, error) {
	for range maxPushes {
		if err := push(); err != nil {
			return nil, err
		}
		files, tagged := r.received()
		saved, err := files.image(v1.Platform{}, "")
		if errors.Is(err, errNoArchive) { // The configuration is missing.
			continue
		} else if err != nil {
			return nil, err
		}
		if tagged != image.id && digestOf(saved.rawConfig) != image.id {
			return nil, errors.New("another image was pushed")
		}
		isComplete := true
		for i, name := range saved.Layers {
			diffID := saved.config.RootFS.DiffIDs[i]
			switch {
			case !slices.Contains(needed, diffID):
				delete(files, name) // It isn't verified.
			case files[name] == nil:
				isComplete = false
				r.want(name)
			default:
				if err := files.verifyLayer(name, diffID); err != nil {
					return nil, err
				}
			}
		}
		if isComplete {
			return files, nil
		}
	}
	return nil, errors.New("the engine has not sent all layers")
}

func (a archive) verifyLayer(name string, diffID v1.Hash) error {
	content, err := a.open(name)
	if err != nil {
		return err
	}
	plain, _, err := decompress(content)
	if err != nil {
		return err
	}
	defer plain.Close()
	if found, _, err := v1.SHA256(plain); err != nil || found == diffID {
		return err
	}
	return errDamaged
}

// localImage describes an image in an engine.
type localImage struct {
	// id is the digest of its configuration or, with containerd's image store, of its manifest.
	id      v1.Hash
	diffIDs []v1.Hash
}

func (e engine) inspect(ctx context.Context, name string) (image localImage, err error) {
	var out strings.Builder
	if err := e.run(ctx, &out, "inspect", "--format={{.Id}} {{json .RootFS.Layers}}", "--", name); err != nil {
		return image, err
	}
	id, layers, _ := strings.Cut(out.String(), " ")
	if image.id, err = v1.NewHash("sha256:" + strings.TrimPrefix(id, "sha256:")); err == nil {
		err = json.Unmarshal([]byte(layers), &image.diffIDs)
	}
	if err != nil {
		return image, fmt.Errorf("%s image inspect: %w", e, err)
	}
	return image, nil
}
