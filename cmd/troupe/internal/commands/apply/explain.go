package apply

import (
	"context"
	_ "embed" // for the schema
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// schemaText is generated from the messages by which Marathon and Chronos read definitions.
//
//go:embed schema.json
var schemaText []byte

// schemaNode is a part of the JSON Schema.
type schemaNode struct {
	Ref                  string `json:"$ref"`
	AllOf                []schemaNode
	Type                 any // a name, or a list of names
	Description          string
	Default              any
	Examples             []any
	Properties           map[string]schemaNode
	Items                *schemaNode
	AdditionalProperties json.RawMessage // a schema, or false
	Definitions          map[string]schemaNode
}

func newSchemaCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of definitions, for editors",
		Long: `Print the JSON Schema for the files of troupe apply. Editors that support it complete and check fields. Save it, and begin each YAML file
with the line

  # yaml-language-server: $schema=troupe.json

In a Compose file, the schema describes the key x-troupe of each service.`,
		Example: "  troupe schema > troupe.json",
		Args:    cli.NoArguments,
	}
	command.RunE = func(command *cobra.Command, _ []string) error {
		_, err := command.OutOrStdout().Write(schemaText)
		return err
	}
	return command
}

func newExplainCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "explain FIELD",
		Short: "Explain a field of a definition",
		Long:  "Explain a field in the definition of an app, pod, group or job, and list the fields below it.",
		Example: `  troupe explain app
  troupe explain app.upgradeStrategy`,
		Args: cli.Arguments(1, 1, "a field, such as app.upgradeStrategy"), ValidArgsFunction: completeField,
	}
	flags.On(command.Flags())
	command.RunE = func(command *cobra.Command, args []string) error {
		all, err := readSchema()
		if err != nil {
			return err
		}
		found, err := all.at(args[0])
		if err != nil {
			return cli.ForScripts(cli.NotFound(err))
		}
		return all.explain(command.OutOrStdout(), args[0], found)
	}
	return command
}

func completeField(command *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return cli.CompleteFrom(func(context.Context) ([]string, error) {
		at := strings.LastIndexByte(typed, '.')
		if at < 0 {
			return slices.Clone(roots), nil
		}
		all, err := readSchema()
		if err != nil {
			return nil, err
		}
		found, err := all.at(typed[:at])
		var paths []string
		for name := range all.fieldsOf(found) { // any order: they are sorted later
			paths = append(paths, typed[:at+1]+name)
		}
		return paths, err
	})(command, args, typed)
}

func readSchema() (all schemaNode, err error) { return all, json.Unmarshal(schemaText, &all) }

// roots are the definitions that people look up by name.
var roots = []string{app, pod, group, job}

// at returns the schema of a field such as app.container.docker. Lists have the fields of their members.
func (s schemaNode) at(path string) (schemaNode, error) {
	root, rest, _ := strings.Cut(path, ".")
	if !slices.Contains(roots, root) {
		return schemaNode{}, fmt.Errorf("unknown definition %q; expected %s, and optionally a field, as in app.upgradeStrategy", root, strings.Join(roots, ", "))
	}
	found, at := s.Definitions[root], root
	for name := range strings.FieldsFuncSeq(rest, func(r rune) bool { return r == '.' }) {
		fields := s.fieldsOf(found)
		next, known := fields[name]
		if !known {
			return schemaNode{}, fmt.Errorf("%s has no field %s%s", at, name, cli.DidYouMean(name, slices.Sorted(maps.Keys(fields))))
		}
		found, at = next, at+"."+name
	}
	return found, nil
}

// fieldsOf returns the fields of an object, or of the members of a list or a map.
func (s schemaNode) fieldsOf(of schemaNode) map[string]schemaNode {
	for {
		var member schemaNode
		switch {
		case of.Properties != nil:
			return of.Properties
		case of.Ref != "":
			of = s.Definitions[strings.TrimPrefix(of.Ref, "#/definitions/")]
		case len(of.AllOf) > 0:
			of = of.AllOf[0]
		case of.Items != nil:
			of = *of.Items
		case json.Unmarshal(of.AdditionalProperties, &member) == nil && (member.Ref != "" || member.AllOf != nil || member.Properties != nil):
			of = member
		default:
			return nil
		}
	}
}

// kind describes the type of a value.
func (of schemaNode) kind() string {
	switch {
	case of.Items != nil:
		return "list"
	case of.Ref != "" || of.AllOf != nil || of.Type == "object":
		return "object"
	}
	if all, several := of.Type.([]any); several { // The others are for variables, and for texts without quotes.
		return strings.Replace(fmt.Sprint(all[0]), "string", "text", 1)
	}
	return "text"
}

func (s schemaNode) explain(out io.Writer, path string, found schemaNode) error {
	fmt.Fprintf(out, "%s (%s)\n", path, found.kind())
	if found.Description != "" {
		fmt.Fprintf(out, "\n%s\n", found.Description)
	}
	if found.Default != nil {
		fmt.Fprintf(out, "\nDefault: %s\n", inJSON(found.Default))
	}
	for _, example := range found.Examples {
		fmt.Fprintf(out, "\nExample:\n  %s: %s\n", path[strings.LastIndexByte(path, '.')+1:], inJSON(example))
	}
	fields := s.fieldsOf(found)
	if len(fields) == 0 {
		return nil
	}
	fmt.Fprintln(out, "\nFields:")
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		about, _, _ := strings.Cut(fields[name].Description, ". ")
		fmt.Fprintf(table, "  %s\t%s\t%s\n", name, fields[name].kind(), strings.TrimSuffix(about, "."))
	}
	return table.Flush()
}

func inJSON(value any) string {
	written, _ := json.Marshal(value) // It was decoded from JSON.
	return string(written)
}
