package certificates

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	infoTimeout = 15 * time.Second
	// defaultInfoInterval applies if the ACME server names none, or has no renewal information.
	defaultInfoInterval = 6 * time.Hour
)

// fetchRenewalInfo asks the ACME server when to renew the certificate of a record (RFC 9773). A failure is only logged,
// because the scheduler has its own time for the renewal.
func (a *Adapter) fetchRenewalInfo(ctx context.Context, domain string, stored *record) *pb.CertificateTended {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	result, leaf := &pb.CertificateTended{}, stored.leaf()
	if leaf == nil {
		return result
	}
	info, err := call(ctx, func(ctx context.Context) (acme.RenewalInfo, error) { return a.client().GetRenewalInfo(ctx, leaf) })
	temporary, _ := errors.AsType[*temporaryError](err)
	switch {
	case err == nil:
		result.SuggestedRenewal, result.InfoInterval = timestamppb.New(selectTime(info, leaf)), durationpb.New(defaultInfoInterval)
		if info.RetryAfter != nil {
			result.InfoInterval = durationpb.New(time.Until(*info.RetryAfter))
		}
		if info.ExplanationURL != "" {
			a.Log.Info().Str("domain", domain).Time("renewal", result.SuggestedRenewal.AsTime()).Str("explanation", info.ExplanationURL).Msg("ACME server has moved a renewal")
		}
	case errors.Is(err, acme.ErrUnsupported):
		result.InfoInterval = durationpb.New(defaultInfoInterval)
	case temporary != nil && !temporary.retryAfter.IsZero():
		result.InfoInterval = durationpb.New(time.Until(temporary.retryAfter))
	case a.term.Err() == nil:
		a.Log.Warn().Str("domain", domain).Err(err).Msg("failed to fetch renewal information")
	}
	return result
}

// selectTime returns a time in the suggested window. It is evenly distributed, but the same for each request and leader.
func selectTime(info acme.RenewalInfo, leaf *x509.Certificate) time.Time {
	window, digest := info.SuggestedWindow, sha256.Sum256(leaf.Raw)
	return window.Start.Add(window.End.Sub(window.Start) >> 16 * time.Duration(binary.BigEndian.Uint16(digest[:])))
}

// leaf returns the certificate of a record if the current ACME server has issued it; otherwise nil.
func (r *record) leaf() *x509.Certificate {
	block, _ := pem.Decode([]byte(r.PEM))
	if block == nil || r.FormerDirectory != "" {
		return nil
	}
	leaf, _ := x509.ParseCertificate(block.Bytes)
	return leaf
}
