// Package trace defines the format of recordings.
package trace
