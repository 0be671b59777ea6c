package apply

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/volumeflag"
)

// composeFlags configure the conversion of a Compose file.
type composeFlags struct {
	group      *string
	volumeSize *int // in MB
	skip       *bool
	envFiles   *[]string
}

func defineCompose(set *flags.Set) composeFlags {
	defer set.Section("Compose files")()
	f := composeFlags{volumeSize: new(int)}
	f.group = set.Text("group", "", "group for the apps of a Compose file (default: the name of its project)")
	set.TextFunc("volume-size", "", "size of each new named volume, in MB or with a unit (default: no limit)", func(text string) error {
		size, err := volumeflag.ParseMegabytes(text)
		*f.volumeSize = int(size)
		return err
	})
	f.envFiles = set.FlagSet.StringArray("env-file", nil, "file with the variables of a Compose file, instead of .env; can be repeated")
	f.skip = set.Bool("skip", false, "leave out settings of a Compose file that have no equivalent, instead of reporting an error")
	return f
}

// read converts the documents of a project, and prints what the user should know. c has the documents, and the settings
// that aren't flags.
func (f composeFlags) read(command *cobra.Command, c *compose) (*compose, error) {
	c.group, c.volumeSize, c.skip, c.envFiles = *f.group, *f.volumeSize, *f.skip, *f.envFiles
	var err error
	if c.folder, err = filepath.Abs(filepath.Dir(c.documents[0].path)); err != nil {
		return nil, err
	}
	defer c.printNotes(command.ErrOrStderr())
	return c, c.read(command.Context(), os.Environ())
}

func (c *compose) printNotes(out io.Writer) {
	for _, note := range c.notes {
		fmt.Fprintln(out, "note: "+cli.Printable(note))
	}
	for _, warning := range c.warnings {
		fmt.Fprintln(out, "warning: "+cli.Printable(warning))
	}
	c.notes, c.warnings = nil, nil
}

// readComposeFiles returns the documents of files, of which later ones override earlier ones.
func readComposeFiles(paths []string, input io.Reader) ([]source, error) {
	if i := slices.IndexFunc(paths, isFolder); i >= 0 {
		return nil, fmt.Errorf("%s is a folder; name the Compose file in it", paths[i])
	}
	documents, err := readSources(paths, input)
	if err == nil && len(documents) == 0 {
		err = fmt.Errorf("%s: no services; expected a Compose file", nameOf(paths[0]))
	}
	return documents, err
}

// addImplicitFiles adds the files that Compose reads if the user has named only one, with a standard name: those of COMPOSE_FILE, or
// else the override file.
func (c *compose) addImplicitFiles(environment types.Mapping) (err error) {
	path := c.documents[0].path
	folder, name := filepath.Dir(path), strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	if c.byFlag || c.documents[len(c.documents)-1].path != path || name != "compose" && name != "docker-compose" {
		return nil
	}
	if list := environment["COMPOSE_FILE"]; list != "" {
		paths := strings.Split(list, cmp.Or(environment["COMPOSE_PATH_SEPARATOR"], string(os.PathListSeparator)))
		for i, listed := range paths {
			if !filepath.IsAbs(listed) {
				paths[i] = filepath.Join(folder, listed)
			}
		}
		// The folder of the first file is that of the project.
		if isSameFile(filepath.Dir(paths[0]), folder) && slices.ContainsFunc(paths, func(listed string) bool { return isSameFile(listed, path) }) {
			c.notes = append(c.notes, "COMPOSE_FILE selects the files "+strings.Join(paths, ", "))
			if c.documents, err = readComposeFiles(paths, nil); err != nil {
				return fmt.Errorf("COMPOSE_FILE: %w", err)
			}
			return nil
		}
		c.warnOnce(fmt.Sprintf("COMPOSE_FILE=%s is ignored, because it is not the project of %s; to use its files, name them in the command", list, path))
	}
	for _, extension := range []string{".yaml", ".yml"} {
		if override := filepath.Join(folder, name+".override"+extension); exists(override) {
			c.notes = append(c.notes, override+" is included, as with Docker Compose")
			more, err := readSources([]string{override}, nil)
			c.documents = append(c.documents, more...)
			return err
		}
	}
	return nil
}

func isSameFile(a, b string) bool {
	first, err := os.Stat(a)
	second, otherErr := os.Stat(b)
	return err == nil && otherErr == nil && os.SameFile(first, second)
}

// mainFileOf returns the Compose file to which addImplicitFiles adds this one; otherwise the path itself.
func mainFileOf(path string) string {
	if name, overrides := strings.CutSuffix(strings.TrimSuffix(path, filepath.Ext(path)), "compose.override"); overrides {
		for _, extension := range []string{".yaml", ".yml"} {
			if main := name + "compose" + extension; exists(main) {
				return main
			}
		}
	}
	return path
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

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
		documents, err := readComposeFiles(args, command.InOrStdin())
		if err != nil {
			return err
		}
		c, err := settings.read(command, &compose{documents: documents, importing: true})
		if err != nil {
			return err
		}
		for _, name := range sortedKeys(c.values) {
			c.note(documents[0].path, "store the secret with: troupe secret set %s", name)
		}
		c.printNotes(command.ErrOrStderr())
		written, err := c.file()
		if err == nil {
			_, err = command.OutOrStdout().Write(written)
		}
		return err
	}
	parent.AddCommand(command)
	return parent
}

// file returns the document of the group.
func (c *compose) file() ([]byte, error) {
	apps := &yaml.Node{Kind: yaml.SequenceNode}
	for _, app := range c.apps {
		app.fields["id"] = filepath.Base(app.id)
		node, err := definitionNode(app.fields)
		if err != nil {
			return nil, err
		}
		apps.Content = append(apps.Content, node)
	}
	text := func(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: value} }
	return cli.YAML(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{text("id"), text(c.group), text("apps"), apps}})
}
