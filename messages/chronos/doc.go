// Package chronos defines the jobs, calls and stored records of Chronos. It is not meant for use outside Troupe.
package chronos
