package program

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// newManCommand prints man pages. It doesn't use cobra/doc, whose Markdown dependency would slow down every start by a
// millisecond.
func newManCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "man [COMMAND]...",
		Short: "Print or install man pages",
		Long:  "Print the man page of a command. With --folder, write the man pages of all commands to a directory.",
		Example: `  troupe man logs | man -l -
  troupe man --folder=/usr/local/share/man/man1`,
	}
	folder := command.Flags().String("folder", "", "directory to write all man pages to")
	command.RunE = func(command *cobra.Command, args []string) error {
		if *folder != "" {
			if err := os.MkdirAll(*folder, 0o755); err != nil {
				return err
			}
			return writeManPages(command.Root(), *folder)
		}
		about, rest, err := command.Root().Find(args)
		if err != nil || len(rest) > 0 {
			return cli.UsageError{Err: fmt.Errorf("unknown command %q", strings.Join(args, " "))}
		}
		_, err = io.WriteString(command.OutOrStdout(), manPage(about))
		return err
	}
	return command
}

// writeManPages writes the pages of a command and its subcommands.
func writeManPages(command *cobra.Command, folder string) error {
	if err := os.WriteFile(filepath.Join(folder, manName(command)+".1"), []byte(manPage(command)), 0o644); err != nil {
		return err
	}
	for _, below := range command.Commands() {
		if !below.IsAvailableCommand() {
			continue
		}
		if err := writeManPages(below, folder); err != nil {
			return err
		}
	}
	return nil
}

// manName returns troupe-files-ls for `troupe files ls`.
func manName(command *cobra.Command) string {
	return strings.ReplaceAll(command.CommandPath(), " ", "-")
}

func manPage(command *cobra.Command) string {
	command.InitDefaultHelpFlag()
	var page strings.Builder
	fmt.Fprintf(&page, ".TH %s 1 \"\" Troupe Troupe\n", strings.ToUpper(roff(manName(command))))
	fmt.Fprintf(&page, ".SH NAME\n%s \\- %s\n", roff(manName(command)), roff(command.Short))
	fmt.Fprintf(&page, ".SH SYNOPSIS\n%s\n", roff(command.UseLine()))
	about := withDashes(command, cmp.Or(command.Long, command.Short+"."))
	fmt.Fprintf(&page, ".SH DESCRIPTION\n%s\n", strings.ReplaceAll(roff(about), "\n\n", "\n.PP\n"))
	if command.HasExample() {
		fmt.Fprintf(&page, ".SH EXAMPLES\n.nf\n%s\n.fi\n", roff(withDashes(command, command.Example)))
	}
	page.WriteString(".SH OPTIONS\n")
	for _, section := range flags.Sections(command.Flags()) {
		if section.Title != "" {
			fmt.Fprintf(&page, ".SS %s\n", roff(section.Title))
		}
		section.Flags.VisitAll(func(flag *pflag.Flag) {
			name := "--" + flag.Name
			if flag.Shorthand != "" {
				name = "-" + flag.Shorthand + ", " + name
			}
			value, usage := pflag.UnquoteUsage(flag)
			if value != "" {
				name += " " + value
			}
			fmt.Fprintf(&page, ".TP\n%s\n%s\n", roff(withDashes(command, name)), roff(withDashes(command, usage)))
		})
	}
	var others []string
	if command.HasParent() {
		others = append(others, manName(command.Parent()))
	}
	for _, below := range command.Commands() {
		if below.IsAvailableCommand() {
			others = append(others, manName(below))
		}
	}
	if len(others) > 0 {
		fmt.Fprintf(&page, ".SH SEE ALSO\n%s(1)\n", roff(strings.Join(others, "(1), ")))
	}
	return page.String()
}

// roff escapes text so that no character starts a request or an escape sequence.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'").Replace(text)
	if strings.HasPrefix(text, ".") || strings.HasPrefix(text, "'") {
		text = `\&` + text
	}
	return text
}
