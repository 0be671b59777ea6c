// Package ledger records what happened to tasks, from two reliable sources. Frameworks record their actions before they
// perform them, and the updates that they receive. Tasks write a line when they start and one when they end. From both,
// the package detects violations of the guarantees that a cluster must keep during any failure.
package ledger
