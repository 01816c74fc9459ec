// Makes deposits in fenced transactions on JDBC. Exits with 1 unless all have committed. It needs Java 25.
//     java --enable-native-access=ALL-UNNAMED -Djava.library.path=PREFIX/lib -cp postgresql.jar \
//         Deposit.java LOCK_STORE_URL JDBC_URL COUNT
// The database needs Tenure's tables, and a row with the id 7 in accounts (id, balance).
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;

public final class Deposit {
    public static void main(String[] arguments) throws Exception {
        long store = Tenure.connect(arguments[0]);
        boolean haveAllCommitted = true;

        try (Connection connection = DriverManager.getConnection(arguments[1])) {
            for (int left = Integer.parseInt(arguments[2]); left > 0; left--) {
                long lease = Tenure.acquire(store, "account:7", 10_000);
                try {
                    new FencedCall(connection, Deposit::deposit).run(lease);
                    System.out.println("committed");
                } catch (FencedCall.CommitUnknown error) {
                    System.out.println("unknown: " + error.getMessage());
                    haveAllCommitted = false;
                } catch (SQLException | Tenure.Failure error) {
                    System.out.println("not committed: " + error.getMessage());
                    haveAllCommitted = false;
                } finally {
                    // Nothing else ran under the lease, so a loss does not change the outcome.
                    Tenure.release(lease);
                }
            }
        }
        System.exit(haveAllCommitted ? 0 : 1);
    }

    /** The block. Only the fence keeps another holder from writing between its two statements. */
    private static void deposit(Connection connection) throws SQLException {
        try (var read = connection.prepareStatement("SELECT balance FROM accounts WHERE id = 7");
                var write = connection.prepareStatement("UPDATE accounts SET balance = ? WHERE id = 7");
                var row = read.executeQuery()) {
            row.next();
            write.setLong(1, row.getLong(1) + 10);
            write.executeUpdate();
        }
    }
}
