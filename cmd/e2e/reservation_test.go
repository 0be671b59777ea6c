package e2e

import (
	"encoding/json"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// Master and agent show an operation until its framework has acknowledged the result.
func TestOperationsAreShown(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	s := subscribe(t, master, inProtobuf, devInfo("reserving"))
	offer := s.offer()
	memory := amounts(t, "mem:64")[0]
	memory.AllocationInfo = offer.GetAllocationInfo()
	memory.Reservations = []*mesos.Resource_ReservationInfo{
		{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: proto.String("dev")},
	}
	s.accept(offer, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_RESERVE.Enum(), Id: &mesos.OperationID{Value: new("mine")},
		Reserve: &mesos.Offer_Operation_Reserve{Resources: []*mesos.Resource{memory}},
	})
	status := s.await(schedulerv1.Event_UPDATE_OPERATION_STATUS).GetUpdateOperationStatus().GetStatus()
	if status.GetState() != mesos.OperationState_OPERATION_FINISHED {
		t.Fatalf("the operation ended as %v: %s", status.GetState(), status.GetMessage())
	}
	shows := func(what, want string) { // The update can reach the framework before it reaches the view of a daemon.
		t.Helper()
		for _, d := range []*daemon{master, agents[0]} {
			eventually(t, what, func() error {
				if got := operationsAt(t, d); got != want {
					return fmt.Errorf("the %s shows %q, want %q", d.name, got, want)
				}
				return nil
			})
		}
	}
	shows("a finished operation is shown", "mine OPERATION_FINISHED")
	s.must(&schedulerv1.Call{
		Type: schedulerv1.Call_ACKNOWLEDGE_OPERATION_STATUS.Enum(),
		AcknowledgeOperationStatus: &schedulerv1.Call_AcknowledgeOperationStatus{
			AgentId: offer.GetAgentId(), OperationId: status.GetOperationId(), Uuid: status.GetUuid().GetValue(),
		},
	})
	shows("an acknowledged operation is removed", "")
}

// operationsAt lists the IDs and states in GET_OPERATIONS.
func operationsAt(t *testing.T, d *daemon) (list string) {
	t.Helper()
	_, text := post(t, "http://"+d.address+"/api/v1", inJSON, []byte(`{"type":"GET_OPERATIONS"}`))
	var answer struct {
		GetOperations struct {
			Operations []struct {
				Info struct {
					ID struct{ Value string }
				}
				LatestStatus struct{ State string } `json:"latest_status"`
			}
		} `json:"get_operations"`
	}
	if err := json.Unmarshal([]byte(text), &answer); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	for _, o := range answer.GetOperations.Operations {
		list += o.Info.ID.Value + " " + o.LatestStatus.State
	}
	return list
}
