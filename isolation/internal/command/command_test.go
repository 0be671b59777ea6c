package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/mesos/v1"
	"google.golang.org/protobuf/proto"
)

func TestProgram(t *testing.T) {
	environment := []string{"PATH=/no/such/folder:/bin"}
	for _, test := range []struct {
		name string
		info *mesos.CommandInfo
		path string
		argv []string
		err  string
	}{
		{"shell", &mesos.CommandInfo{Value: proto.String("a b")}, "/bin/sh", []string{"sh", "-c", "a b"}, ""},
		{"shell ignores arguments", &mesos.CommandInfo{Value: proto.String("a"), Arguments: []string{"x"}}, "/bin/sh", []string{"sh", "-c", "a"}, ""},
		{"shell without value", &mesos.CommandInfo{}, "", nil, "a shell command has no value"},
		{"arguments are the whole argv", &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("/x/y"), Arguments: []string{"z", "1"}},
			"/x/y", []string{"z", "1"}, ""},
		{"no arguments", &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("./y")}, "./y", []string{"./y"}, ""},
		{"by PATH", &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("sh")}, "/bin/sh", []string{"sh"}, ""},
		{"not in PATH", &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("no-such-program")}, "", nil, "not found in PATH '/no/such/folder:/bin'"},
		{"no value", &mesos.CommandInfo{Shell: proto.Bool(false)}, "", nil, "there is no program to execute"},
	} {
		t.Run(test.name, func(t *testing.T) {
			path, argv, err := Program(test.info, environment)
			if test.err != "" {
				if err == nil || !strings.Contains(err.Error(), test.err) {
					t.Errorf("error %v, want one with %q", err, test.err)
				}
				return
			}
			if err != nil || path != test.path || !slices.Equal(argv, test.argv) {
				t.Errorf("%s %q, %v; want %s %q", path, argv, err, test.path, test.argv)
			}
		})
	}
}

func TestEnvironment(t *testing.T) {
	variable := func(name, value string) *mesos.Environment_Variable {
		return &mesos.Environment_Variable{Name: &name, Value: &value}
	}
	secret := func(secret *mesos.Secret) *mesos.Environment_Variable {
		return &mesos.Environment_Variable{Name: proto.String("S"), Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secret}
	}
	for _, test := range []struct {
		name string
		in   []*mesos.Environment_Variable
		want string
		err  string
	}{
		{"none", nil, "PATH=" + DefaultPath, ""},
		{"the last value is used", []*mesos.Environment_Variable{variable("A", "1"), variable("PATH", "/x"), variable("A", "2=3")}, "A=2=3 PATH=/x", ""},
		{"a secret by value", []*mesos.Environment_Variable{variable("PATH", ""),
			secret(&mesos.Secret{Value: &mesos.Secret_Value{Data: []byte("s")}})}, "PATH= S=s", ""},
		{"a secret by reference", []*mesos.Environment_Variable{secret(&mesos.Secret{Type: mesos.Secret_REFERENCE.Enum()})}, "", "unresolved secret"},
		{"no name", []*mesos.Environment_Variable{variable("", "x")}, "", "invalid environment variable name"},
		{"= in a name", []*mesos.Environment_Variable{variable("A=B", "x")}, "", "invalid environment variable name"},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, err := Environment(&mesos.Environment{Variables: test.in})
			if test.err != "" {
				if err == nil || !strings.Contains(err.Error(), test.err) {
					t.Errorf("error %v, want one with %q", err, test.err)
				}
				return
			}
			if err != nil || strings.Join(got, " ") != test.want {
				t.Errorf("%q, %v; want %q", got, err, test.want)
			}
		})
	}
}
