// Package web contains the common code of all HTTP endpoints: finding handlers by path and alias, content negotiation
// (methods, Content-Type, Accept, gzip), and the format of responses and errors.
//
// Rules and texts are those of libprocess, because clients and monitoring tools depend on them. Guarantees: no request
// makes a handler read more than its limit. A client that stops reading is disconnected after WriteTimeout, except
// from pausable Records. Large responses never use all CPUs, if there are at least two.
package web
