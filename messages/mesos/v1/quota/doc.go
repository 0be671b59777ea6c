// Package quotav1 contains the guarantees and limits of roles. See quota.proto.
package quotav1
