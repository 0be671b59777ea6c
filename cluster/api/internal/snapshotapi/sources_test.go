package snapshotapi

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/internal/services"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/service"
)

// Snapshots contain the volumes and the state of a Marathon whose name doesn't reveal its kind.
func TestSourcesOfMarathonWithAnotherName(t *testing.T) {
	marathon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, map[string]string{
			"/v2/volumes": `{"volumes":[{"name":"/shop/data","state":"ready"}]}`, "/v2/backup": `{"framework":"apps","entries":[{"key":"app/shop"}]}`,
		}[r.URL.Path])
	}))
	defer marathon.Close()
	info := &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("F")}, Name: new("apps"), User: new("root"), WebuiUrl: &marathon.URL}
	service.Declare(info, service.Marathon)
	cluster := view.NewOfMaster(time.Now)
	cluster.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{
		{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{Framework: info, Connected: true}}},
	}})
	server := New(Config{View: cluster, Services: &services.Directory{View: cluster}, CopyState: func(context.Context) (statestore.Backup, error) {
		value, err := proto.Marshal(&local.RegisteredFramework{Info: info})
		return statestore.Backup{Header: &local.BackupHeader{}, Entries: []*local.Entry{{Key: "framework/F", Value: value}}}, err
	}})
	if survey := server.survey(t.Context(), false); len(survey.Volumes) != 1 {
		t.Errorf("the survey is %v, want one volume", survey)
	}
	file, _, err := server.wholeState(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if state, err := statestore.ReadBackup(bytes.NewReader(file)); err != nil || len(state.Frameworks) != 1 || state.Frameworks[0].Framework != "apps" {
		t.Errorf("the state contains %v: %v", state.Frameworks, err)
	}
}
