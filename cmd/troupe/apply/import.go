package apply

import (
	"path/filepath"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/compose"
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
	apps := &yaml.Node{Kind: yaml.SequenceNode}
	for _, app := range project.Apps {
		app.Fields["id"] = filepath.Base(app.ID)
		node, err := definitionNode(app.Fields)
		if err != nil {
			return nil, err
		}
		apps.Content = append(apps.Content, node)
	}
	text := func(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: value} }
	return cli.YAML(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{text("id"), text(project.Group), text("apps"), apps}})
}
