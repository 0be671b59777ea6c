// Package version holds the version number of Troupe.
//
// `troupe version`, the packages and the container image take their version from here.
//
// Clusters are upgraded host by host, so the package also contains the upgrade gate. Nodes report their version to the
// leading master (Reported), and Features lists what must wait for their upgrade. See docs/operations/upgrading.md.
package version

// Number is the version of this source code, as MAJOR.MINOR.PATCH. Raise it before each release.
const Number = "0.5.0"
