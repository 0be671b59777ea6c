// Package maintenancev1 contains the maintenance schedule and its status. See maintenance.proto.
package maintenancev1
