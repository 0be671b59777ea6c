// Package quotav1 contains the guarantees and limits of roles. See quota.proto. It is not meant for use outside Troupe.
package quotav1
