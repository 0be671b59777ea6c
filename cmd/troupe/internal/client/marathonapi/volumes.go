package marathonapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Volume is one generation of a named volume, as /v2/volumes shows it.
type Volume struct {
	ID            string      `json:"id"`
	Name          string      `json:"name"`
	Generation    int         `json:"generation"`
	State         string      `json:"state"`
	Available     bool        `json:"available"`
	Host          string      `json:"host"`
	AgentID       string      `json:"agentId"`
	PersistenceID string      `json:"persistenceId"`
	Size          int64       `json:"size"`
	Apps          []string    `json:"apps"`
	CreatedAt     string      `json:"createdAt"`
	Problem       string      `json:"problem"`
	Restored      bool        `json:"restored"`
	LastUsedAt    string      `json:"lastUsedAt"`
	Lost          bool        `json:"lost,omitempty"`
	MemberOf      string      `json:"memberOf,omitempty"`
	MemberName    string      `json:"memberName,omitempty"`
	Move          *VolumeMove `json:"move,omitempty"`
	SourceDigest  string      `json:"sourceDigest,omitempty"`
}

// VolumeMove is the present move of a volume, or the last one if it has failed.
type VolumeMove struct {
	State      string  `json:"state"`
	Host       string  `json:"host"`
	Text       string  `json:"text"`
	Bytes      float64 `json:"bytes"`
	TotalBytes float64 `json:"totalBytes"`
}

// IsCurrent reports whether tasks use this generation.
func (v Volume) IsCurrent() bool {
	return v.ID == v.Name && v.State != "orphaned" && v.State != "reclaimed"
}

// IsOfOtherMember reports whether two volumes belong to different members of one app, so that no task needs both.
func (v Volume) IsOfOtherMember(other Volume) bool {
	return v.MemberOf == other.MemberOf && v.MemberName != other.MemberName
}

// IsKept reports whether this generation is a leftover copy. Only `troupe volume use` can make such a copy current.
func (v Volume) IsKept() bool { return v.State == "replaced" || v.State == "abandoned" }

// Limit formats the size.
func (v Volume) Limit() string {
	if v.Size == 0 {
		return "no limit"
	}
	return cli.Megabytes(float64(v.Size))
}

func (v Volume) String() string {
	return cli.Printable(fmt.Sprintf("%s: %s on %s, generation %d, %s", v.ID, v.State, cmp.Or(target.Host(v.Host), "no host yet"), v.Generation, v.Limit()))
}

// VolumeSettings describe a new generation. All fields are optional.
type VolumeSettings struct {
	Host  string `json:"host"`
	Size  int64  `json:"size"` // in MB
	Empty bool   `json:"empty"`
	// Only for the volumes of members.
	WholeSet bool `json:"wholeSet,omitempty"`
	// SourceDigest identifies the file of a Compose project that fills it. It is sent in the query, which earlier versions ignore.
	SourceDigest string `json:"-"`
}

// Volumes returns all generations of the named volumes.
func (c Client) Volumes(ctx context.Context) ([]Volume, error) {
	var found struct{ Volumes []Volume }
	err := c.Get(ctx, "/v2/volumes", &found)
	return found.Volumes, c.withoutVolumes(err)
}

// Volume returns the generation with an ID, which is NAME or NAME@GENERATION.
func (c Client) Volume(ctx context.Context, id string) (Volume, error) {
	return c.callVolume(ctx, http.MethodGet, id, "", nil)
}

// CreateVolume begins to create a volume.
func (c Client) CreateVolume(ctx context.Context, name string, settings VolumeSettings) (Volume, error) {
	return c.callVolume(ctx, http.MethodPut, name, "", settings)
}

// DeleteVolume begins to delete a generation that nothing uses.
func (c Client) DeleteVolume(ctx context.Context, id string) (Volume, error) {
	return c.callVolume(ctx, http.MethodDelete, id, "", nil)
}

// DeleteVolumeOnline stops the instances that use a generation. Call it again after they have stopped, to delete the generation.
func (c Client) DeleteVolumeOnline(ctx context.Context, id string) (Volume, error) {
	return c.callVolume(ctx, http.MethodDelete, id, "?online=true", nil)
}

// UseVolume makes a copy the current generation. The host and the generation are optional if the ID is unambiguous.
func (c Client) UseVolume(ctx context.Context, id, host string, generation int) (Volume, error) {
	return c.callVolume(ctx, http.MethodPost, id, "::use", struct {
		Generation int    `json:"generation"`
		Host       string `json:"host"`
	}{generation, host})
}

// BeginRestore adds a generation to a volume on which no task runs.
func (c Client) BeginRestore(ctx context.Context, name string, settings VolumeSettings) (Volume, error) {
	return c.callVolume(ctx, http.MethodPost, name, "::restore?sourceDigest="+settings.SourceDigest, settings)
}

// CommitRestore makes a generation of BeginRestore the current one.
func (c Client) CommitRestore(ctx context.Context, id string) (Volume, error) {
	return c.callVolume(ctx, http.MethodPost, id, "::commit", nil)
}

// BeginOnlineRestore adds a generation to a volume while its apps run.
func (c Client) BeginOnlineRestore(ctx context.Context, name string, settings VolumeSettings) (Volume, error) {
	return c.callVolume(ctx, http.MethodPost, name, "::restore?online=true&sourceDigest="+settings.SourceDigest, settings)
}

// CommitOnlineRestore stops the instances that use the volumes of some new generations. Call it again after they have stopped, to make all
// these generations current at once.
func (c Client) CommitOnlineRestore(ctx context.Context, id string, others ...string) (Volume, error) {
	query := url.Values{"online": {"true"}, "with": {strings.Join(others, ",")}}
	return c.callVolume(ctx, http.MethodPost, id, "::commit?"+query.Encode(), nil)
}

// MoveVolumes begins to move volumes to a host. If host is empty, Marathon chooses one. With check, Marathon only validates the request.
// The result includes the other volumes that must move together with the named ones.
func (c Client) MoveVolumes(ctx context.Context, names []string, host string, check bool) ([]Volume, error) {
	for _, name := range names {
		if err := checkVolumeID(name); err != nil {
			return nil, err
		}
	}
	var found struct{ Volumes []Volume }
	path := "/v2/volumes" + escaped(names[0]) + "::move?" + url.Values{"with": {strings.Join(names[1:], ",")}}.Encode()
	err := c.Call(ctx, http.MethodPost, path, map[string]any{"host": host, "check": check}, &found)
	return found.Volumes, cmp.Or(c.Unsupported(err, "can't move volumes"), err)
}

func checkVolumeID(id string) error {
	if appid.Absolute(id) == "/" || strings.ContainsAny(id, ":,") {
		return cli.UsageError{Err: fmt.Errorf("invalid volume name %q", id)}
	}
	return nil
}

func (c Client) callVolume(ctx context.Context, method, id, action string, body any) (Volume, error) {
	if err := checkVolumeID(id); err != nil {
		return Volume{}, err
	}
	var found struct{ Volume Volume }
	err := c.Call(ctx, method, "/v2/volumes"+escaped(id)+action, body, &found)
	return found.Volume, c.withoutVolumes(err)
}

// withoutVolumes explains the response of a Marathon instance that doesn't have the resource.
func (c Client) withoutVolumes(err error) error {
	if unsupported := c.Unsupported(err, "has no named volumes"); unsupported != nil {
		return cli.NotFound(unsupported)
	}
	return err
}
