// Package host provides information about the agent's machine: its resources, host name, users and cgroups. It also
// opens files with the permissions of a user, replaces files atomically and locks directories.
package host
