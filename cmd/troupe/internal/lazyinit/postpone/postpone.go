//go:build gc && !go1.27

package postpone

import (
	"unsafe"

	"github.com/troupe-project/troupe/cmd/troupe/internal/lazyinit"
)

// record is the beginning of a package's record. The addresses of its functions follow.
type record struct{ state, functions uint32 }

const notStarted, done = 0, 2

var (
	//go:linkname libyaml go.yaml.in/yaml/v4/internal/libyaml..inittask
	libyaml record
	//go:linkname yaml go.yaml.in/yaml/v4..inittask
	yaml record
	//go:linkname jsonschema github.com/santhosh-tekuri/jsonschema/v6..inittask
	jsonschema record
	//go:linkname template github.com/compose-spec/compose-go/v2/template..inittask
	template record
	//go:linkname dotenv github.com/compose-spec/compose-go/v2/dotenv..inittask
	dotenv record
	//go:linkname format github.com/compose-spec/compose-go/v2/format..inittask
	format record
	//go:linkname override github.com/compose-spec/compose-go/v2/override..inittask
	override record
	//go:linkname transform github.com/compose-spec/compose-go/v2/transform..inittask
	transform record
	//go:linkname validation github.com/compose-spec/compose-go/v2/validation..inittask
	validation record
	//go:linkname loader github.com/compose-spec/compose-go/v2/loader..inittask
	loader record
)

func init() {
	var postponed []*record
	// Each package follows those that it imports.
	for _, r := range []*record{&libyaml, &yaml, &jsonschema, &template, &dotenv, &format, &override, &transform, &validation, &loader} {
		if r.state == notStarted {
			r.state, postponed = done, append(postponed, r)
		}
	}
	lazyinit.Postponed = func() {
		for _, r := range postponed {
			r.run()
		}
	}
}

//go:nocheckptr
func (r *record) run() {
	for i := range uintptr(r.functions) {
		// The value of a function points to the address of its code.
		function := unsafe.Add(unsafe.Pointer(r), unsafe.Sizeof(*r)+i*unsafe.Sizeof(i))
		(*(*func())(unsafe.Pointer(&function)))()
	}
}
