package marathon

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// volumes handles /v2/volumes, which Marathon doesn't have:
//
//	GET    /v2/volumes               all generations of all named volumes
//	GET    /v2/volumes/ID            one generation: NAME or NAME@GENERATION
//	PUT    /v2/volumes/NAME          creates a volume: host, size
//	POST   /v2/volumes/NAME::restore adds a generation that isn't used yet: host, size, empty, confirmed, wholeSet
//	POST   /v2/volumes/ID::commit    makes that generation the current one, together with those in with=ID,ID
//	POST   /v2/volumes/ID::use       makes a copy the current one: host, generation
//	POST   /v2/volumes/NAME::move    moves it and those in with=NAME,NAME to another host: host, check
//	DELETE /v2/volumes/ID            destroys a generation
func (g *Gateway) volumes(w http.ResponseWriter, r *http.Request, path []string) {
	if len(path) == 0 {
		if found, ok := gateway.Find[*pb.VolumesFound](g.API, w, r, &pb.FindVolumes{}); ok {
			web.Value(w, http.StatusOK, object{"volumes": web.Convert(found.Volumes, volumeJSON)})
		}
		return
	}
	id, action, _ := strings.Cut("/"+strings.Join(path, "/"), "::")
	change, methods := &pb.ChangeVolume{Id: id, Online: web.Query(r).Get("online") == "true"}, []string{http.MethodPost}
	with := strings.FieldsFunc(web.Query(r).Get("with"), func(c rune) bool { return c == ',' })
	switch action {
	case "":
		methods = []string{http.MethodGet, http.MethodPut, http.MethodDelete}
	case "restore":
		change.Kind, change.SourceDigest = pb.ChangeVolume_RESTORE, web.Query(r).Get("sourceDigest")
	case "commit":
		change.Kind, change.With = pb.ChangeVolume_COMMIT, with
	case "move":
		change.Kind, change.With = pb.ChangeVolume_MOVE, with
	case "use":
		change.Kind = pb.ChangeVolume_USE
	default:
		sendFailure(w, errUnknownPath)
		return
	}
	switch {
	case !g.Allowed(w, r, methods...):
		return
	case r.Method == http.MethodDelete:
		change.Kind = pb.ChangeVolume_DELETE
	case r.Method != http.MethodPut && r.Method != http.MethodPost:
		if found, ok := gateway.Ask[*pb.VolumesFound](g.API, w, r, &pb.FindVolumes{Id: id}); ok {
			web.Value(w, http.StatusOK, object{"volume": volumeJSON(found.Volumes[0])})
		}
		return
	case change.Kind == pb.ChangeVolume_MOVE:
		g.moveVolumes(w, r, change)
		return
	case change.Kind != pb.ChangeVolume_COMMIT && !g.readVolume(w, r, change):
		return
	}
	if volume, ok := gateway.Ask[*pb.VolumeStatus](g.API, w, r, change); ok {
		web.Value(w, http.StatusOK, object{"volume": volumeJSON(volume)})
	}
}

func volumeJSON(volume *pb.VolumeStatus) object {
	shown := objectOf(volume, "apps")
	shown["size"] = volume.Size // The default value would be a text.
	return shown
}

// readVolume reads the settings of a new generation, or the place of a copy. A misspelled one is an error, because it would put data elsewhere.
func (g *Gateway) readVolume(w http.ResponseWriter, r *http.Request, change *pb.ChangeVolume) bool {
	var settings struct {
		Host       string
		Size       int64
		Empty      bool
		Confirmed  bool
		WholeSet   bool
		Generation int32
	}
	ok := g.readStrictly(w, r, &settings)
	change.Host, change.Size, change.Empty, change.Generation = settings.Host, settings.Size, settings.Empty, settings.Generation
	change.Confirmed, change.WholeSet = settings.Confirmed, settings.WholeSet
	return ok
}

// readStrictly decodes the body of a request, and refuses unknown fields.
func (g *Gateway) readStrictly(w http.ResponseWriter, r *http.Request, settings any) bool {
	return g.read(w, r, func(body []byte) error {
		decoder := json.NewDecoder(bytes.NewReader(body))
		decoder.DisallowUnknownFields()
		return decoder.Decode(settings)
	})
}

func (g *Gateway) moveVolumes(w http.ResponseWriter, r *http.Request, change *pb.ChangeVolume) {
	var settings struct {
		Host  string
		Check bool
	}
	if !g.readStrictly(w, r, &settings) {
		return
	}
	change.Host, change.Check = settings.Host, settings.Check
	if found, ok := gateway.Ask[*pb.VolumesFound](g.API, w, r, change); ok {
		web.Value(w, http.StatusOK, object{"volumes": web.Convert(found.Volumes, volumeJSON)})
	}
}
