package apply

import (
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/chronos"
)

func newImportCommand() *cobra.Command {
	parent := &cobra.Command{Use: "import", Short: "Convert definitions of other tools to files for troupe apply"}
	command := &cobra.Command{
		Use:   "compose FILE...",
		Short: "Convert a Compose file to a group of apps",
		Long: `Convert the services of a Compose file to apps, and print them as a YAML file for troupe apply. Variables are resolved as by Compose, and
later files override earlier ones. Save the result in the folder of the first file, because it can refer to files there.

Settings without an equivalent are errors that name the line. --skip leaves them out.`,
		Example: "  troupe import compose docker-compose.yml --group=/shop > shop.yaml",
		Args:    cli.Arguments(1, cli.Any, "a Compose file"),
	}
	settings := defineCompose(flags.On(command.Flags()))
	command.RunE = func(command *cobra.Command, args []string) error {
		documents, err := compose.ReadFiles(args, command.InOrStdin())
		if err != nil {
			return err
		}
		options := settings.options()
		options.Importing = true
		project, err := compose.Load(command.Context(), documents, options)
		if err == nil {
			err = project.Translate(compose.Existing{})
		}
		if printProjectNotes(command.ErrOrStderr(), project); err != nil {
			return err
		}
		for _, name := range sortedKeys(project.SecretValues) {
			project.Notes = append(project.Notes, documents[0].Path+": store the secret with: troupe secret set "+name)
		}
		printProjectNotes(command.ErrOrStderr(), project)
		written, err := groupFile(project)
		if err == nil {
			_, err = command.OutOrStdout().Write(written)
		}
		return err
	}
	parent.AddCommand(command)
	return parent
}

// groupFile returns the document of a project's group.
func groupFile(project *compose.Project) ([]byte, error) {
	var apps, jobs []object
	for _, app := range project.Apps {
		apps, app.Fields["id"] = append(apps, app.Fields), filepath.Base(app.ID)
	}
	for _, job := range project.Jobs { // The document of the group adds this variable.
		jobs, job.Fields["environmentVariables"] = append(jobs, job.Fields), slices.DeleteFunc(listAt(job.Fields, "environmentVariables"),
			func(variable any) bool { return field(variable, "name") == chronos.GroupVariable })
	}
	text := func(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: value} }
	file := &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{text("id"), text(project.Group)}}
	for i, definitions := range [][]object{apps, jobs} {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, fields := range definitions {
			node, err := definitionNode(fields)
			if err != nil {
				return nil, err
			}
			list.Content = append(list.Content, node)
		}
		if i == 0 || definitions != nil {
			file.Content = append(file.Content, text([]string{"apps", "jobs"}[i]), list)
		}
	}
	return cli.YAML(file)
}
