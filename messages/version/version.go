// Package version holds the version number of Troupe. It is internal to Troupe and not meant for other programs.
//
// `troupe version`, the packages and the container image take their version from here.
package version

// Number is the version of this source code, as MAJOR.MINOR.PATCH. Raise it before each release.
const Number = "0.1.0"
