// Package maintenancev1 contains the maintenance schedule and its status. See maintenance.proto. It is not meant for
// use outside Troupe.
package maintenancev1
