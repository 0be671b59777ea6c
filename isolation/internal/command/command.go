// Package command converts the Mesos messages CommandInfo and Environment to the arguments of exec.
//
//	environment, err := command.Environment(info.GetEnvironment()) // "NAME=value", …
//	...
//	path, argv, err := command.Program(info, environment)
package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// DefaultPath is the PATH of commands whose environment doesn't set it.
const DefaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Environment returns the variables in the form NAME=value. If a name occurs repeatedly, the last value is used. PATH
// is added if it is missing. The agent's own environment is not inherited.
func Environment(environment *mesos.Environment) ([]string, error) {
	variables, err := Variables(environment)
	if err == nil && !slices.ContainsFunc(variables, func(v string) bool { return strings.HasPrefix(v, "PATH=") }) {
		variables = append(variables, "PATH="+DefaultPath)
	}
	return variables, err
}

// Variables is like Environment, but doesn't add PATH. It is used for images, which have their own PATH.
func Variables(environment *mesos.Environment) ([]string, error) {
	var variables []string
	position := map[string]int{}
	for _, variable := range environment.GetVariables() {
		name, value := variable.GetName(), variable.GetValue()
		if name == "" || strings.ContainsAny(name, "=\x00") {
			return nil, fmt.Errorf("invalid environment variable name %q", name)
		}
		if variable.GetType() == mesos.Environment_Variable_SECRET {
			if variable.GetSecret().GetType() == mesos.Secret_REFERENCE {
				return nil, fmt.Errorf("environment variable %s refers to an unresolved secret", name)
			}
			value = string(variable.GetSecret().GetValue().GetData())
			if strings.ContainsRune(value, 0) { // The error of a Docker engine would contain the value.
				return nil, fmt.Errorf("the secret for the environment variable %s contains a null byte; mount it as a file", name)
			}
		}
		at, known := position[name]
		if !known {
			at = len(variables)
			position[name] = at
			variables = append(variables, "")
		}
		variables[at] = name + "=" + value
	}
	return variables, nil
}

// Program returns the program to execute and its arguments. A shell command is executed with sh -c. Otherwise the value
// of info is the program, and its arguments are the whole argv including the first element, as in Mesos. A program
// without a slash is searched in the PATH of the given environment.
func Program(info *mesos.CommandInfo, environment []string) (path string, argv []string, err error) {
	if info.GetShell() {
		if info.Value == nil {
			return "", nil, errors.New("a shell command has no value")
		}
		return "/bin/sh", []string{"sh", "-c", info.GetValue()}, nil
	}
	if info.GetValue() == "" {
		return "", nil, errors.New("a command without a shell has no value: there is no program to execute")
	}
	path, err = find(info.GetValue(), environment)
	return path, Arguments(info), err
}

// Arguments returns the whole argv of a command without a shell.
func Arguments(info *mesos.CommandInfo) []string {
	if len(info.GetArguments()) > 0 {
		return info.GetArguments()
	}
	return []string{info.GetValue()}
}

// find searches a name without a slash in the command's PATH, like execvp.
func find(name string, environment []string) (string, error) {
	if strings.Contains(name, "/") {
		return name, nil
	}
	var path string
	for _, variable := range environment {
		if value, isPath := strings.CutPrefix(variable, "PATH="); isPath {
			path = value
		}
	}
	for _, folder := range filepath.SplitList(path) {
		candidate := filepath.Join(folder, name)
		if info, err := os.Stat(candidate); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return candidate, nil
		}
	}
	return "", fmt.Errorf("failed to execute '%s': not found in PATH '%s'", name, path)
}
