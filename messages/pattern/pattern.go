// Package pattern compiles regular expressions on first use. Package-level variables would be compiled at every start
// of the program and slow down all commands.
package pattern

import (
	"regexp"
	"sync"
)

// Of returns a function for a package-level variable that returns the compiled expression.
func Of(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
