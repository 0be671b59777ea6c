package daemon

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// loggingFlags configure the log.
type loggingFlags struct {
	dir, level, externalFile string
	quiet                    bool
}

func defineLoggingFlags(set *flags.Set) *loggingFlags {
	defer set.Section("Logging, metrics and traces")()
	f := &loggingFlags{level: "INFO"}
	set.TextVar(&f.dir, "log_dir", "directory for a log file, which is also served at /master/log or /slave/log")
	set.TextVar(&f.level, "logging_level", "minimum log level: DEBUG, INFO, WARNING or ERROR")
	set.TextVar(&f.externalFile, "external_log_file", "log file to serve instead of the one in --log_dir")
	set.BoolVar(&f.quiet, "quiet", "don't log to standard error")
	return f
}

var levels = map[string]zerolog.Level{
	"DEBUG": zerolog.DebugLevel, "INFO": zerolog.InfoLevel, "WARNING": zerolog.WarnLevel, "WARN": zerolog.WarnLevel, "ERROR": zerolog.ErrorLevel,
}

// open returns the logger, which writes readable text to a terminal and otherwise JSON, and the log file to serve, if
// any.
func (f *loggingFlags) open(daemon string) (zerolog.Logger, string, error) {
	level, known := levels[strings.ToUpper(f.level)]
	if !known {
		return zerolog.Nop(), "", fmt.Errorf("flag --logging_level=%s: expected INFO, WARNING, ERROR or DEBUG", f.level)
	}
	var writers []io.Writer
	if !f.quiet {
		writers = append(writers, terminalOrJSON(os.Stderr))
	}
	served := f.externalFile
	if f.dir != "" {
		path := filepath.Join(f.dir, "troupe-"+daemon+".log")
		file, err := openLogFile(path)
		if err != nil {
			return zerolog.Nop(), "", fmt.Errorf("flag --log_dir: %w", err)
		}
		writers = append(writers, &detachedLog{file: file})
		served = cmp.Or(served, path)
	}
	// The global level is used because SET_LOGGING_LEVEL can change it at runtime.
	zerolog.SetGlobalLevel(level)
	log := zerolog.New(zerolog.MultiLevelWriter(writers...)).Level(zerolog.DebugLevel).With().Timestamp().Str("daemon", daemon).Logger()
	warnOfVariables(log)
	return log, served, nil
}

// ignoredVariables returns the variables of Mesos' libraries that have no effect. IgnoredTLSVariables reports the known
// TLS variables.
func ignoredVariables(environ []string) (names []string) {
	used := []string{libprocessIP, libprocessAdvertiseIP, libprocessAdvertisePort, matchPeers}
	for _, variable := range environ {
		name, _, _ := strings.Cut(variable, "=")
		ofLibraries := strings.HasPrefix(name, "LIBPROCESS_") || strings.HasPrefix(name, "GLOG_")
		if ofLibraries && !slices.Contains(used, name) && !cli.IsTLSVariable(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// warnOfVariables logs a warning for each variable of libprocess in the environment that is deprecated or has no effect.
func warnOfVariables(log zerolog.Logger) {
	deprecated, current := cli.DeprecatedTLSVariables()
	for i, name := range deprecated {
		log.Warn().Str("variable", name).Msgf("the environment variable %s is deprecated; use %s", name, current[i])
	}
	ignored, reasons := cli.IgnoredTLSVariables()
	for i, name := range ignored {
		log.Warn().Str("variable", name).Msgf("the environment variable %s has no effect: %s", name, reasons[i])
	}
	if cli.TrustsAllServers() {
		log.Warn().Msg("certificates of servers are not verified: set --ssl_ca_file, and remove LIBPROCESS_SSL_VERIFY_SERVER_CERT=false from the environment")
	}
	if unused := ignoredVariables(os.Environ()); len(unused) > 0 {
		log.Warn().Strs("variables", unused).Msg("environment variables of libprocess and glog without effect")
	}
	if _, unsupported := transport.ParseCiphers(cli.TLSVariable("CIPHERS")); len(unsupported) > 0 {
		log.Warn().Strs("ciphers", unsupported).Msg("ignoring unsupported cipher suites in LIBPROCESS_SSL_CIPHERS")
	}
}

func terminalOrJSON(file *os.File) io.Writer {
	if isatty.IsTerminal(file.Fd()) {
		return zerolog.ConsoleWriter{Out: file, TimeFormat: time.TimeOnly, FieldsExclude: []string{"daemon"}}
	}
	return file
}

// logFile is a log file that is created again at its path after it was moved or deleted, for example by logrotate. It
// checks this before each line, so no signal is necessary.
type logFile struct {
	path string
	mu   sync.Mutex
	file *os.File
}

func openLogFile(path string) (*logFile, error) {
	file, err := openToAppend(path)
	if err != nil {
		return nil, err
	}
	return &logFile{path: path, file: file}, nil
}

func openToAppend(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
}

func (l *logFile) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	moved := l.followPath()
	written, err := l.file.Write(line)
	return written, cmp.Or(err, moved)
}

// followPath opens the log again if its path no longer refers to the open file. If this fails, it continues with the
// old file.
func (l *logFile) followPath() error {
	open, err := l.file.Stat()
	if err != nil {
		return err
	}
	if there, err := os.Stat(l.path); err == nil && os.SameFile(there, open) {
		return nil
	}
	file, err := openToAppend(l.path)
	if err != nil {
		return fmt.Errorf("reopen the log, which was moved: %w", err)
	}
	l.file.Close()
	l.file = file
	return nil
}

// surviveHangup ignores SIGHUP, which is the usual signal after log rotation. The message about it is the first line of
// the new log, regardless of --logging_level.
func surviveHangup(log zerolog.Logger) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	go func() {
		for range signals {
			log.Log().Str(zerolog.LevelFieldName, zerolog.InfoLevel.String()).Msg("received SIGHUP, reopening the log if it was moved")
		}
	}()
}

// logTimeout is how long a log message may hold up its daemon.
const logTimeout = time.Second

// detachedLog drops log messages while the disk of the log file hangs. Otherwise the daemon would hang, too: a master that stores its registry in
// ZooKeeper would keep leading without processing anything.
type detachedLog struct {
	mu      sync.Mutex
	file    io.Writer
	hanging chan struct{} // closed when a write that took too long has returned; nil: there is none
}

// Write implements io.Writer. It returns when the message is in the file, so that none is lost when the daemon exits.
func (l *detachedLog) Write(message []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.hanging:
		l.hanging = nil
	default:
		if l.hanging != nil {
			return len(message), nil
		}
	}
	message = bytes.Clone(message) // The caller reuses it.
	var err error
	done := make(chan struct{})
	go func() {
		_, err = l.file.Write(message)
		close(done)
	}()
	timeout := time.NewTimer(logTimeout)
	defer timeout.Stop()
	select {
	case <-done:
		return len(message), err
	case <-timeout.C:
		l.hanging = done
		return len(message), nil
	}
}
