// Package marathon tests Marathon's API together with its scheduler: the exact requests and responses. The tests simulate all other components, so that
// thousands of requests take a second.
package marathon
