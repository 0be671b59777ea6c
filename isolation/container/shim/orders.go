package shim

import (
	"errors"

	"github.com/troupe-project/troupe/isolation/internal/plain"
	"github.com/troupe-project/troupe/isolation/process"
)

// OrdersFile is a file in the runtime directory of each container. The agent writes it, and the shim reads it after the
// first process or the agent has exited.
const OrdersFile = "orders"

// CompletedFile is a symbolic link to a file that exists when an agent has completed the container's run. Only mesos-agent does so while the container
// is running: it can't recover containers of this agent, and reports their tasks as failed.
const CompletedFile = "completed"

// DefaultGrace is the default time between SIGTERM and SIGKILL, in nanoseconds.
const DefaultGrace = 3e9

var errMalformedOrders = errors.New("malformed orders file")

// Stage describes the progress of an agent that stops a container.
type Stage int

// Stages in their order.
const (
	// Wanted means that the container is to continue.
	Wanted Stage = iota
	// FirstSignaled means that the first process has received SIGTERM. The others get it after the first one has
	// exited.
	FirstSignaled
	// AllSignaled means that all processes have received SIGTERM.
	AllSignaled
	// Killed means that all processes are to be killed.
	Killed
)

// Orders are instructions for the shim in case that the agent or the first process exits.
type Orders struct {
	// AgentPID and AgentStart identify the agent that wrote the orders.
	AgentPID   int
	AgentStart uint64
	// RecoveryTimeout is the time, in nanoseconds, that the container waits for another agent after this one has
	// exited. If it is 0, the container is stopped immediately.
	RecoveryTimeout int64
	// Grace is the time between SIGTERM and SIGKILL, in nanoseconds.
	Grace int64
	Stage Stage
	// Lock is a file that every agent locks while it is running, including older versions.
	Lock string
}

// Encode returns the content of an OrdersFile.
func (o Orders) Encode() []byte {
	return []byte("agent " + plain.Int(o.AgentPID) + " " + plain.Uint(o.AgentStart) +
		" timeout " + plain.Int(int(o.RecoveryTimeout)) + " grace " + plain.Int(int(o.Grace)) + " stage " + plain.Int(int(o.Stage)) +
		"\n" + o.Lock)
}

// ParseOrders parses the content of an OrdersFile.
func ParseOrders(content []byte) (Orders, error) {
	text := string(content)
	end := plain.Index(text, '\n')
	if end < 0 {
		return Orders{}, errMalformedOrders
	}
	fields := plain.Fields(text[:end])
	if len(fields) != 9 || fields[0] != "agent" || fields[3] != "timeout" || fields[5] != "grace" || fields[7] != "stage" {
		return Orders{}, errMalformedOrders
	}
	var numbers [5]int64
	for i, field := range []int{1, 2, 4, 6, 8} {
		var err error
		if numbers[i], err = plain.ParseInt(fields[field]); err != nil || numbers[i] < 0 {
			return Orders{}, errMalformedOrders
		}
	}
	return Orders{AgentPID: int(numbers[0]), AgentStart: uint64(numbers[1]), RecoveryTimeout: numbers[2], Grace: numbers[3],
		Stage: Stage(numbers[4]), Lock: text[end+1:]}, nil
}

// ReadOrders reads the OrdersFile in the runtime directory of a container.
func ReadOrders(directory string) (Orders, error) {
	content, err := process.ReadFile(directory + "/" + OrdersFile)
	if err != nil {
		return Orders{}, err
	}
	return ParseOrders(content)
}

// WriteOrders replaces the OrdersFile in the runtime directory of a container.
func WriteOrders(directory string, orders Orders) error {
	return changeFile(directory+"/"+OrdersFile, orders.Encode())
}
