package cli

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/secrets"
)

// SecretVariable is an environment variable with the value of a secret.
type SecretVariable struct{ Name, Secret string }

// SecretFlag contains the values of --env_secret.
type SecretFlag struct{ values *[]string }

// DefineSecretFlag defines the flag.
func DefineSecretFlag(set *flags.Set) SecretFlag {
	return SecretFlag{set.FlagSet.StringArray("env_secret", nil, "variable with the value of a secret: VARIABLE=NAME; repeatable")}
}

// Read returns the variables in the order of the command line.
func (f SecretFlag) Read() (variables []SecretVariable, err error) {
	for _, pair := range *f.values {
		name, source, _ := strings.Cut(pair, "=")
		if name == "" || source == "" {
			return nil, fmt.Errorf("flag --env_secret=%s: expected VARIABLE=NAME, such as TOKEN=lab/token", pair)
		}
		variables = append(variables, SecretVariable{name, secrets.Name(source)})
	}
	return variables, nil
}
