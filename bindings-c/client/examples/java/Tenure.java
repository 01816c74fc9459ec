import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.util.ArrayList;
import java.util.List;

/** The functions of tenure_client.h that a fenced transaction needs, on a 64-bit system. A handle is passed like a long. */
final class Tenure {
    static {
        System.loadLibrary("tenure_client");
    }

    private static final MethodHandle ERROR_MESSAGE = bind("error_message", ADDRESS);
    private static final MethodHandle OPTIONS_SIZE = bind("options_size", JAVA_LONG);
    private static final MethodHandle CONNECT = bind("connect", JAVA_INT, ADDRESS, ADDRESS);
    private static final MethodHandle ACQUIRE = bind("acquire", JAVA_INT, JAVA_LONG, ADDRESS, JAVA_LONG, ADDRESS, JAVA_LONG, ADDRESS);
    private static final MethodHandle RELEASE = bind("release", JAVA_INT, JAVA_LONG);
    private static final MethodHandle FENCED_NEW = bind("fenced_new", JAVA_INT, ADDRESS, ADDRESS);
    private static final MethodHandle FENCED_STEP = bind("fenced_step", JAVA_INT, JAVA_LONG, ADDRESS, ADDRESS);
    private static final MethodHandle FENCED_WAIT = bind("fenced_wait", JAVA_INT, JAVA_LONG, JAVA_LONG);
    private static final MethodHandle FENCED_FREE = bind("fenced_free", JAVA_INT, JAVA_LONG);

    private static final int OK = 0, ON_LEASE = 2, POSTGRES = 1, QUESTION_MARKS = 2;
    private static final long FOREVER = -1, ALIGNMENT = 8;

    // The sizes of the structs, and the offsets of the fields that are used here.
    private static final long OPTIONS_TTL_MS = 0;
    private static final long REQUEST_SIZE = 128, REQUEST_FORM = 0, REQUEST_SERVER = 4, REQUEST_PLACEHOLDERS = 8, REQUEST_LEASE = 48;
    private static final long ANSWER_SIZE = 24, ANSWER_KIND = 0, ANSWER_CELL_COUNT = 4, ANSWER_CELLS = 8;
    private static final long ACTION_SIZE = 48, ACTION_KIND = 0, ACTION_VALUE_COUNT = 12, ACTION_DURATION_MS = 16;
    private static final long ACTION_TEXT = 32, ACTION_VALUES = 40;

    record Action(int kind, long durationMs, String text, List<String> values) {}

    record Answer(int kind, List<String> cells) {}

    /** A status of the library, such as a stale token or a lost lease. */
    static final class Failure extends RuntimeException {
        final int status;

        Failure(int status, String message) {
            super(message);
            this.status = status;
        }
    }

    static long connect(String url) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment store = arena.allocate(JAVA_LONG);
            check(CONNECT, arena.allocateFrom(url), store);
            return store.get(JAVA_LONG, 0);
        }
    }

    static long acquire(long store, String name, long ttlMs) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment options = arena.allocate((long) call(OPTIONS_SIZE), ALIGNMENT);
            options.set(JAVA_LONG, OPTIONS_TTL_MS, ttlMs);

            MemorySegment text = arena.allocateFrom(name);
            MemorySegment lease = arena.allocate(JAVA_LONG);
            check(ACQUIRE, store, text, text.byteSize() - 1, options, FOREVER, lease);
            return lease.get(JAVA_LONG, 0);
        }
    }

    /** Returns whether the lease was held until now, and the store has confirmed the release. */
    static boolean release(long lease) {
        return (int) call(RELEASE, lease) == OK;
    }

    static long newFencedCall(long lease) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment request = arena.allocate(REQUEST_SIZE, ALIGNMENT);
            request.set(JAVA_INT, REQUEST_FORM, ON_LEASE);
            request.set(JAVA_INT, REQUEST_SERVER, POSTGRES);
            request.set(JAVA_INT, REQUEST_PLACEHOLDERS, QUESTION_MARKS);
            request.set(JAVA_LONG, REQUEST_LEASE, lease);

            MemorySegment call = arena.allocate(JAVA_LONG);
            check(FENCED_NEW, request, call);
            return call.get(JAVA_LONG, 0);
        }
    }

    static Action step(long call, Answer last) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment cells = arena.allocate(ADDRESS, last.cells().size());
            for (int index = 0; index < last.cells().size(); index++) {
                cells.setAtIndex(ADDRESS, index, arena.allocateFrom(last.cells().get(index)));
            }
            MemorySegment answer = arena.allocate(ANSWER_SIZE, ALIGNMENT);
            answer.set(JAVA_INT, ANSWER_KIND, last.kind());
            answer.set(JAVA_INT, ANSWER_CELL_COUNT, last.cells().size());
            answer.set(ADDRESS, ANSWER_CELLS, cells);

            MemorySegment action = arena.allocate(ACTION_SIZE, ALIGNMENT);
            check(FENCED_STEP, call, answer, action);
            return toAction(action);
        }
    }

    static boolean waitForTurn(long call, long timeoutMs) {
        return (int) call(FENCED_WAIT, call, timeoutMs) == OK;
    }

    static void freeFencedCall(long call) {
        check(FENCED_FREE, call);
    }

    private static Action toAction(MemorySegment action) {
        int count = action.get(JAVA_INT, ACTION_VALUE_COUNT);
        MemorySegment pointers = action.get(ADDRESS, ACTION_VALUES).reinterpret(count * ADDRESS.byteSize());
        var values = new ArrayList<String>();
        for (int index = 0; index < count; index++) {
            values.add(textAt(pointers.getAtIndex(ADDRESS, index)));
        }

        String text = textAt(action.get(ADDRESS, ACTION_TEXT));
        return new Action(action.get(JAVA_INT, ACTION_KIND), action.get(JAVA_LONG, ACTION_DURATION_MS), text, values);
    }

    private static String textAt(MemorySegment pointer) {
        return pointer.reinterpret(Long.MAX_VALUE).getString(0);
    }

    /** The message belongs to the calling thread, so it is read at once. */
    private static void check(MethodHandle function, Object... arguments) {
        int status = (int) call(function, arguments);
        if (status != OK) {
            throw new Failure(status, textAt((MemorySegment) call(ERROR_MESSAGE)));
        }
    }

    private static Object call(MethodHandle function, Object... arguments) {
        try {
            return function.invokeWithArguments(arguments);
        } catch (Throwable error) {
            throw new IllegalStateException(error);
        }
    }

    private static MethodHandle bind(String name, MemoryLayout result, MemoryLayout... parameters) {
        MemorySegment address = SymbolLookup.loaderLookup().findOrThrow("tenure_client_" + name);
        return Linker.nativeLinker().downcallHandle(address, FunctionDescriptor.of(result, parameters));
    }
}
