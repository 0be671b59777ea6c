// Package confine contains what Marathon and Chronos share about confined definitions, in addition to the rules for their tasks
// in package admission. A confined definition may use only the fields in the table `fields`, so a new field is excluded until it
// has been classified.
//
// The rules for labels apply to all definitions. An Audit checks stored ones against the current rules.
package confine
