// Package secretflag contains the flag --env_secret of the commands that define a task, an app or a job.
package secretflag

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Variable is an environment variable with the value of a secret.
type Variable struct{ Name, Secret string }

// Flag contains the values of --env_secret.
type Flag struct{ values *[]string }

// Define defines the flag.
func Define(set *flags.Set) Flag {
	return Flag{set.FlagSet.StringArray("env_secret", nil, "variable with the value of a secret: VARIABLE=NAME; repeatable")}
}

// Read returns the variables in the order of the command line.
func (f Flag) Read() (variables []Variable, err error) {
	for _, pair := range *f.values {
		name, source, _ := strings.Cut(pair, "=")
		if name == "" || source == "" {
			return nil, fmt.Errorf("flag --env_secret=%s: expected VARIABLE=NAME, such as TOKEN=lab/token", pair)
		}
		variables = append(variables, Variable{name, secrets.Name(source)})
	}
	return variables, nil
}
