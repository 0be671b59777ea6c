package container

import (
	"fmt"
	"os"

	"github.com/troupe-project/troupe/isolation/internal/stdin"
)

// openInput returns the standard input of the first process: /dev/null, or a pipe to which Containerizer.Input writes.
func (ct *container) openInput() (*os.File, error) {
	if !stdin.IsPiped(ct.order) {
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
	ct.pipedInput.Store(&session{input: writer})
	go func() {
		<-ct.gone // A command that is being stopped must not take its input for complete.
		writer.Close()
	}()
	return reader, nil
}
