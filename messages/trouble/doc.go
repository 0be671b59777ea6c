// Package trouble describes the problems of a cluster that nodes report to the master. A framework reports its own
// with Session.ReportTroubles.
package trouble
