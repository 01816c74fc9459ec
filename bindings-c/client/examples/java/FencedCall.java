import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;

/** One fenced transaction on a JDBC connection to PostgreSQL, which must be in auto-commit mode. */
final class FencedCall {
    // The kinds of action, outcome and answer in tenure_client.h.
    private static final int WAIT = 2, PAUSE = 3, BEGIN = 4, QUERY = 5, EXECUTE = 6, RUN_BLOCK = 7, COMMIT = 8, ROLL_BACK = 9;
    private static final int COMMITTED = 32, OWN_ERROR = 33, COMMIT_UNKNOWN = 38;
    private static final int DONE = 0, FAILED = 1, ALREADY_OPEN = 4;

    private static final Tenure.Answer SUCCESS = new Tenure.Answer(DONE, List.of());

    interface Block {
        void run(Connection connection) throws SQLException;
    }

    /** The commit has failed, and may have taken effect. */
    static final class CommitUnknown extends SQLException {
        CommitUnknown(String message, Throwable cause) {
            super(message, cause);
        }
    }

    private final Connection connection;
    private final Block block;
    private boolean isOpen;
    /** The first error since the transaction began. */
    private SQLException failure;

    FencedCall(Connection connection, Block block) {
        this.connection = connection;
        this.block = block;
    }

    /** Returns only if the block's transaction has committed. */
    void run(long lease) throws SQLException, InterruptedException {
        long call = Tenure.newFencedCall(lease);
        try {
            Tenure.Action action = Tenure.step(call, SUCCESS);
            while (action.kind() < COMMITTED) {
                action = Tenure.step(call, answer(call, action));
            }

            switch (action.kind()) {
                case COMMITTED -> {}
                case OWN_ERROR -> throw failure;
                case COMMIT_UNKNOWN -> throw new CommitUnknown(action.text(), failure);
                default -> throw new SQLException(action.text(), failure);
            }
        } finally {
            // The block may have thrown an unchecked exception.
            end();
            Tenure.freeFencedCall(call);
        }
    }

    private Tenure.Answer answer(long call, Tenure.Action action) throws InterruptedException {
        try {
            return carryOut(call, action);
        } catch (SQLException error) {
            if (failure == null) {
                failure = error;
            }
            return new Tenure.Answer(FAILED, error.getSQLState() == null ? List.of() : List.of(error.getSQLState()));
        }
    }

    private Tenure.Answer carryOut(long call, Tenure.Action action) throws SQLException, InterruptedException {
        switch (action.kind()) {
            case WAIT -> {
                return new Tenure.Answer(Tenure.waitForTurn(call, action.durationMs()) ? DONE : FAILED, List.of());
            }
            case PAUSE -> Thread.sleep(action.durationMs());
            case BEGIN -> {
                if (!connection.getAutoCommit()) {
                    return new Tenure.Answer(ALREADY_OPEN, List.of());
                }
                failure = null;
                connection.setAutoCommit(false);
                isOpen = true;
            }
            case QUERY, EXECUTE -> {
                return new Tenure.Answer(DONE, firstRow(action));
            }
            case RUN_BLOCK -> block.run(connection);
            case COMMIT -> {
                connection.commit();
                end();
            }
            case ROLL_BACK -> end();
            default -> throw new IllegalStateException("unknown action " + action.kind());
        }
        return SUCCESS;
    }

    private List<String> firstRow(Tenure.Action action) throws SQLException {
        try (var statement = connection.prepareStatement(action.text())) {
            for (int index = 0; index < action.values().size(); index++) {
                statement.setString(index + 1, action.values().get(index));
            }

            var cells = new ArrayList<String>();
            var rows = statement.execute() ? statement.getResultSet() : null;
            if (rows != null && rows.next()) {
                for (int column = 1; column <= rows.getMetaData().getColumnCount(); column++) {
                    cells.add(rows.getString(column) == null ? "" : rows.getString(column));
                }
            }
            return cells;
        }
    }

    /** Rolls back what is open, and restores auto-commit. A failure must not change the outcome. */
    private void end() {
        if (!isOpen) {
            return;
        }
        isOpen = false;
        try {
            connection.rollback();
            connection.setAutoCommit(true);
        } catch (SQLException error) {
            System.err.println("the connection cannot be used again: " + error.getMessage());
        }
    }
}
