package batchjobs

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/text"
)

// PackFunctions moves the functions that Bash has exported to pb.FunctionsVariable.
func PackFunctions(env map[string]string) {
	var commands strings.Builder
	for _, variable := range slices.Sorted(maps.Keys(env)) {
		name, hasPrefix := strings.CutPrefix(variable, "BASH_FUNC_")
		name, hasSuffix := strings.CutSuffix(name, "%%")
		if !hasPrefix || !hasSuffix || !strings.HasPrefix(env[variable], "() {") {
			continue
		}
		if _, err := os.Stat("/bin/bash"); err != nil {
			return
		}
		// A function can have the name of a builtin, and one with an error must not affect the others.
		fmt.Fprintf(&commands, "builtin eval %s && builtin export -f %s\n", text.Quote("function "+name+" "+env[variable]), text.Quote(name))
		delete(env, variable)
	}
	if commands.Len() > 0 {
		env[pb.FunctionsVariable] = "unset " + pb.FunctionsVariable + "; shopt -s extglob\n" + commands.String() + `builtin exec -- "$@"`
	}
}
