package trace

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/confidential"
)

// The digest of a secret consists of this prefix and the first hex digits of its HMAC.
const (
	maskPrefix   = "***"
	maskDigits   = 8
	digestLength = len(maskPrefix) + maskDigits
)

// mask replaces secrets. Its random key is created for each recording and never stored. Equal secrets therefore have
// equal replacements within a recording, but nobody can test guesses.
type mask struct{ key []byte }

// newMask derives the key from the seed; nil means a random key.
func newMask(seed []byte) *mask {
	if seed == nil {
		seed = make([]byte, sha256.Size)
		rand.Read(seed) // according to its documentation, it never fails
	}
	return &mask{key: seed}
}

// processMask is the mask used by Marshal.
var processMask = sync.OnceValue(func() *mask { return newMask(nil) })

// text returns the replacement for a secret, with the properties that package confidential promises. The replacement is the digest,
// padded with stars to the secret's length. A secret that is too short for this gets only characters of its HMAC. A text that already is
// a digest stays unchanged.
func (m *mask) text(secret string) string {
	if secret == "" || isMasked(secret) {
		return secret
	}
	var replacement string
	if len(secret) > digestLength {
		replacement = m.digest(secret) + strings.Repeat("*", len(secret)-digestLength)
	} else {
		replacement = base64.RawURLEncoding.EncodeToString(m.sum(secret))[:len(secret)]
	}
	if strings.Contains(secret, "\x00") {
		return replacement[:len(secret)-1] + "\x00"
	}
	return replacement
}

func (m *mask) digest(secret string) string {
	return maskPrefix + hex.EncodeToString(m.sum(secret))[:maskDigits]
}

func (m *mask) sum(secret string) []byte {
	h := hmac.New(sha256.New, m.key)
	h.Write([]byte(secret))
	return h.Sum(nil)
}

// isMasked reports whether a text is a digest with optional padding.
func isMasked(text string) bool {
	if len(text) < digestLength || !strings.HasPrefix(text, maskPrefix) || strings.Trim(text[digestLength:], "*\x00") != "" {
		return false
	}
	_, err := hex.DecodeString(text[len(maskPrefix):digestLength])
	return err == nil
}

const environmentVariable protoreflect.FullName = "mesos.v1.Environment.Variable"

// apply returns the message with masked secrets, or the message itself if it contains none. Nearly all messages in an
// image could contain secrets, but few do. Copying only these shortens the pause of the actor.
func (m *mask) apply(msg actors.Message) actors.Message {
	found := false
	eachSecret(msg.ProtoReflect(), func(protoreflect.Message, protoreflect.FieldDescriptor, protoreflect.Value) { found = true })
	if !found {
		return msg
	}
	masked := proto.Clone(msg)
	eachSecret(masked.ProtoReflect(), m.maskField)
	return masked
}

// eachSecret visits the confidential fields that are set in a message and its submessages.
func eachSecret(msg protoreflect.Message, visit func(protoreflect.Message, protoreflect.FieldDescriptor, protoreflect.Value)) {
	for _, field := range secretFields(msg.Descriptor()) {
		if !msg.Has(field) {
			continue
		}
		switch value := msg.Get(field); {
		case confidential.FieldOf(msg, field):
			visit(msg, field, value)
		case field.Message() == nil:
		case field.IsMap():
			value.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool { eachSecret(v.Message(), visit); return true })
		case field.IsList():
			for i := range value.List().Len() {
				eachSecret(value.List().Get(i).Message(), visit)
			}
		default:
			eachSecret(value.Message(), visit)
		}
	}
}

func (m *mask) maskField(msg protoreflect.Message, field protoreflect.FieldDescriptor, value protoreflect.Value) {
	if field.IsList() {
		list := value.List()
		for i := range list.Len() {
			list.Set(i, m.value(list.Get(i)))
		}
		return
	}
	msg.Set(field, m.value(value))
}

func (m *mask) value(value protoreflect.Value) protoreflect.Value {
	if data, ok := value.Interface().([]byte); ok {
		return protoreflect.ValueOfBytes([]byte(m.text(string(data))))
	}
	return protoreflect.ValueOfString(m.text(value.String()))
}

// secretFieldsByType caches the results of secretFields.
var secretFieldsByType sync.Map

// secretFields returns the fields of a message type that can contain secrets, directly or in submessages.
func secretFields(message protoreflect.MessageDescriptor) (found []protoreflect.FieldDescriptor) {
	if known, ok := secretFieldsByType.Load(message); ok {
		return known.([]protoreflect.FieldDescriptor)
	}
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		if message.FullName() == environmentVariable || confidential.Field(field) ||
			field.Message() != nil && reachesSecret(field.Message(), map[protoreflect.FullName]bool{}) {
			found = append(found, field)
		}
	}
	secretFieldsByType.Store(message, found)
	return found
}

func reachesSecret(message protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool) bool {
	if message.FullName() == environmentVariable {
		return true
	}
	if seen[message.FullName()] {
		return false
	}
	seen[message.FullName()] = true
	fields := message.Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if confidential.Field(field) {
			return true
		}
		if child := field.Message(); child != nil && reachesSecret(child, seen) {
			return true
		}
	}
	return false
}

// secretFlags are parts of flag names whose values contain credentials.
var secretFlags = []string{"credential", "secret", "password", "docker_config"}

// flags masks secrets in flags for the header.
func (m *mask) flags(flags map[string]string) map[string]string {
	masked := make(map[string]string, len(flags))
	for name, value := range flags {
		if value != "" && slices.ContainsFunc(secretFlags, func(word string) bool { return strings.Contains(name, word) }) {
			value = m.digest(value)
		}
		masked[name] = value
	}
	return masked
}

// Wire types of protobuf.
const (
	varint  = 0
	length  = 2
	fixed32 = 5
)

// The keys of fields: the encoded field number and wire type. They are constants, since deriving them from the messages
// would slow down every start of the program. A test compares them.
const (
	headerChecksum = 10<<3 | fixed32

	recordsKey = 1<<3 | length
	recordTurn = 2<<3 | length

	turnActor    = 1<<3 | varint
	turnNumber   = 2<<3 | varint
	turnNow      = 3<<3 | varint
	turnFrom     = 4<<3 | length
	turnTimer    = 5<<3 | varint
	turnMessage  = 6<<3 | length
	turnEffects  = 7<<3 | length
	turnPanicked = 8<<3 | length

	effectSent           = 1<<3 | length
	effectTimerSet       = 2<<3 | length
	effectTimerCancelled = 3<<3 | varint
	effectSpawned        = 4<<3 | length
	effectWatched        = 5<<3 | length
	effectUnwatched      = 6<<3 | length
	effectStopped        = 7<<3 | length
	effectIDDrawn        = 8<<3 | length
	effectCounted        = 9<<3 | length

	sentTo          = 1<<3 | length
	sentMessage     = 2<<3 | length
	timerSetTimer   = 1<<3 | varint
	timerSetAfter   = 2<<3 | varint
	timerSetMessage = 3<<3 | length
	spawnedPID      = 1<<3 | length
	spawnedKind     = 2<<3 | length
	spawnedConfig   = 3<<3 | length
	countedName     = 1<<3 | length
	countedN        = 2<<3 | varint

	payloadType    = 1<<3 | length
	payloadContent = 2<<3 | length
)
