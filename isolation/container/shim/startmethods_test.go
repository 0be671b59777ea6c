package shim

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

// eachField calls try with a specification for each field, including those of Rights. Only this field is set.
func eachField(t *testing.T, try func(name string, spec *Spec)) {
	t.Helper()
	for field := range reflect.TypeFor[Spec]().Fields() {
		if !field.IsExported() {
			continue
		}
		if field.Type.Kind() != reflect.Struct {
			spec := &Spec{}
			fill(t, reflect.ValueOf(spec).Elem().FieldByIndex(field.Index))
			// These fields have no effect without SwitchUser.
			spec.SwitchUser = spec.SwitchUser || slices.Contains([]string{"UID", "GID", "Groups"}, field.Name)
			try(field.Name, spec)
			continue
		}
		for inner := range field.Type.Fields() {
			spec := &Spec{}
			fill(t, reflect.ValueOf(spec).Elem().FieldByIndex(field.Index).FieldByIndex(inner.Index))
			try(field.Name+"."+inner.Name, spec)
		}
	}
}

// fill sets a value and its elements to non-zero values.
func fill(t *testing.T, value reflect.Value) {
	t.Helper()
	switch value.Kind() {
	case reflect.String:
		value.SetString("text")
	case reflect.Bool:
		value.SetBool(true)
	case reflect.Int:
		value.SetInt(3)
	case reflect.Uint8, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		value.SetUint(3)
	case reflect.Pointer:
		value.Set(reflect.New(value.Type().Elem()))
		fill(t, value.Elem())
	case reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		fill(t, value.Index(0))
	case reflect.Struct:
		for _, inner := range value.Fields() {
			fill(t, inner)
		}
	default:
		t.Fatalf("no example for the type %v; add one to this function", value.Type())
	}
}

// Spec.code must support each field. Otherwise it would have no effect.
func TestEncodeAllFields(t *testing.T) {
	eachField(t, func(name string, spec *Spec) {
		encoded, err := spec.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decode(string(encoded)); err != nil || !reflect.DeepEqual(&got, spec) {
			t.Errorf("%s is not encoded: got %+v, %v; want %+v", name, got, err, spec)
		}
	})
}

// Only the listed fields use the fast ways to start a command. All others, including new fields, require a separate
// process.
func TestStartMethods(t *testing.T) {
	itself := strings.Fields("Directory BootID Path Arguments Environment WorkingDirectory SwitchUser UID GID Groups Sandbox HostMounts DieWithAgent Terminal Recorded Rotation StopSignal StopsFirstOnly Lingers Memo Lease LeaseSeconds")
	thread := append(strings.Fields("Cgroups Namespaces Enter Root Overlay Mounts"), itself...)
	eachField(t, func(name string, spec *Spec) {
		spec.Path = "/bin/true" // Without a slash, the search depends on the user, which a thread doesn't switch.
		if apart := !slices.Contains(itself, name); spec.IsApart() != apart {
			t.Errorf("%s isolates the container: %v, want %v", name, !apart, apart)
		}
		if fits := slices.Contains(thread, name); spec.fitsThread() != fits {
			t.Errorf("a thread supports %s: %v, want %v", name, !fits, fits)
		}
	})
}
