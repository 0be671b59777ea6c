package container

import (
	"fmt"
	"os"

	"github.com/troupe-project/troupe/isolation/internal/stdin"
)

// openInput returns the standard input of the first process: /dev/null, or a pipe. Containerizer.Input writes to it, unless it
// only stays open.
func (ct *container) openInput() (*os.File, error) {
	if !stdin.IsPiped(ct.order) && !stdin.StaysOpen(ct.order) {
		return os.Open(os.DevNull)
	}
	reader, writer, err := os.Pipe()
	if err == nil {
		err = ownerOf(ct.spec).Own(reader) // Only its owner can open it as /dev/stdin.
	}
	if err != nil {
		streams{reader, writer}.close()
		return nil, fmt.Errorf("create pipe for the input: %w", err)
	}
	if stdin.StaysOpen(ct.order) { // The process is itself a writer, so its input outlives the agent.
		defer streams{reader, writer}.close()
		return os.OpenFile(fmt.Sprint("/proc/self/fd/", reader.Fd()), os.O_RDWR, 0)
	}
	ct.pipedInput.Store(&session{input: writer})
	go func() {
		<-ct.gone // A command that is being stopped must not take its input for complete.
		writer.Close()
	}()
	return reader, nil
}
