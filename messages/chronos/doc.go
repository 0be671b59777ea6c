// Package chronos defines the jobs, calls and stored records of Chronos.
package chronos
