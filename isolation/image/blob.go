package image

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// remoteImage is an image in a registry, whose layers resume broken downloads.
type remoteImage struct {
	v1.Image
	digest      string          // of the manifest or index to which its name refers
	ctx         context.Context // of the pull
	registry    registry
	repository  name.Repository
	credentials keychain
}

func (i *remoteImage) Layers() ([]v1.Layer, error) {
	layers, err := i.Image.Layers()
	if err != nil {
		return nil, err
	}
	for n, layer := range layers {
		digest, err1 := layer.Digest()
		size, err2 := layer.Size()
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		layers[n] = remoteLayer{layer, i, digest, size}
	}
	return layers, nil
}

// remoteLayer is a layer of a remoteImage. digest and size are those of its blob, which is usually compressed.
type remoteLayer struct {
	v1.Layer
	image  *remoteImage
	digest v1.Hash
	size   int64
}

// downloadSize returns the number of bytes to download for a layer; 0 for a layer in a file.
func downloadSize(layer v1.Layer) int64 {
	remote, _ := layer.(remoteLayer)
	return remote.size
}

func (l remoteLayer) Uncompressed() (io.ReadCloser, error) {
	body, err := l.Compressed()
	if err != nil {
		return nil, err
	}
	return decompress(readAhead(&blobReader{layer: l, body: body}))
}

// decompress detects the compression by the content, because the media types of layers are often wrong. It takes
// ownership of blob.
func decompress(blob io.ReadCloser) (io.ReadCloser, error) {
	buffered := bufio.NewReaderSize(blob, 64<<10)
	content := io.NopCloser(buffered)
	magic, err := buffered.Peek(4)
	switch {
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		content, err = gzip.NewReader(buffered)
	case bytes.HasPrefix(magic, []byte("\x28\xb5\x2f\xfd")):
		var decoder *zstd.Decoder
		if decoder, err = zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1)); err == nil {
			content = decoder.IOReadCloser()
		}
	case errors.Is(err, io.EOF): // an empty layer
		err = nil
	}
	if err != nil {
		blob.Close()
		return nil, err
	}
	return decompressor{content, blob}, nil
}

type decompressor struct {
	io.ReadCloser
	blob io.Closer
}

func (d decompressor) Close() error { return errors.Join(d.ReadCloser.Close(), d.blob.Close()) }

// resumeAttempts is the number of consecutive requests without new data after which a download fails.
const resumeAttempts = 5

// blobReader reads a blob, and resumes the download if it breaks. The digest of the uncompressed layer, which the store
// verifies, also reveals parts that don't belong together.
type blobReader struct {
	layer    remoteLayer
	body     io.ReadCloser
	offset   int64
	attempts int  // since the last new data
	noRanges bool // The registry has refused a range, or sent another one.
}

func (b *blobReader) Read(p []byte) (int, error) {
	for {
		n, err := b.body.Read(p)
		if b.offset += int64(n); n > 0 {
			b.attempts = 0
		}
		switch {
		case b.offset > b.layer.size:
			return 0, fmt.Errorf("the registry sent more than the %d bytes in the manifest", b.layer.size)
		case err == nil, b.offset == b.layer.size:
			return n, err
		case errors.Is(err, io.EOF):
			err = io.ErrUnexpectedEOF
		}
		if err := b.resume(err); err != nil || n > 0 {
			return n, err
		}
	}
}

func (b *blobReader) Close() error { return b.body.Close() }

// resume replaces a body that has failed with err. It retries with exponential backoff.
func (b *blobReader) resume(err error) error {
	image := b.layer.image
	b.body.Close()
	for b.body = http.NoBody; b.attempts < resumeAttempts; {
		select {
		case <-time.After(image.registry.resumeDelay * (1<<b.attempts - 1)):
		case <-image.ctx.Done():
		}
		if image.ctx.Err() != nil {
			return context.Cause(image.ctx)
		}
		b.attempts++
		image.registry.log.Warn().Err(err).Str("repository", image.repository.Name()).Stringer("blob", b.layer.digest).
			Int64("offset", b.offset).Msg("resuming a download")
		var body io.ReadCloser
		if body, err = b.openRest(); err == nil {
			b.body = body
			return nil
		}
	}
	return fmt.Errorf("download broke after %d of %d bytes, and %d attempts to resume it failed: %w", b.offset, b.layer.size, resumeAttempts, err)
}

// openRest returns the blob from the current offset.
func (b *blobReader) openRest() (io.ReadCloser, error) {
	header := http.Header{}
	if !b.noRanges {
		header.Set("Range", fmt.Sprintf("bytes=%d-%d", b.offset, b.layer.size-1))
	}
	response, err := b.layer.image.getBlob(b.layer.digest, header)
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusOK: // The registry ignores ranges.
		_, err = io.CopyN(io.Discard, response.Body, b.offset)
	case http.StatusPartialContent:
		if sent := response.Header.Get("Content-Range"); !strings.HasPrefix(sent, fmt.Sprintf("bytes %d-", b.offset)) {
			b.noRanges, err = true, fmt.Errorf("the registry sent the wrong range %q", sent)
		}
	case http.StatusBadRequest, http.StatusRequestedRangeNotSatisfiable, http.StatusNotImplemented:
		b.noRanges = true
		fallthrough
	default:
		err = transport.CheckError(response)
	}
	if err != nil {
		response.Body.Close()
		return nil, err
	}
	return response.Body, nil
}

// getBlob requests a blob. It authenticates again, because tokens and the targets of redirects expire during long
// downloads.
func (i *remoteImage) getBlob(digest v1.Hash, header http.Header) (*http.Response, error) {
	login, err := authn.Resolve(i.ctx, i.credentials, i.repository)
	if err != nil {
		return nil, err
	}
	authenticated, err := transport.NewWithContext(i.ctx, i.repository.Registry, login, i.registry.transport, []string{i.repository.Scope(transport.PullScope)})
	if err != nil {
		return nil, err
	}
	address := url.URL{Scheme: i.repository.Scheme(), Host: i.repository.RegistryStr(), Path: "/v2/" + i.repository.RepositoryStr() + "/blobs/" + digest.String()}
	request, err := http.NewRequestWithContext(i.ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header = header
	response, err := (&http.Client{Transport: authenticated, CheckRedirect: checkRedirect}).Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // The target of a redirect can contain a signature.
	}
	return response, err
}

// maxRedirects is the limit of package http.
const maxRedirects = 10

// checkRedirect refuses redirects to internal addresses of other hosts, as package remote does for the first request.
func checkRedirect(request *http.Request, via []*http.Request) error {
	host := request.URL.Hostname()
	address, err := netip.ParseAddr(host)
	address = address.Unmap()
	lastLabel := host[strings.LastIndexByte(host, '.')+1:]
	isAddress := err == nil || strings.IndexAny(lastLabel, "0123456789") == 0 // also in old notations such as 127.1
	switch {
	case len(via) >= maxRedirects:
		return fmt.Errorf("more than %d redirects", maxRedirects)
	case isAddress && host != via[0].URL.Hostname() && (address.IsPrivate() || !address.IsGlobalUnicast()):
		return fmt.Errorf("redirect to the internal address %s refused", host)
	}
	return nil
}
