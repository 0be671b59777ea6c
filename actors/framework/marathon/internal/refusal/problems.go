package refusal

import (
	"fmt"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Problems collects the errors in a definition, with the path of each one.
type Problems struct {
	List []*pb.Problem
	// At is the path of the definition in the request; empty if it is the entire request.
	At string
	// Code is the code of the refusal; empty unless clients look for one of the errors.
	Code  string
	count int
}

// Limits of a refusal, which could otherwise be much larger than its request.
const (
	maxProblems    = 1000
	longestProblem = 2000 // characters of its path and its text
)

// Add adds an error at a path in the definition.
func (p *Problems) Add(path, format string, args ...any) {
	if p.count++; p.count > maxProblems {
		return
	}
	path, text := abbreviate(path), abbreviate(fmt.Sprintf(format, args...))
	if p.At != "" {
		path = p.At + strings.TrimSuffix(path, "/")
	}
	i := slices.IndexFunc(p.List, func(other *pb.Problem) bool { return other.Path == path })
	if i < 0 {
		p.List = append(p.List, &pb.Problem{Path: path})
		i = len(p.List) - 1
	}
	p.List[i].Errors = append(p.List[i].Errors, text)
}

// Report adds an error, unless it is nil.
func (p *Problems) Report(path string, err error) {
	if err != nil {
		p.Add(path, "%v", err)
	}
}

// Refusal returns the response with all errors; nil if there are none.
func (p *Problems) Refusal() *pb.Refused {
	if len(p.List) == 0 {
		return nil
	}
	refused := &pb.Refused{Status: StatusInvalid, Message: "Object is not valid", Details: p.List, Code: p.Code}
	if p.count > maxProblems {
		refused.Message += fmt.Sprintf("; these are the first %d of %d errors", maxProblems, p.count)
	}
	return refused
}

func abbreviate(text string) string {
	if len(text) <= longestProblem {
		return text
	}
	return fmt.Sprintf("%.*s…", longestProblem, text)
}
