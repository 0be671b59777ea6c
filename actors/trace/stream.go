package trace

import (
	"io"

	"github.com/troupe-project/troupe/actors"
)

// NewStream returns a Recorder that writes one file to out, and ignores the options Dir and MaxSize. Each call of
// out.Write contains the header or a whole block, so the file is valid after any of them. An error of out ends the
// recording, and Close returns it. A slow writer causes gaps, but never delays an actor.
//
//	recorder, err := trace.NewStream(out, trace.Options{Image: image.EncodeMasked})
//	node.SetTap(recorder.Tap)
func NewStream(out io.Writer, options Options) (*Recorder, error) {
	options.complete()
	r := newRecorder(options)
	file, err := NewFile(out, r.options.header(0, r.mask))
	if err != nil {
		return nil, err
	}
	r.folder.stream = true
	r.folder.present = &openFile{disk: io.NopCloser(nil), encoder: newEncoder(file, r.mask)}
	go r.run()
	return r, nil
}

// Tap is like Record for a node that is already running; see live.Tap. A life that has begun enters the recording with
// an image, before its next turn.
func (r *Recorder) Tap(life actors.Life, begun bool, permanent actors.Tape) actors.Tape {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lives++
	t := &tape{sink: r, number: r.lives, life: life, file: nowhere, begun: begun}
	if permanent == nil {
		return t
	}
	return joinedTapes{permanent, t}
}
