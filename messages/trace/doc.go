// Package trace defines the format of recordings. It is not meant for use outside Troupe.
package trace
