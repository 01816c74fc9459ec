package tenure

/*
#include <tenure_client.h>

extern void tenureGoLog(void *data, tenure_client_log_record *record);
*/
import "C"

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"
)

var chosenLogger atomic.Pointer[slog.Logger]

// libraryLevel says whether the C library makes debug records. It changes under the mutex.
var libraryLevel struct {
	sync.Mutex
	hasDebug atomic.Bool
}

// SetLogger sends the events of all stores to logger. The default, and nil, is [slog.Default].
//
// A loss is logged as an error, a failed renewal and the grace period as warnings, and grants and
// releases at the debug level. Renewals do not wait for the handler. If the handler enables the debug
// level later, that takes effect at the next connect, acquire or campaign.
//
// A wait that has lasted one TTL is a warning. Each request ends with the debug message "request
// ended", whose attributes are lock, outcome, and the integers waited_ms and held_ms.
func SetLogger(logger *slog.Logger) {
	chosenLogger.Store(logger)
	if load() == nil {
		followLogLevel()
	}
}

func logger() *slog.Logger {
	if chosen := chosenLogger.Load(); chosen != nil {
		return chosen
	}
	return slog.Default()
}

func installLogger() error {
	return invoke(func(*arena) status {
		return C.tenure_client_set_logger(C.tenure_client_logger(C.tenureGoLog), nil, C.TENURE_CLIENT_LOG_INFO)
	})
}

// followLogLevel asks for debug records only while the handler wants them. Each request makes
// several, which cost time, and can crowd a warning out of the library's queue.
func followLogLevel() {
	if libraryLevel.hasDebug.Load() == wantsDebug() {
		return
	}

	libraryLevel.Lock()
	defer libraryLevel.Unlock()
	// Another goroutine may have replaced the logger meanwhile.
	hasDebug := wantsDebug()
	level := C.uint32_t(C.TENURE_CLIENT_LOG_INFO)
	if hasDebug {
		level = C.TENURE_CLIENT_LOG_DEBUG
	}
	// It fails only for an invalid level.
	C.tenure_client_set_log_level(level)
	libraryLevel.hasDebug.Store(hasDebug)
}

func wantsDebug() bool { return logger().Enabled(context.Background(), slog.LevelDebug) }

//export tenureGoLog
func tenureGoLog(_ unsafe.Pointer, record *C.tenure_client_log_record) {
	level := slog.LevelDebug
	switch record.level {
	case C.TENURE_CLIENT_LOG_ERROR:
		level = slog.LevelError
	case C.TENURE_CLIENT_LOG_WARNING:
		level = slog.LevelWarn
	case C.TENURE_CLIENT_LOG_INFO:
		level = slog.LevelInfo
	}
	ctx, logger := context.Background(), logger()
	if !logger.Enabled(ctx, level) {
		return
	}
	attributes := make([]slog.Attr, record.field_count)
	for i, field := range unsafe.Slice(record.fields, record.field_count) {
		attributes[i] = attribute(C.GoString(field.name), C.GoString(field.value))
	}
	logger.LogAttrs(ctx, level, C.GoString(record.message), attributes...)
}

// attribute turns a count of milliseconds into a number, which a handler can add to a metric.
func attribute(name, value string) slog.Attr {
	if strings.HasSuffix(name, "_ms") {
		if number, err := strconv.ParseInt(value, 10, 64); err == nil {
			return slog.Int64(name, number)
		}
	}
	return slog.String(name, value)
}
