package tenure

/*
#include <tenure_client.h>

extern void tenureGoLog(void *data, tenure_client_log_record *record);
*/
import "C"

import (
	"context"
	"log/slog"
	"sync/atomic"
	"unsafe"
)

var chosenLogger atomic.Pointer[slog.Logger]

// SetLogger sends the events of all stores to logger. The default, and nil, is [slog.Default].
//
// A loss is logged as an error, a failed renewal and the grace period as warnings, and grants and
// releases at the debug level. Renewals do not wait for the handler.
func SetLogger(logger *slog.Logger) { chosenLogger.Store(logger) }

func logger() *slog.Logger {
	if chosen := chosenLogger.Load(); chosen != nil {
		return chosen
	}
	return slog.Default()
}

// installLogger asks for every level, because a handler can change its own at any time.
func installLogger() error {
	return invoke(func(*arena) status {
		return C.tenure_client_set_logger(C.tenure_client_logger(C.tenureGoLog), nil, C.TENURE_CLIENT_LOG_DEBUG)
	})
}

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
		attributes[i] = slog.String(C.GoString(field.name), C.GoString(field.value))
	}
	logger.LogAttrs(ctx, level, C.GoString(record.message), attributes...)
}
